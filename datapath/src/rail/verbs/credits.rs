//! Credit-based flow control, which limits the messages in flight. It only counts, and needs no hardware.
//!
//! ```text
//!   sender                                                       receiver
//!   sent ─ taken < window? ──── message, no. sent ─────────────▶ taken + 1
//!        ◀──── every message of the other direction carries `taken` of one queue pair (its immediate number), of that which
//!              is owed more; one without bytes is sent when half a window was taken and nothing else went
//! ```
//!
//! Either queue pair carries the counts of both, and one may lag half a second behind the other. Counts have 31 bits,
//! so that an old count never looks like a new one.

use std::sync::atomic::{AtomicU32, Ordering};

/// Messages that may be under way on a queue pair: 2 MiB of super-frames, more than a rail of 200 Gb/s needs for a round trip of
/// 50 µs.
pub(super) const WINDOW: u16 = 32;

/// Receives that are reserved for messages without bytes, beyond a window: one is sent for each half of a window at
/// most, and the next half comes only when the first of them was read.
pub(super) const RESERVE: u16 = 4;

const COUNT_BITS: u32 = 31;

/// How far one count is ahead of another.
pub(super) fn ahead(count: u32, of: u32) -> i32 {
    (count.wrapping_sub(of) << 1) as i32 >> 1
}

/// What one sender knows of one queue pair's window.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct SendWindow {
    window: u16,
    sent: u32,
}

impl SendWindow {
    pub fn new(window: u16) -> Self {
        Self { window, sent: 0 }
    }

    /// Whether one more message may be sent, when the peer says that it took so many.
    pub fn is_open(&self, taken: u32) -> bool {
        (0..i32::from(self.window)).contains(&ahead(self.sent, taken))
    }

    /// Whether the peer says that it took more than was sent.
    pub fn is_overdrawn(&self, taken: u32) -> bool {
        ahead(self.sent, taken) < 0
    }

    pub fn send(&mut self) {
        self.sent = self.sent.wrapping_add(1);
    }

    /// The last message did not go after all.
    pub fn take_back(&mut self) {
        self.sent = self.sent.wrapping_sub(1);
    }
}

/// What is known after the peer said that it took so many. None: it cannot have, as it had said `known` before, and a window at
/// most was sent since. An old count says nothing new: the other queue pair was faster.
pub(super) fn learn(known: u32, taken: u32, window: u16) -> Option<u32> {
    match ahead(taken, known) {
        ..=0 => Some(known),
        new if new <= i32::from(window) => Some(taken),
        _ => None,
    }
}

/// How many messages were taken from one of the peer's queue pairs. The receiver counts, and both senders tell.
#[derive(Debug, Default)]
pub(super) struct Taken {
    count: AtomicU32,
    told: AtomicU32,
}

impl Taken {
    /// How many of them the peer was not told of.
    pub fn untold(&self) -> i32 {
        ahead(self.count.load(Ordering::Relaxed), self.told.load(Ordering::Relaxed))
    }

    /// One more. False: the peer sent more than it may.
    pub fn take(&self, window: u16) -> bool {
        self.count.fetch_add(1, Ordering::Relaxed);
        self.untold() <= i32::from(window)
    }

    /// Whether the peer must be told by a message of its own.
    pub fn is_owed(&self, window: u16) -> bool {
        self.untold() >= i32::from(window.div_ceil(2))
    }

    /// The count, for a message that now goes to the peer.
    pub fn tell(&self) -> u32 {
        let count = self.count.load(Ordering::Relaxed);
        self.say(count);
        count
    }

    /// The other thread may have said a newer one since this was read.
    fn say(&self, count: u32) {
        let newer = |told| (ahead(count, told) > 0).then_some(count);
        let _ = self.told.try_update(Ordering::Relaxed, Ordering::Relaxed, newer);
    }
}

