//! The thread that sends a director's beacons, while its lease lives and a server listens. Servers leave a director
//! whose beacons are missing for 10 ms, so the thread runs before all ordinary ones.

use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::JoinHandle;
use std::time::Duration;

use arc_swap::ArcSwap;
use twinrail_datapath_sys::monotonic_ns;
use twinrail_proto::domain::Rail;

use crate::error::StartError;
use crate::kernel::{BEACON_EVERY, Beacon, BeaconSockets, Cell, LATELY};
use crate::peer::{Machine, PeerEntry};
use crate::priority::Priority;
use crate::rail::Nanos;

/// How often the thread looks who listens. That costs something for each server, and a beacon does not.
const LOOK_EVERY: Nanos = 20_000_000;

/// A server that wants unicast says so several times within this.
const ASKED_WITHIN: Nanos = 600_000_000;

/// Dropping it ends the thread.
pub(super) struct Beacons {
    stop: Arc<AtomicBool>,
    thread: Option<JoinHandle<()>>,
}

/// The peers of the newest table.
pub(super) type Peers = Arc<ArcSwap<Vec<Arc<PeerEntry>>>>;

impl Beacons {
    /// `multicast`: a group may be used. ESP has keys only between two machines.
    pub fn start(mut sockets: BeaconSockets, machine: Cell, peers: Peers, multicast: bool) -> Result<Self, StartError> {
        let stop = Arc::new(AtomicBool::new(false));
        let stopped = Arc::clone(&stop);
        let run = move || {
            Priority::Beacons.take();
            let (mut targets, mut next_look) = (Vec::new(), 0);
            while !stopped.load(Ordering::Relaxed) {
                let now = monotonic_ns();
                if now >= next_look {
                    sockets.open();
                    (targets, next_look) = (listeners(&peers.load(), now), now + LOOK_EVERY);
                    targets.retain(|(_, to, _)| multicast || to.is_some());
                }
                if now < machine.lease_end() && !machine.is_bypassed() {
                    targets.iter().for_each(|&(rail, to, kind)| sockets.send(rail, to, kind));
                }
                let next = if targets.is_empty() { next_look } else { now + BEACON_EVERY };
                // Nothing else runs on its core while it sends, so it rests at least as long.
                let sent = monotonic_ns();
                std::thread::sleep(Duration::from_nanos(next.saturating_sub(sent).max((sent - now).min(LOOK_EVERY))));
            }
        };
        let thread = std::thread::Builder::new().name("beacons".into()).spawn(run);
        Ok(Self { stop, thread: Some(thread.map_err(|source| StartError::Thread { source })?) })
    }
}

impl Drop for Beacons {
    fn drop(&mut self) {
        self.stop.store(true, Ordering::Relaxed);
        if self.thread.take().is_some_and(|it| it.join().is_err()) {
            tracing::error!("the beacon thread panicked");
        }
    }
}

/// The group of each rail on which a server was heard, and the servers that ask for unicast.
fn listeners(peers: &[Arc<PeerEntry>], now: Nanos) -> Vec<(Rail, Option<IpAddr>, Beacon)> {
    let within = |heard: Nanos, time| heard != 0 && now < heard + time;
    // Directors hear each other's beacons too.
    let servers = || peers.iter().filter(|it| matches!(it.machine, Machine::Server(_)));
    let cells = || servers().filter_map(|it| Some((it.addresses, it.cell.as_ref()?)));
    let mut targets = Vec::new();
    for rail in Rail::ALL {
        if cells().any(|(_, cell)| within(cell.heard_any(rail), LATELY)) {
            targets.push((rail, None, Beacon::Multicast));
        }
        let asking = cells().filter(|(_, cell)| within(cell.heard(rail, Beacon::Unicast), ASKED_WITHIN));
        targets.extend(asking.map(|(addresses, _)| (rail, Some(addresses.on(rail)), Beacon::Unicast)));
    }
    targets
}
