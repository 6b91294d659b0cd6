//! When hellos are sent on a path. No clock and no socket: time is an argument.
//!
//! A director has two paths to every server, so it offers a longer interval as the cluster grows. A path is *slow* if
//! both ends accept that, which they do while they have the kernel datapath. Beacons then reveal its failure:
//!
//! ```text
//!            beacons stop, or the peer reports the path down             no answer in time
//!   slow ───────────────────────────────────────────────────▶ in doubt ───────────────────▶ down
//!     ▲                                                          │ each hello interval: a hello that asks for an answer
//!     └──────────────────── any message, or a beacon ────────────┘
//! ```
//!
//! Guarantees: each hello on a slow path promises the time of the next, and the peer judges silence by that promise.
//! A hello whose content has changed is sent at once. [`Allowance`] bounds what a director sends in one interval.

use std::time::Duration;

use twinrail_proto::rail::{Incarnation, PACING_STEP_NS, Tunnel};

use crate::rail::Nanos;

/// Each hello to a machine that is off makes the kernel broadcast for its address, so hellos back off after this
/// silence. A path recovers from a shorter outage without delay.
const BACK_OFF_AFTER: Nanos = 5_000_000_000;

/// The interval of hellos after they have backed off.
pub const DORMANT_HELLO_INTERVAL: Duration = Duration::from_secs(1);

/// A director's budget is 400 hellos a second on each rail, as with four servers and the default interval.
const INTERVAL_PER_SERVER: Nanos = 2_500_000;

/// What a server accepts. From 400 servers on, a director's load therefore grows again.
pub(crate) const LONGEST_INTERVAL: Nanos = 1_000_000_000;

/// The number of hellos that state a change, because some may be lost.
const REPEATS: u8 = 3;

/// The number of hellos on slow paths that a director sends at one tick. The others wait for later ticks.
const HELLOS_PER_TICK: u32 = 64;

/// Paths that seem to lose packets share another 800 hellos a second, which measure the loss.
const INTERVAL_PER_SUSPECT: Nanos = 1_250_000;

/// The slow interval divided by this is the further time for an answer, because all servers may ask at once.
const ANSWER_SHARE: Nanos = 25;

/// The interval that a director offers to its servers; 0 if the `configured` one is about within its budget.
pub(crate) fn offer(servers: usize, configured: Nanos) -> Nanos {
    let interval = (servers as Nanos * INTERVAL_PER_SERVER).min(LONGEST_INTERVAL) / PACING_STEP_NS * PACING_STEP_NS;
    if interval >= 2 * configured { interval } else { 0 }
}

/// The part of a hello that the peer must learn without delay.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Content {
    pub hears: Option<Incarnation>,
    pub tunnel: Tunnel,
    pub lacks_lease: bool,
    pub grant_kbps: Option<u32>,
    pub is_slow: bool,
    pub other_rail_down: bool,
    pub suspects_loss: bool,
}

#[derive(Debug, Default)]
pub(crate) struct Schedule {
    /// Paths with the same phase and interval are due together.
    phase: Nanos,
    /// From the peer's last hello.
    peer_accepts: Option<Nanos>,
    sent_at: Option<Nanos>,
    promised: Nanos,
    unanswered_since: Option<Nanos>,
    content: Content,
    repeats: u8,
}

impl Schedule {
    pub fn new(phase: Nanos) -> Self {
        Self { phase: phase % LONGEST_INTERVAL, ..Self::default() }
    }

    /// The path's interval if this end has `accepted` one; 0: the path is not slow.
    pub fn slow_interval(&self, accepted: Nanos) -> Nanos {
        accepted.min(self.peer_accepts.unwrap_or(accepted))
    }

    /// Any sign that the peer's machine is on.
    pub fn on_packet(&mut self) {
        self.unanswered_since = None;
    }

    pub fn on_hello(&mut self, peer_accepts: Nanos) {
        self.peer_accepts = Some(peer_accepts);
    }

