//! Hellos, beacons and test connections on the rails. The product's code counts and grades them.

use std::collections::BTreeMap;
use std::time::Duration;

use twinrail_datapath::liveness::Liveness;
use twinrail_datapath::path_loss::PathLoss;
use twinrail_failover::Moment;
use twinrail_failover::lease::LEASE;
use twinrail_failover::quality::{PROBES_PER_LEASE, RailPaths, Sample, TcpPort};
use twinrail_proto::domain::{Grade, PathGrades, PathQuality, PathReading, Rail, Timing};
use twinrail_proto::rail::{Hello, Incarnation, TUNNEL_PORT, UDP_RAIL_PORT};

use super::fault::{Cables, Hop, Protocol};
use crate::sim::network::Node;
use crate::sim::params::Params;
use crate::sim::queue::{MICRO, MILLI, Nanos, SECOND};

pub const HELLO_EVERY: Nanos = Timing::DEFAULT.hello_interval_ms * MILLI;
const USUAL_ROUND_TRIP: Nanos = 200 * MICRO;
const BEACONS_PER_HELLO: usize = 3;
/// A tunnel works for this time after a beacon has passed in each direction.
const TUNNEL_LASTS: Nanos = SECOND;

/// What each running machine knows of each of its peers.
#[derive(Debug, Default)]
pub struct Rails {
    processes: BTreeMap<Node, Incarnation>,
    starts: u64,
    views: BTreeMap<(Node, Node), View>,
    routine_at: Nanos,
    /// A deliberate bug.
    pub ignores_grades: bool,
}

#[derive(Debug)]
struct View {
    paths: [Path; 2],
    judge: RailPaths,
    peer_process: Option<Incarnation>,
    has_tunnel: bool,
}

#[derive(Debug)]
struct Path {
    liveness: Liveness,
    loss: PathLoss,
    sample: Sample,
    quality: PathQuality,
    beacon_at: Nanos,
}

impl Rails {
    pub fn start(&mut self, node: Node, params: &Params) {
        self.starts += 1;
        let process = Incarnation::from_random(self.starts);
        self.processes.insert(node, process);
        let peers = (0..params.directors).map(Node::Director).chain((0..params.servers).map(Node::Server));
        for peer in peers.filter(|peer| *peer != node) {
            let has_tunnel = match (node, peer) {
                (Node::Director(_), Node::Director(_)) => false,
                (Node::Server(_), Node::Server(_)) => continue,
                _ => params.has_kernel(node) && params.has_kernel(peer),
            };
            let paths = Rail::ALL.map(|_| Path::new(process));
            self.views
                .insert((node, peer), View { paths, judge: RailPaths::default(), peer_process: None, has_tunnel });
        }
    }

    pub fn stop(&mut self, node: Node) {
        self.processes.remove(&node);
        self.views.retain(|(own, _), _| *own != node);
    }

    pub fn say_hellos(&mut self, cables: &mut Cables, now: Nanos) {
        for (from, to) in Vec::from_iter(self.views.keys().copied()) {
            for rail in Rail::ALL {
                self.say_hello(from, to, rail, cables, now);
            }
        }
        for path in self.views.values_mut().flat_map(|view| &mut view.paths) {
            path.liveness.set_patience(path.quality.patience_factor() * patience());
            path.liveness.on_tick(now);
        }
    }

    fn say_hello(&mut self, from: Node, to: Node, rail: Rail, cables: &mut Cables, now: Nanos) {
        let hop = Hop::on_rail(rail, from, to);
        let Some(own) = self.views.get_mut(&(from, to)).map(|view| &mut view.paths[rail.index()]) else { return };
        let (sequence, follows_probe) = own.loss.next_hello(now);
        let counts = Some(own.loss.incoming);
        let hello = Hello { sequence, follows_probe, counts, hears: own.liveness.hears(), ..Hello::default() };
        let hears_tunnel = now < own.beacon_at + TUNNEL_LASTS;

        let Some(view) = self.views.get_mut(&(to, from)) else { return };
        let beacon = Protocol::Udp(TUNNEL_PORT).small();
        if view.has_tunnel && (0..BEACONS_PER_HELLO).any(|_| cables.pass(hop, beacon, now).is_some()) {
            view.paths[rail.index()].beacon_at = now;
        }
        let protocol = Protocol::Udp(UDP_RAIL_PORT);
        if follows_probe && cables.pass(hop, protocol.large(), now).is_some() {
            view.paths[rail.index()].loss.on_probe();
        }
        let Some(delay) = cables.pass(hop, protocol.small(), now) else { return };
        let process = self.processes[&from];
        if view.peer_process.replace(process).is_some_and(|former| former != process) {
            view.paths.iter_mut().for_each(|path| path.loss.on_restart());
        }
        let delay_back = cables.pass(hop.reversed(), protocol.small(), now).unwrap_or_default();
        let path = &mut view.paths[rail.index()];
        path.liveness.on_message(process, now);
        path.liveness.on_hello(&hello, now);
        path.loss.on_hello(&hello, false, now);
        path.sample.reading = PathReading {
            up: true,
            process: Some(process.get()),
            incoming: path.loss.incoming,
            outgoing: path.loss.outgoing.unwrap_or_default(),
            round_trip: Some(Duration::from_nanos(USUAL_ROUND_TRIP + delay + delay_back)),
            has_tunnel: view.has_tunnel && hears_tunnel && now < path.beacon_at + TUNNEL_LASTS,
        };
    }

