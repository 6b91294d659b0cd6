//! The grades of the two rail paths to one peer.

use std::collections::VecDeque;
use std::time::Duration;

use twinrail_proto::domain::{Grade, PacketCounts, PathGrades, PathQuality, PathReading, Rail};
use twinrail_proto::rail::INTERNAL_PORT;
use twinrail_proto::rail::command::COMMAND_PORT;

use super::loss::LossWindow;
use super::port::PortJudge;
use super::probation::Probation;
use crate::Moment;

/// The interval between samples, which is also the timeout of a test connection. TCP retransmits only later.
pub const TICK: Duration = Duration::from_millis(250);
/// The routine test connections. A blocked port must be noticed well before a lease or a permit expires.
pub const PROBES_PER_LEASE: u32 = 3;
/// A path's delay is the shortest of this number of round trips, so that a busy CPU does not count.
const ROUND_TRIPS: usize = 8;
/// A path is slow if its delay exceeds twice the other path's median round trip by this much. The median rises on a
/// machine that is short of CPU time, where a single short round trip is not representative.
const MAX_EXTRA_DELAY: Duration = Duration::from_millis(5);
/// The tunnel needs a moment after a path comes up.
const TUNNEL_BLOCKED_AFTER: Duration = Duration::from_secs(5);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TcpPort {
    Control,
    Disks,
}

impl TcpPort {
    pub fn number(self) -> u16 {
        match self {
            Self::Control => INTERNAL_PORT,
            Self::Disks => COMMAND_PORT,
        }
    }
}

/// One tick's measurements of one path.
#[derive(Clone, Copy, Debug, Default)]
pub struct Sample {
    pub reading: PathReading,
    /// The results of the test connections from the previous tick, by [`TcpPort`].
    pub connections: [PacketCounts; 2],
}

#[derive(Debug, Default)]
pub struct RailPaths([Path; 2]);

#[derive(Debug, Default)]
struct Path {
    last: PathReading,
    incoming: LossWindow,
    outgoing: LossWindow,
    round_trips: VecDeque<Duration>,
    link: Probation,
    ports: [PortJudge; 2],
    /// Since when only the other path has a tunnel.
    no_tunnel_since: Option<Moment>,
}

impl RailPaths {
    /// Returns the quality of each path. A path to a peer that does not measure has none.
    pub fn tick(&mut self, samples: [Sample; 2], now: Moment) -> [Option<PathQuality>; 2] {
        let was_reachable = self.0.iter().any(|path| path.last.up);
        for (path, sample) in self.0.iter_mut().zip(samples) {
            path.observe(sample, was_reachable, now);
        }
        let [a, b] = &mut self.0;
        a.compare_with(b, now);
        b.compare_with(a, now);
        let needs_patience =
            self.0.iter().any(Path::loses_steadily) && self.0.iter().all(|path| path.loses_steadily() || !path.last.up);
        self.0.each_ref().map(|path| path.last.process.map(|_| path.quality(needs_patience, now)))
    }

    /// The number of test connections to open now. Older directors get none, because they would count them as errors.
    pub fn probes_due(&self, rail: Rail, port: TcpPort, is_routine_due: bool, now: Moment) -> usize {
        let Path { last, ports, .. } = &self.0[rail.index()];
        if last.up && last.process.is_some() { ports[port as usize].probes_due(is_routine_due, now) } else { 0 }
    }
}

impl Path {
    fn observe(&mut self, Sample { reading, connections }: Sample, was_reachable: bool, now: Moment) {
        let before = std::mem::replace(&mut self.last, reading);
        if before.process != reading.process {
            // The former process closed its ports, and its totals have ended. The cable is still the same.
            self.ports = Default::default();
            return;
        }
        // The absence of the whole machine says nothing about one cable.
        if !was_reachable {
            return;
        }
        let incoming = self.incoming.add(reading.incoming.since(before.incoming));
        let outgoing = self.outgoing.add(reading.outgoing.since(before.outgoing));
        self.link.observe(incoming.max(outgoing), now);
        if !reading.up {
            self.round_trips.clear();
            return;
        }
        if let Some(round_trip) = reading.round_trip.filter(|_| reading.incoming != before.incoming) {
            self.round_trips.push_front(round_trip);
            self.round_trips.truncate(ROUND_TRIPS);
        }
        for (port, probes) in self.ports.iter_mut().zip(connections) {
            port.observe(probes, now);
        }
    }

    fn compare_with(&mut self, other: &Self, now: Moment) {
        let delays = self.round_trip().zip(other.median_round_trip()).filter(|_| self.round_trips.len() == ROUND_TRIPS);
        if delays.is_some_and(|(own, other)| own > 2 * other + MAX_EXTRA_DELAY) {
            self.link.observe(Grade::Marginal, now);
        }
        let lacks_tunnel = self.last.up && !self.last.has_tunnel && other.last.up && other.last.has_tunnel;
        self.no_tunnel_since = lacks_tunnel.then(|| self.no_tunnel_since.unwrap_or(now));
    }

    fn round_trip(&self) -> Option<Duration> {
        self.round_trips.iter().min().copied()
    }

    fn median_round_trip(&self) -> Option<Duration> {
        let mut sorted: Vec<Duration> = self.round_trips.iter().copied().collect();
        sorted.sort_unstable();
        sorted.get(sorted.len() / 2).copied()
    }

    fn loses_steadily(&self) -> bool {
        self.incoming.is_steady() || self.outgoing.is_steady()
    }

    fn quality(&self, needs_patience: bool, now: Moment) -> PathQuality {
        let [control_port, disk_port] = self.ports.each_ref().map(|port| port.grade(now));
        let is_blocked = self.no_tunnel_since.is_some_and(|since| now >= since + TUNNEL_BLOCKED_AFTER);
        let tunnel_port = if is_blocked { Grade::Blocked } else { Grade::Good };
        PathQuality {
            grades: PathGrades { link: self.link.grade(now), control_port, disk_port, tunnel_port },
            receive_loss_permille: self.incoming.permille(),
            send_loss_permille: self.outgoing.permille(),
            round_trip: self.round_trip(),
            needs_patience,
        }
    }
}