    /// Makes the next hello due at once.
    pub fn prompt(&mut self) {
        self.repeats = self.repeats.max(1);
    }

    pub fn set_content(&mut self, content: Content) {
        if std::mem::replace(&mut self.content, content) != content {
            self.repeats = REPEATS;
        }
    }

    pub fn is_dormant(&self) -> bool {
        self.sent_at.zip(self.unanswered_since).is_some_and(|(sent_at, since)| sent_at >= since + BACK_OFF_AFTER)
    }

    /// When the next hello is due; 0: at the next tick.
    pub fn due_at(&self, slow_interval: Nanos) -> Nanos {
        let Some(sent_at) = self.sent_at else { return 0 };
        let interval = slow_interval.min(self.promised);
        if self.is_dormant() {
            sent_at + DORMANT_HELLO_INTERVAL.as_nanos() as Nanos
        } else if interval == 0 || self.repeats > 0 {
            0
        } else if self.peer_accepts.is_none() {
            // After a power cut, all servers call directors that do not answer yet.
            sent_at + interval.min((sent_at - self.unanswered_since.unwrap_or(sent_at)) / 2)
        } else {
            sent_at + interval - (sent_at + self.phase) % interval
        }
    }

    /// Whether it is this path's turn, if this number of paths seem to lose packets.
    pub fn is_due_as_suspect(&self, suspects: u32, now: Nanos) -> bool {
        self.sent_at.is_none_or(|sent_at| now >= sent_at + Nanos::from(suspects) * INTERVAL_PER_SUSPECT)
    }

    pub fn on_sent(&mut self, promised: Nanos, now: Nanos) {
        self.sent_at = Some(now);
        self.promised = promised;
        self.unanswered_since.get_or_insert(now);
        self.repeats = self.repeats.saturating_sub(1);
    }
}

/// The hellos that are left for slow paths in one tick.
pub(crate) struct Allowance(u32);

impl Default for Allowance {
    fn default() -> Self {
        Self(HELLOS_PER_TICK)
    }
}

impl Allowance {
    pub fn take(&mut self) -> bool {
        let has_any = !self.is_spent();
        self.0 = self.0.saturating_sub(1);
        has_any
    }

    pub fn is_spent(&self) -> bool {
        self.0 == 0
    }
}

/// Whether a slow path still works. Beacons also stop when a director loses its lease, so only hellos decide that.
#[derive(Debug, Default)]
pub(crate) struct Doubt {
    /// The time of the peer's last beacon.
    beacon: Nanos,
    /// The silence after that beacon has raised a doubt already.
    was_raised: bool,
    question: Option<Question>,
}

#[derive(Debug, Default)]
struct Question {
    asked: u32,
    /// Counted from the first hello that asks.
    deadline: Option<Nanos>,
}

impl Doubt {
    pub fn on_beacons(&mut self, last: Nanos, is_overdue: bool) {
        if last != self.beacon {
            *self = Self { beacon: last, ..Self::default() };
        }
        if is_overdue && !std::mem::replace(&mut self.was_raised, true) {
            self.raise();
        }
    }

    pub fn raise(&mut self) {
        self.question.get_or_insert_default();
    }

    pub fn settle(&mut self) {
        self.question = None;
    }

    pub fn is_open(&self) -> bool {
        self.question.is_some()
    }

    pub fn must_ask(&self, missed_hellos: u32) -> bool {
        self.question.as_ref().is_some_and(|question| question.asked < missed_hellos)
    }

    /// The missing beacons count as the first of the `missed_hellos`.
    pub fn on_asked(&mut self, (configured, missed_hellos): (Nanos, u32), slow_interval: Nanos, now: Nanos) {
        let Some(question) = &mut self.question else { return };
        let patience = configured * Nanos::from(missed_hellos.saturating_sub(1)) + slow_interval / ANSWER_SHARE;
        question.asked += 1;
        question.deadline.get_or_insert(now + patience);
    }