/// One queue pair's count, as the number that goes along with a message.
pub(super) fn pack(lane: usize, taken: u32) -> u32 {
    (lane as u32) << COUNT_BITS | taken & !(1 << COUNT_BITS)
}

pub(super) fn unpack(number: u32) -> (usize, u32) {
    ((number >> COUNT_BITS) as usize, number & !(1 << COUNT_BITS))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The last count before they wrap.
    const LAST: u32 = (1 << COUNT_BITS) - 1;

    #[test]
    fn a_window_is_open_until_so_many_are_not_taken_also_where_counts_wrap() {
        for start in [0, LAST - 1, u32::MAX - 1] {
            let mut window = SendWindow { window: 3, sent: start };
            let table = [(start, true), (start, true), (start, true), (start, false), (start.wrapping_add(1), true)];
            for (at, (taken, open)) in table.into_iter().enumerate() {
                let (_, taken) = unpack(pack(0, taken));
                assert_eq!(window.is_open(taken), open, "message {at} from {start}");
                if open {
                    window.send();
                }
            }
            assert!(!window.is_overdrawn(start.wrapping_add(4)) && window.is_overdrawn(start.wrapping_add(5)));
            assert!(!window.is_open(start.wrapping_add(5)), "more than was sent");
            assert!(!window.is_open(start.wrapping_add(1)) && window.is_open(start.wrapping_add(4)));
            window.take_back();
            assert!(window.is_open(start.wrapping_add(1)));
        }
    }

    #[test]
    fn what_a_peer_may_say_however_late() {
        for (known, taken, learnt) in [
            (0, 0, Some(0)),
            (0, 8, Some(8)),
            (0, 9, None),
            (9, 8, Some(9)),
            (5000, 3610, Some(5000)),
            (100_000, 1, Some(100_000)),
            (3, LAST, Some(3)),
            (LAST, 3, Some(3)),
            (0, 5000 << 16, None),
        ] {
            assert_eq!(learn(known, taken, 8), learnt, "{known} then {taken}");
        }
    }

    #[test]
    fn when_a_peer_is_told_and_when_it_sent_too_much() {
        for (start, window) in [(0, 8), (LAST - 2, 8), (u32::MAX - 2, 8), (0, 1)] {
            let taken = Taken { count: start.into(), told: start.into() };
            for number in 1..=window {
                assert!(!taken.is_owed(window) || number > window.div_ceil(2), "{taken:?}");
                assert!(taken.take(window), "{taken:?}");
            }
            assert!(taken.is_owed(window) && !taken.take(window), "{taken:?}");
            assert_eq!((taken.tell(), taken.untold()), (start.wrapping_add(u32::from(window) + 1), 0));
        }
    }

    /// A thread may rest between reading a count and saying it, for as long as the kernel likes.
    #[test]
    fn who_says_an_old_count_takes_nothing_back() {
        let taken = Taken::default();
        let old = taken.tell();
        for _ in 0..100 {
            assert!(taken.take(8));
            taken.tell();
        }
        taken.say(old);
        assert!(taken.take(8), "{taken:?}");
    }

    #[test]
    fn counts_go_along_with_a_message() {
        for (lane, taken) in [(0, 0), (1, 2), (0, LAST), (1, 0x1234_abcd)] {
            assert_eq!(unpack(pack(lane, taken)), (lane, taken));
        }
    }

    /// At most so many messages without bytes wait at a receiver that reads nothing, however the peer sends.
    #[test]
    fn the_reserve_is_enough() {
        for window in [1, 3, 5, WINDOW] {
            let (taken, mut waiting) = (Taken::default(), 0);
            // The peer knows nothing of what was taken, so that a window is all that it sends.
            for _ in 0..window {
                taken.take(window);
                if taken.is_owed(window) {
                    taken.tell();
                    waiting += 1;
                }
            }
            assert!(2 * waiting <= RESERVE, "window {window}: {waiting} for each of two queue pairs");
        }
    }
}