    /// Grades all paths, and opens the test connections whose results the next call takes.
    pub fn grade(&mut self, cables: &mut Cables, now: Nanos) {
        let moment = Moment::from_nanos(now);
        let is_routine_due = now >= self.routine_at;
        if is_routine_due {
            self.routine_at = now + (LEASE / PROBES_PER_LEASE).as_nanos() as Nanos;
        }
        for (&(own, peer), view) in &mut self.views {
            let qualities = view.judge.tick(view.paths.each_mut().map(Path::take_sample), moment);
            let ports = match (own, peer) {
                (Node::Director(_), Node::Director(_)) => &[TcpPort::Control][..],
                (_, Node::Director(_)) => &[TcpPort::Control, TcpPort::Disks],
                _ => &[],
            };
            for (rail, path) in Rail::ALL.into_iter().zip(&mut view.paths) {
                path.quality = qualities[rail.index()].unwrap_or_default();
                for &port in ports {
                    for _ in 0..view.judge.probes_due(rail, port, is_routine_due, moment) {
                        let handshake = Protocol::Tcp(port.number()).small();
                        let is_open = self.processes.contains_key(&peer)
                            && cables.round_trip(Hop::on_rail(rail, own, peer), handshake, now).is_some();
                        path.sample.connections[port as usize].add(is_open.into(), (!is_open).into());
                    }
                }
            }
        }
    }

    /// Whether the path is up, and when the peer was last heard on it.
    pub fn state(&self, own: Node, peer: Node, rail: Rail) -> (bool, Nanos) {
        let liveness = self.views.get(&(own, peer)).map(|view| &view.paths[rail.index()].liveness);
        liveness.map_or((false, 0), |liveness| (liveness.is_up(), liveness.last_heard()))
    }

    /// The rails that are up and have the best grade.
    pub fn best(&self, own: Node, peer: Node, grade: fn(PathGrades) -> Grade) -> Vec<Rail> {
        self.best_of(own, peer, grade, |_| true)
    }

    /// The best rails among those on which a server receives the director's beacons, or else its hellos.
    pub fn best_for_frames(&self, server: Node, director: Node, now: Nanos) -> Vec<Rail> {
        let has_tunnel = self.has_tunnel(server, director);
        self.best_of(
            server,
            director,
            |grades| grades.link,
            |path| {
                let heard_at = if has_tunnel { path.beacon_at } else { path.liveness.last_heard() };
                now < heard_at + path.quality.patience_factor() * HELLO_EVERY * 7 / 4
                    && path.sample.reading.has_tunnel == has_tunnel
            },
        )
    }

    fn best_of(
        &self,
        own: Node,
        peer: Node,
        grade: fn(PathGrades) -> Grade,
        is_usable: impl Fn(&Path) -> bool,
    ) -> Vec<Rail> {
        let Some(view) = self.views.get(&(own, peer)) else { return Vec::new() };
        let usable =
            Rail::ALL.into_iter().zip(&view.paths).filter(|(_, path)| path.liveness.is_up() && is_usable(path));
        let graded: Vec<(Rail, Grade)> = usable.map(|(rail, path)| (rail, grade(path.quality.grades))).collect();
        let best = graded.iter().map(|(_, grade)| *grade).min();
        graded
            .into_iter()
            .filter(|(_, grade)| Some(*grade) == best || self.ignores_grades)
            .map(|(rail, _)| rail)
            .collect()
    }

    pub fn has_tunnel(&self, server: Node, director: Node) -> bool {
        self.views.get(&(server, director)).is_some_and(|view| view.has_tunnel)
    }

    /// Each machine and director between which the port for disks is blocked on all paths that are up.
    pub fn blocked_disk_ports(&self) -> impl Iterator<Item = (Node, Node)> {
        let is_blocked = |view: &View| {
            let up = view.paths.iter().filter(|path| path.liveness.is_up());
            up.map(|path| path.quality.grades.disk_port).min() == Some(Grade::Blocked)
        };
        self.views.iter().filter(move |(_, view)| is_blocked(view)).map(|(ends, _)| *ends)
    }

    /// A path that still counts as faulty.
    pub fn faulty_path(&self) -> Option<(Node, Node)> {
        let is_faulty = |view: &View| view.paths.iter().any(|path| path.quality.grades.worst().is_fault());
        self.views.iter().find(|(_, view)| is_faulty(view)).map(|(ends, _)| *ends)
    }
}

impl Path {
    fn new(process: Incarnation) -> Self {
        Self {
            liveness: Liveness::new(process, patience()),
            loss: PathLoss::default(),
            sample: Sample::default(),
            quality: PathQuality::default(),
            beacon_at: 0,
        }
    }

    fn take_sample(&mut self) -> Sample {
        let reading = PathReading { up: self.liveness.is_up(), ..self.sample.reading };
        Sample { reading, connections: std::mem::take(&mut self.sample.connections) }
    }
}

fn patience() -> Nanos {
    HELLO_EVERY * Nanos::from(Timing::DEFAULT.missed_hellos)
}
