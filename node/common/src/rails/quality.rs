//! Grades this machine's rail paths: it reads the datapath's counts, tests the directors' TCP ports, and gives the
//! results of [`RailPaths`] to the datapath.

use std::collections::BTreeMap;
use std::net::{IpAddr, TcpStream};
use std::time::Duration;

use twinrail_datapath::{Machine, PeerPaths, begin_connection, discard_on_close};
use twinrail_failover::Moment;
use twinrail_failover::quality::{PROBES_PER_LEASE, RailPaths, Sample, TcpPort};
use twinrail_proto::domain::{PacketCounts, PathGrades, Rail, RailAddresses};

/// In a large cluster, a server's routine test connections are as rare as this number of hellos.
const SLOW_HELLOS_PER_PROBE: u32 = 2;

pub struct RailMonitor {
    own: RailAddresses,
    ports: &'static [TcpPort],
    peers: BTreeMap<Machine, Peer>,
    routine_at: Moment,
}

#[derive(Default)]
struct Peer {
    paths: RailPaths,
    grades: [PathGrades; 2],
    /// The test connections of the last tick.
    probes: Vec<(Rail, TcpPort, TcpStream)>,
}

impl RailMonitor {
    /// `ports` are those that this machine uses on directors.
    pub fn new(own: RailAddresses, ports: &'static [TcpPort]) -> Self {
        Self { own, ports, peers: BTreeMap::new(), routine_at: Moment::default() }
    }

    /// Call this no sooner than one [`TICK`](twinrail_failover::quality::TICK) after the last call. Returns whether a
    /// grade has changed.
    pub fn tick(&mut self, peers: &[PeerPaths], lease: Duration, now: Moment) -> bool {
        let is_director = |paths: &&PeerPaths| matches!(paths.machine(), Machine::Director(_));
        let is_routine_due = now >= self.routine_at;
        if is_routine_due {
            let slow_interval =
                peers.iter().filter(is_director).map(PeerPaths::slow_interval).max().unwrap_or_default();
            self.routine_at = now + (lease / PROBES_PER_LEASE).max(slow_interval * SLOW_HELLOS_PER_PROBE);
        }
        let mut known = std::mem::take(&mut self.peers);
        let mut has_changed = false;
        for paths in peers {
            let mut peer = known.remove(paths.machine()).unwrap_or_default();
            has_changed |= peer.grade(paths, now);
            if is_director(&paths) {
                self.probe(&mut peer, paths.addresses(), is_routine_due, now);
            }
            self.peers.insert(paths.machine().clone(), peer);
        }
        has_changed
    }

    fn probe(&self, peer: &mut Peer, addresses: RailAddresses, is_routine_due: bool, now: Moment) {
        for rail in Rail::ALL {
            for &port in self.ports {
                let due = peer.paths.probes_due(rail, port, is_routine_due, now);
                let streams = (0..due).filter_map(|_| connect(self.own.on(rail), addresses.on(rail), port));
                peer.probes.extend(streams.map(|stream| (rail, port, stream)));
            }
        }
    }
}

impl Peer {
    fn grade(&mut self, paths: &PeerPaths, now: Moment) -> bool {
        let mut samples = paths.readings().map(|reading| Sample { reading, connections: [PacketCounts::default(); 2] });
        for (rail, port, stream) in self.probes.drain(..) {
            let is_open = stream.peer_addr().is_ok();
            samples[rail.index()].connections[port as usize].add(is_open.into(), (!is_open).into());
        }
        let qualities = self.paths.tick(samples, now);
        paths.set_quality(qualities);
        let before = std::mem::replace(&mut self.grades, qualities.map(|quality| quality.unwrap_or_default().grades));
        for rail in Rail::ALL.into_iter().filter(|rail| before[rail.index()] != self.grades[rail.index()]) {
            let PathGrades { link, control_port, disk_port, tunnel_port } = self.grades[rail.index()];
            let peer = paths.machine();
            tracing::info!(%peer, %rail, ?link, ?control_port, ?disk_port, ?tunnel_port, "path quality changed");
        }
        before != self.grades
    }
}

/// `None` if this machine cannot even try, which says nothing about the path. The connection ends with a reset, so the
/// director's process never sees it.
fn connect(from: IpAddr, to: IpAddr, port: TcpPort) -> Option<TcpStream> {
    begin_connection(Some(from), (to, port.number()).into()).ok().filter(|stream| discard_on_close(stream).is_ok())
}
