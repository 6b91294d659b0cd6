//! The thread that sends a director's beacons, while its lease lives and a server listens. Servers leave a director
//! after three missing beacons, so the thread runs before all ordinary ones.

use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::JoinHandle;
use std::time::Duration;

use arc_swap::ArcSwap;
use twinrail_datapath_sys::monotonic_ns;
use twinrail_proto::domain::Rail;

use crate::error::StartError;
use crate::kernel::{Beacon, BeaconSockets, Cell, LATELY, beacon_interval, unicast_interval};
use crate::peer::{Machine, PeerEntry};
use crate::priority::Priority;
use crate::rail::Nanos;
use crate::tempo::SharedTempo;

/// How often the listeners are determined, in beacon intervals. Unlike a beacon, that costs time for each server.
const LOOK_EVERY: Nanos = 6;
/// The same time grows with the number of peers.
const LOOK_INTERVAL_PER_PEER: Nanos = 200_000;

/// The upper bound of the extra sleep after slow sends.
const LONGEST_REST: Nanos = 20_000_000;

/// A server that wants unicast says so several times within this.
const ASKED_WITHIN: Nanos = 600_000_000;

/// Servers learn of a longer interval from the hellos, of which several are sent within this time.
const ANNOUNCED_WITHIN: Nanos = 3_000_000_000;

/// Dropping it ends the thread.
pub(super) struct Beacons {
    stop: Arc<AtomicBool>,
    thread: Option<JoinHandle<()>>,
}

/// The peers of the newest table.
pub(super) type Peers = Arc<ArcSwap<Vec<Arc<PeerEntry>>>>;

/// The recipients of beacons.
#[derive(Default)]
struct Listeners {
    /// The rails on which a server was heard.
    groups: Vec<Rail>,
    unicast: Vec<Listener>,
}

/// A server that asks for unicast.
struct Listener {
    rail: Rail,
    address: IpAddr,
    /// The place among the peers, which spreads the servers over the rounds.
    place: u64,
    least_interval: Nanos,
}

impl Listener {
    fn is_due(&self, round: u64, interval: Nanos) -> bool {
        (round + self.place).is_multiple_of((self.least_interval / interval).max(1))
    }
}

/// The beacon interval that servers know of. It shrinks at once, and grows only after it has been announced.
struct KnownInterval {
    interval: Nanos,
    /// When the configured interval was last at most `interval`.
    current_at: Nanos,
}

impl Beacons {
    /// `multicast`: a group may be used. ESP has keys only between two machines.
    pub fn start(
        mut sockets: BeaconSockets,
        machine: Cell,
        peers: Peers,
        tempo: Arc<SharedTempo>,
        multicast: bool,
    ) -> Result<Self, StartError> {
        let stop = Arc::new(AtomicBool::new(false));
        let stopped = Arc::clone(&stop);
        let run = move || {
            Priority::Beacons.take();
            let (mut listeners, mut next_look) = (Listeners::default(), 0);
            let mut known = KnownInterval { interval: Nanos::MAX, current_at: 0 };
            for round in (0..).take_while(|_| !stopped.load(Ordering::Relaxed)) {
                let now = monotonic_ns();
                let interval = known.update(beacon_interval(tempo.hello_interval()), now);
                if now >= next_look {
                    sockets.open();
                    let peers = peers.load();
                    listeners = Listeners::among(&peers, now);
                    listeners.groups.retain(|_| multicast);
                    next_look = now + (LOOK_EVERY * interval).max(peers.len() as Nanos * LOOK_INTERVAL_PER_PEER);
                }
                if now < machine.lease_end() && !machine.is_bypassed() {
                    listeners.groups.iter().for_each(|&rail| sockets.send(rail, None, Beacon::Multicast));
                    for listener in listeners.unicast.iter().filter(|listener| listener.is_due(round, interval)) {
                        sockets.send(listener.rail, Some(listener.address), Beacon::Unicast);
                    }
                }
                let has_listeners = !listeners.groups.is_empty() || !listeners.unicast.is_empty();
                let next = if has_listeners { now + interval } else { next_look };
                // Nothing else runs on its core while it sends, so it rests at least as long.
                let sent = monotonic_ns();
                let rest = next.saturating_sub(sent).max((sent - now).min(LONGEST_REST));
                std::thread::park_timeout(Duration::from_nanos(rest));
            }
        };
        let thread = std::thread::Builder::new().name("beacons".into()).spawn(run);
        Ok(Self { stop, thread: Some(thread.map_err(|source| StartError::Thread { source })?) })
    }

    /// Call it after a change of the timing, so that beacons follow a shorter interval before the next hello states it.
    pub fn wake(&self) {
        self.thread.iter().for_each(|thread| thread.thread().unpark());
    }
}

impl Drop for Beacons {
    fn drop(&mut self) {
        self.stop.store(true, Ordering::Relaxed);
        self.wake();
        if self.thread.take().is_some_and(|it| it.join().is_err()) {
            tracing::error!("the beacon thread panicked");
        }
    }
}

impl Listeners {
    fn among(peers: &[Arc<PeerEntry>], now: Nanos) -> Self {
        let within = |heard: Nanos, time| heard != 0 && now < heard + time;
        let mut listeners = Self::default();
        for (place, server) in (0..).zip(peers).filter(|(_, peer)| matches!(peer.machine, Machine::Server(_))) {
            for rail in Rail::ALL {
                let path = &server.paths[rail.index()];
                let Some(cell) = server.cell.as_ref().filter(|cell| within(cell.heard_any(rail), LATELY)) else {
                    continue;
                };
                if !listeners.groups.contains(&rail) {
                    listeners.groups.push(rail);
                }
                if within(cell.heard(rail, Beacon::Unicast), ASKED_WITHIN) {
                    let least_interval = unicast_interval(path.slow_interval());
                    listeners.unicast.push(Listener {
                        rail,
                        address: server.addresses.on(rail),
                        place,
                        least_interval,
                    });
                }
            }
        }
        listeners
    }
}

impl KnownInterval {
    fn update(&mut self, of_timing: Nanos, now: Nanos) -> Nanos {
        if of_timing <= self.interval || now >= self.current_at + ANNOUNCED_WITHIN {
            *self = Self { interval: of_timing, current_at: now };
        }
        self.interval
    }
}

#[cfg(test)]
mod tests {

    use super::*;

    const MS: Nanos = 1_000_000;

    #[test]
    fn the_interval_shrinks_at_once_and_grows_when_servers_know_of_it() {
        let mut known = KnownInterval { interval: Nanos::MAX, current_at: 0 };
        let steps = [(100, 0, 30), (10, 1, 3), (10, 1_000, 3), (1_000, 3_999, 3), (1_000, 4_000, 75), (1, 4_001, 3)];
        for (hello_ms, now_ms, expected_ms) in steps {
            assert_eq!(known.update(beacon_interval(hello_ms * MS), now_ms * MS), expected_ms * MS, "at {now_ms} ms");
        }
    }

    #[test]
    fn unicast_beacons_to_many_servers_are_spread_over_the_rounds() {
        let least_interval = unicast_interval(crate::pacing::offer(300, 10 * MS));
        let listener = |place| Listener { rail: Rail::A, address: [10, 0, 0, 1].into(), place, least_interval };
        assert_eq!((0..300).filter(|&place| listener(place).is_due(7, 3 * MS)).count(), 20);
        assert_eq!((0..40).filter(|&round| listener(0).is_due(round, 3 * MS)).collect::<Vec<_>>(), [0, 15, 30]);
    }
}
