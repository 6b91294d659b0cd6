//! Adaptive polling. A program that waits for each response pays for every wake-up on the way, and waking an idle
//! processor is slow. While its recent waits were short, a thread that carries commands polls for a moment before it sleeps.
//!
//! The cost is bounded: one thread of a machine polls at a time, it yields between two looks, and it stops for a while
//! when another program has used the processor that it yielded.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use twinrail_datapath::Nanos;

/// A wait below this is short, and no poll is longer.
const WINDOW: Nanos = 500_000;
/// Polling begins after so many short waits in a row.
const SHORT_WAITS: u32 = 4;
/// With more commands in flight, one's wake-up overlaps with the work for another.
pub(crate) const SHALLOW: usize = 2;
/// Two looks that are so far apart show a processor that others need. A thread that sleeps would have got it back sooner.
const DISPLACED: Nanos = 1_000_000;
/// Polling then pauses for so many times as long, up to the longest pause.
const PAUSE_FACTOR: Nanos = 20;
const LONGEST_PAUSE: Nanos = 1_000_000_000;

/// The right to poll, which the threads of a machine share. At first nobody has it.
#[derive(Clone, Debug, Default)]
pub struct PollPermit(Arc<Allowance>);

#[derive(Debug, Default)]
struct Allowance {
    allowed: AtomicBool,
    taken: AtomicBool,
}

impl PollPermit {
    pub fn allow(&self, allowed: bool) {
        self.0.allowed.store(allowed, Ordering::Relaxed);
    }

    fn take(&self) -> bool {
        self.0.allowed.load(Ordering::Relaxed) && !self.0.taken.swap(true, Ordering::Relaxed)
    }

    fn give_back(&self) {
        self.0.taken.store(false, Ordering::Relaxed);
    }
}

/// What one thread knows of its recent waits.
#[derive(Debug)]
pub struct Polling {
    permit: PollPermit,
    short_waits: u32,
    not_before: Nanos,
}

impl Polling {
    pub fn new(permit: PollPermit) -> Self {
        Self { permit, short_waits: 0, not_before: 0 }
    }

    /// Looks again and again, if that is likely to pay. True: `look` has found something.
    pub fn poll(&mut self, in_flight: usize, clock: impl Fn() -> Nanos, mut look: impl FnMut() -> bool) -> bool {
        let began = clock();
        if in_flight > SHALLOW || self.short_waits < SHORT_WAITS || began < self.not_before || !self.permit.take() {
            return false;
        }
        let (mut now, mut found) = (began, false);
        while !found && now < began + WINDOW {
            found = look();
            let before = std::mem::replace(&mut now, clock());
            if now - before >= DISPLACED {
                self.not_before = now + ((now - before) * PAUSE_FACTOR).min(LONGEST_PAUSE);
            }
        }
        self.permit.give_back();
        found
    }

    /// The thread had nothing to do for so long, whether it polled or slept.
    pub fn waited(&mut self, took: Nanos) {
        self.short_waits = if took < WINDOW { self.short_waits.saturating_add(1) } else { 0 };
    }
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use super::*;

    const US: Nanos = 1_000;

    fn after_short_waits(permit: &PollPermit) -> Polling {
        let mut polling = Polling::new(permit.clone());
        (0..SHORT_WAITS).for_each(|_| polling.waited(WINDOW - 1));
        polling
    }

    fn allowed() -> PollPermit {
        let permit = PollPermit::default();
        permit.allow(true);
        permit
    }

    /// How often it looks in vain, where each look takes `step`.
    fn looks(polling: &mut Polling, in_flight: usize, (from, step): (Nanos, Nanos)) -> Nanos {
        let now = Cell::new(from);
        let look = || {
            now.set(now.get() + step);
            false
        };
        assert!(!polling.poll(in_flight, || now.get(), look));
        (now.get() - from) / step
    }

    #[test]
    fn it_polls_for_a_moment_after_short_waits_with_a_shallow_queue() {
        let mut polling = after_short_waits(&allowed());
        assert_eq!([0, 2, 3].map(|in_flight| looks(&mut polling, in_flight, (0, 10 * US))), [50, 50, 0]);
        assert!(polling.poll(1, || 0, || true));
    }

    #[test]
    fn it_never_polls_for_a_slow_array() {
        let mut polling = after_short_waits(&allowed());
        for took in [5_000 * US, 50 * US].repeat(10) {
            polling.waited(took);
            assert_eq!(looks(&mut polling, 1, (0, US)), 0);
        }
    }

    #[test]
    fn it_leaves_a_processor_to_those_who_need_it() {
        let mut polling = after_short_waits(&allowed());
        assert_eq!(looks(&mut polling, 1, (0, 3_000 * US)), 1);
        assert_eq!([62_999, 63_000].map(|at| looks(&mut polling, 1, (at * US, 10 * US))), [0, 50]);
    }

    #[test]
    fn one_thread_polls_at_a_time_and_only_where_that_is_allowed() {
        let permit = allowed();
        let (mut one, mut other) = (after_short_waits(&permit), after_short_waits(&permit));
        assert!(one.poll(
            1,
            || 0,
            || {
                assert_eq!(looks(&mut other, 1, (0, US)), 0);
                true
            }
        ));
        assert_eq!(looks(&mut other, 1, (0, US)), 500);
        permit.allow(false);
        assert_eq!(looks(&mut other, 1, (0, US)), 0);
    }
}
