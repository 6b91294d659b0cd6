//! The timing of hellos and of failure detection. It may change while the threads run.

use std::sync::atomic::{AtomicU32, AtomicU64, Ordering};
use std::time::Duration;

use crate::rail::Nanos;

/// No machine says hello more rarely, whatever it claims.
const RAREST_HELLO: Nanos = 1_000_000_000;

pub(crate) const SHORTEST_POLL_INTERVAL: Nanos = 10_000_000;
pub(crate) const LONGEST_POLL_INTERVAL: Nanos = 250_000_000;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Tempo {
    pub hello_interval: Duration,
    /// While the timing changes: the longest interval that a peer may use or switch to. Silence is judged by it.
    pub longest_hello_interval: Duration,
    /// A path is down when so many hellos in a row are missing.
    pub missed_hellos: u32,
    /// A director's thread that was away for longer may have been replaced meanwhile. More than a hello interval, which is how long
    /// one sleeps that has nothing to do; less than the silence after which others declare the director lost.
    pub longest_pause: Duration,
}

impl Default for Tempo {
    fn default() -> Self {
        let ms = Duration::from_millis;
        Self { hello_interval: ms(10), longest_hello_interval: Duration::ZERO, missed_hellos: 3, longest_pause: ms(60) }
    }
}

/// Read by the threads in each turn.
#[derive(Debug)]
pub(crate) struct SharedTempo {
    hello_interval: AtomicU64,
    longest_hello_interval: AtomicU64,
    missed_hellos: AtomicU32,
    longest_pause: AtomicU64,
}

impl SharedTempo {
    pub fn new(tempo: Tempo) -> Self {
        let nanos = |it: Duration| AtomicU64::new(it.as_nanos() as Nanos);
        Self {
            hello_interval: nanos(tempo.hello_interval),
            longest_hello_interval: nanos(tempo.longest_hello_interval),
            missed_hellos: AtomicU32::new(tempo.missed_hellos),
            longest_pause: nanos(tempo.longest_pause),
        }
    }

    pub fn set(&self, tempo: Tempo) {
        self.hello_interval.store(tempo.hello_interval.as_nanos() as Nanos, Ordering::Relaxed);
        self.longest_hello_interval.store(tempo.longest_hello_interval.as_nanos() as Nanos, Ordering::Relaxed);
        self.missed_hellos.store(tempo.missed_hellos, Ordering::Relaxed);
        self.longest_pause.store(tempo.longest_pause.as_nanos() as Nanos, Ordering::Relaxed);
    }

    pub fn hello_interval(&self) -> Nanos {
        self.hello_interval.load(Ordering::Relaxed)
    }

    /// The interval of a server's periodic work on its vNICs. Longer timeouts are chosen for busy machines, where
    /// that work must slow down too.
    pub fn poll_interval(&self) -> Nanos {
        self.hello_interval().clamp(SHORTEST_POLL_INTERVAL, LONGEST_POLL_INTERVAL)
    }

    pub fn missed_hellos(&self) -> u32 {
        self.missed_hellos.load(Ordering::Relaxed)
    }

    pub fn longest_pause(&self) -> Nanos {
        self.longest_pause.load(Ordering::Relaxed)
    }

    /// How long a peer may be silent that says hello so often: a machine that goes by another tempo is not taken for dead.
    pub fn patience(&self, peer_interval: Nanos) -> Nanos {
        self.interval_with(peer_interval) * u64::from(self.missed_hellos())
    }

    /// The silence after which a server avoids a path, before the path is down. A false alarm costs only an announcement.
    pub fn overdue_after(&self, peer_interval: Nanos) -> Nanos {
        self.interval_with(peer_interval) * 7 / 4
    }

    /// The interval to expect of a peer that has announced `peer_interval`. At the end of a change, a peer slows down
    /// before its next hello can announce that.
    pub fn expected_of(&self, peer_interval: Nanos) -> Nanos {
        peer_interval.min(RAREST_HELLO).max(self.longest_hello_interval.load(Ordering::Relaxed))
    }

    pub fn interval_with(&self, peer_interval: Nanos) -> Nanos {
        self.hello_interval().max(self.expected_of(peer_interval))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MS: Nanos = 1_000_000;

    #[test]
    fn during_a_change_hellos_use_the_shorter_interval_and_timeouts_the_longer() {
        let tempo = SharedTempo::new(Tempo::default());
        assert_eq!(tempo.patience(10 * MS), 30 * MS);
        tempo.set(Tempo { longest_hello_interval: Duration::from_millis(100), ..Tempo::default() });
        assert_eq!(tempo.hello_interval(), 10 * MS);
        assert_eq!(tempo.patience(10 * MS), 300 * MS);
        assert_eq!(tempo.overdue_after(10 * MS), 175 * MS);
        assert_eq!(tempo.expected_of(10 * MS), 100 * MS);
    }
}