    pub fn is_unanswered(&self, now: Nanos) -> bool {
        self.question.as_ref().and_then(|question| question.deadline).is_some_and(|deadline| now >= deadline)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MS: Nanos = 1_000_000;

    /// The times of the hellos in milliseconds, with a tick every 10 ms. `accepted` is this end's interval.
    fn hellos(schedule: &mut Schedule, accepted: u64, ms: std::ops::Range<u64>, is_answered: bool) -> Vec<u64> {
        let mut times = Vec::new();
        for now in ms.step_by(10) {
            let interval = schedule.slow_interval(accepted * MS);
            if now * MS >= schedule.due_at(interval) {
                schedule.on_sent(interval, now * MS);
                times.push(now);
            }
            if is_answered {
                schedule.on_packet();
            }
        }
        times
    }

    fn with_peer(accepts: u64) -> Schedule {
        let mut schedule = Schedule::new(100 * MS);
        schedule.on_hello(accepts * MS);
        schedule
    }

    #[test]
    fn the_offer_keeps_a_director_within_its_budget() {
        let offers = [0, 4, 7, 8, 40, 300, 400, 1_000].map(|servers| offer(servers, 10 * MS) / MS);
        assert_eq!(offers, [0, 0, 0, 20, 100, 748, 1_000, 1_000]);
        assert_eq!([40, 80].map(|servers| offer(servers, 100 * MS) / MS), [0, 200]);
    }

    #[test]
    fn a_path_is_slow_only_if_both_ends_accept_that() {
        assert_eq!(hellos(&mut with_peer(1_000), 400, 0..1_200, true), [0, 300, 700, 1_100]);
        assert_eq!(hellos(&mut with_peer(0), 400, 0..40, true), [0, 10, 20, 30]);
        assert_eq!(hellos(&mut with_peer(1_000), 0, 0..40, true), [0, 10, 20, 30]);
    }

    #[test]
    fn a_longer_interval_is_used_only_after_it_was_promised() {
        let schedule = &mut with_peer(1_000);
        assert_eq!(hellos(schedule, 100, 0..10, true), [0]);
        assert_eq!(hellos(schedule, 1_000, 10..2_000, true), [100, 900, 1_900]);
    }

    #[test]
    fn a_change_is_sent_at_once_and_repeated() {
        let schedule = &mut with_peer(1_000);
        hellos(schedule, 1_000, 0..100, true);
        for expected in [&[100, 110, 120][..], &[]] {
            schedule.set_content(Content { lacks_lease: true, ..Content::default() });
            assert_eq!(hellos(schedule, 1_000, 100..800, true), expected);
        }
    }

    #[test]
    fn a_peer_that_was_never_heard_gets_few_hellos() {
        let times = hellos(&mut Schedule::new(0), 1_000, 0..10_000, false);
        assert_eq!(times[..6], [0, 10, 20, 30, 50, 80]);
        assert!(times.len() < 25, "{times:?}");
    }

    #[test]
    fn a_doubt_ends_with_an_answer_a_beacon_or_its_deadline() {
        let asked = || {
            let mut doubt = Doubt::default();
            doubt.on_beacons(MS, true);
            assert!(doubt.must_ask(3) && !doubt.is_unanswered(Nanos::MAX), "the time runs from the first question");
            [10, 20, 30].into_iter().for_each(|ms| doubt.on_asked((10 * MS, 3), 750 * MS, ms * MS));
            doubt
        };
        assert!(!asked().must_ask(3));
        assert_eq!([59, 60].map(|ms| asked().is_unanswered(ms * MS)), [false, true]);

        let mut doubt = asked();
        doubt.on_beacons(40 * MS, false);
        assert!(!doubt.is_open());

        let mut doubt = asked();
        doubt.settle();
        doubt.on_beacons(MS, true);
        assert!(!doubt.is_open(), "a director without a lease is asked only once");
    }
}
