//! The rounds in which a LAN port's vNICs are announced again, after the port has returned or moved to another switch
//! port. The LAN's switches have then forgotten them, and have missed all announcements during the outage.

use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;

use crate::rail::Nanos;

/// Spanning tree blocks a port for up to 50 s after its link comes up, so announcements are repeated for longer.
const ANNOUNCE_FOR: Nanos = 60_000_000_000;
const ANNOUNCE_EVERY: Nanos = 4_000_000_000;

#[derive(Debug, Default)]
pub struct Rounds {
    since: Option<Nanos>,
}

/// The last round in which a vNIC was announced.
#[derive(Debug, Default)]
pub struct LastRound(AtomicU64);

impl Rounds {
    pub fn restart(&mut self, now: Nanos) {
        self.since = Some(now);
    }

    /// Changes whenever the port's vNICs must be announced again; 0 while that is not needed.
    pub fn current(&self, now: Nanos) -> u64 {
        let since = self.since.filter(|since| now < since + ANNOUNCE_FOR);
        since.map_or(0, |since| since + (now - since) / ANNOUNCE_EVERY)
    }
}

impl LastRound {
    /// Returns whether the vNIC must be announced now.
    pub fn advance_to(&self, round: u64) -> bool {
        self.0.swap(round, Relaxed) != round && round != 0
    }
}
