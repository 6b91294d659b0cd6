//! The lease to carry traffic, and the guard that detects a stopped process.
//!
//! A director carries only under a live lease; its threads check one deadline per batch. If a thread was stopped for
//! long enough that others could replace the director, it drops what its sockets have queued. Nothing is carried until
//! a lease is granted that was *requested* after the stop.
//!
//! A quorum lease covers all adapters. A server lease covers only some, so while no quorum lease lasts as long, each
//! adapter's own deadline is checked too.

use std::sync::atomic::{AtomicU64, Ordering};

use crate::rail::Nanos;

/// A lease as the control plane got it, on this machine's monotonic clock.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Grant {
    /// When it was asked for: before the request was sent.
    pub asked_at: Nanos,
    pub until: Nanos,
}

/// Whoever renews it and the threads that check it share it.
#[derive(Debug, Default)]
pub struct Lease {
    /// The end of the last lease of either kind.
    until: AtomicU64,
    quorum_until: AtomicU64,
    asked_at: AtomicU64,
    stalled_at: AtomicU64,
}

/// Why nothing is carried.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Pause {
    NoLease,
    Stalled,
}

impl Lease {
    /// A grant never shortens the lease: grants may arrive out of order.
    pub fn extend(&self, grant: Grant) {
        self.quorum_until.fetch_max(grant.until, Ordering::Relaxed);
        self.extend_for_some(grant);
    }

    /// Records a server lease. The caller keeps the deadlines of its adapters.
    pub fn extend_for_some(&self, grant: Grant) {
        self.until.fetch_max(grant.until, Ordering::Relaxed);
        self.asked_at.fetch_max(grant.asked_at, Ordering::Release);
    }

    /// Gives the lease up at once.
    pub fn end(&self) {
        self.until.store(0, Ordering::Relaxed);
        self.quorum_until.store(0, Ordering::Relaxed);
    }

    pub fn stall(&self, now: Nanos) {
        self.stalled_at.fetch_max(now, Ordering::Relaxed);
    }

    /// When it ends unless it is extended.
    pub fn until(&self) -> Nanos {
        self.until.load(Ordering::Relaxed)
    }

    /// When the lease for all adapters ends.
    pub fn quorum_until(&self) -> Nanos {
        self.quorum_until.load(Ordering::Relaxed)
    }

    pub fn check(&self, now: Nanos) -> Result<(), Pause> {
        if self.asked_at.load(Ordering::Acquire) <= self.stalled_at.load(Ordering::Relaxed) {
            let stalled = self.stalled_at.load(Ordering::Relaxed) > 0;
            return Err(if stalled { Pause::Stalled } else { Pause::NoLease });
        }
        if now < self.until.load(Ordering::Relaxed) { Ok(()) } else { Err(Pause::NoLease) }
    }
}

/// Notices that its thread did not run for a while. Each thread has its own.
#[derive(Debug)]
pub struct StallGuard {
    longest_pause: Nanos,
    last_turn: Option<Nanos>,
    /// What the sockets hold may be from before the stall: true until they were seen empty.
    stale: bool,
    /// In this turn. It may have been woken before, and not see all that came meanwhile.
    noticed: bool,
}

impl StallGuard {
    /// A pause between two turns that is no longer than this is taken for normal: see [`Tempo::longest_pause`].
    ///
    /// [`Tempo::longest_pause`]: crate::Tempo::longest_pause
    pub fn new(longest_pause: Nanos) -> Self {
        Self { longest_pause, last_turn: None, stale: false, noticed: false }
    }

    pub fn longest_pause(&self) -> Nanos {
        self.longest_pause
    }

    pub fn set_longest_pause(&mut self, longest_pause: Nanos) {
        self.longest_pause = longest_pause;
    }

    /// A turn begins. Returns for how long the thread was away, when that was too long.
    pub fn begin(&mut self, now: Nanos) -> Option<Nanos> {
        let away = now.saturating_sub(self.last_turn.replace(now).unwrap_or(now));
        let stalled = away > self.longest_pause;
        (self.stale, self.noticed) = (self.stale || stalled, stalled);
        stalled.then_some(away)
    }

    /// A turn ends; `drained`: nothing was left in any socket.
    pub fn finish(&mut self, drained: bool) {
        self.stale &= self.noticed || !drained;
    }

    pub fn is_stale(&self) -> bool {
        self.stale
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MS: Nanos = 1_000_000;

    #[test]
    fn it_ends_by_itself_and_never_shrinks() {
        let lease = Lease::default();
        assert_eq!(lease.check(1), Err(Pause::NoLease));
        lease.extend(Grant { asked_at: 1, until: 100 });
        lease.extend(Grant { asked_at: 0, until: 50 });
        assert_eq!((lease.check(99), lease.check(100)), (Ok(()), Err(Pause::NoLease)));
        lease.extend(Grant { asked_at: 90, until: 200 });
        assert_eq!(lease.check(150), Ok(()));
        lease.end();
        assert_eq!(lease.check(150), Err(Pause::NoLease));
    }

    #[test]
    fn after_a_stall_only_a_lease_asked_for_later_counts() {
        let lease = Lease::default();
        lease.extend(Grant { asked_at: 10, until: 1000 });
        lease.stall(500);
        assert_eq!(lease.check(501), Err(Pause::Stalled));
        lease.extend(Grant { asked_at: 499, until: 2000 });
        assert_eq!(lease.check(501), Err(Pause::Stalled), "asked for before the stall was noticed");
        lease.extend(Grant { asked_at: 501, until: 2001 });
        assert_eq!(lease.check(502), Ok(()));
    }

    #[test]
    fn what_was_queued_stays_stale_until_the_sockets_were_empty() {
        let mut guard = StallGuard::new(60 * MS);
        assert_eq!(guard.begin(5 * MS), None);
        assert_eq!(guard.begin(65 * MS), None);
        assert_eq!(guard.begin(126 * MS), Some(61 * MS));
        guard.finish(true);
        assert!(guard.is_stale(), "it was woken before the stall");
        assert_eq!(guard.begin(127 * MS), None);
        guard.finish(false);
        assert!(guard.is_stale());
        assert_eq!(guard.begin(128 * MS), None);
        guard.finish(true);
        assert!(!guard.is_stale());
    }
}
