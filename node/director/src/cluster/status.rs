//! A director's present view of its cluster. It is not replicated, and is computed for each call.

use std::time::Duration;

use twinrail_common::clock;
use twinrail_datapath::{Machine, PathState};
use twinrail_failover::Moment;
use twinrail_proto::domain::{
    Name, PathGrades, PathQuality, Rail, ResourceKey, ResourceKind, Revision, Timing, UplinkState,
};
use twinrail_proto::grpc::convert::read_path_grades;
use twinrail_proto::grpc::v1::{Carrier, Problem, Reason, Security};
use twinrail_raft_store::state::State;

use super::core::Core;
use crate::raft::peers::{Vote, has_lost_its_store, losses_tolerated};
use crate::reports::networks::needed_mtus;

/// The cluster as the answering director sees it.
#[derive(Clone, Debug)]
pub struct ClusterStatus {
    /// The director that says this.
    pub answered_by: Name,
    /// Before it belongs to a cluster.
    pub waits_for: Problem,
    pub leader: Option<Name>,
    pub term: u64,
    pub applied: Revision,
    pub timing: Timing,
    pub directors: Vec<DirectorStatus>,
    pub paths: Vec<PathStatus>,
}

/// How many adapters are bound to servers, and who could carry them.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct AdapterCounts {
    pub bound: u32,
    /// Adapters that no director serves.
    pub without_home: u32,
    /// Adapters that cannot fail over, although several directors have a port for them.
    pub without_successor: u32,
}

#[derive(Clone, Debug)]
pub struct DirectorStatus {
    pub name: Name,
    /// At least one path to it is up; the answering director always lives.
    pub alive: bool,
    /// Only of the answering director: how long its lease still runs.
    pub lease_left: Option<Duration>,
    /// How many adapters have it as their home.
    pub adapters: usize,
    /// It has a vote in the Raft group now; what that is worth says `vote`.
    pub voter: bool,
    pub vote: Vote,
    /// How full the disk with its store is, in per cent; 0: not known.
    pub disk_used: u32,
    /// The leader hears it, and knows that it has no lease.
    pub stands_still: bool,
    /// Those on LANs, then those on SANs of arrays, in the order of their names.
    pub uplinks: Vec<UplinkStatus>,
    /// None: it has not said it.
    pub carrier: Option<Carrier>,
    pub security: Security,
    pub network_problems: Vec<Problem>,
}

/// A director's port on a LAN, or the portal by which it reaches a SAN.
#[derive(Clone, Debug)]
pub struct UplinkStatus {
    pub network: ResourceKey,
    pub port: String,
    /// None: the director does not live.
    pub state: Option<UplinkState>,
    pub filters_macs: bool,
}

/// One path from the answering director to another machine.
#[derive(Clone, Debug)]
pub struct PathStatus {
    /// `directors/d2` or `servers/s1`.
    pub peer: String,
    pub rail: Rail,
    pub up: bool,
    /// How long it has been so; zero for one that was never up.
    pub since: Duration,
    pub round_trip: Option<Duration>,
    /// The largest MTU that passes, if the path drops full-size packets.
    pub reduced_mtu: Option<u32>,
    pub quality: Option<PathQuality>,
}

impl ClusterStatus {
    /// How many more voters may be lost while a majority of them is left. Without a leader it is not known whether there is one.
    pub fn losses_tolerated(&self) -> usize {
        if self.leader.is_none() {
            return 0;
        }
        losses_tolerated(self.directors.iter().filter(|it| it.voter).map(|it| &it.vote))
    }
}

impl Core {
    pub fn status(&self) -> ClusterStatus {
        // Not borrowed while others are asked, who look at it too.
        let applied = *self.state.applied().borrow();
        ClusterStatus {
            answered_by: self.own.clone(),
            leader: self.consensus.leader().filter(|it| self.consensus.may_lead(it)),
            term: self.consensus.term(),
            applied,
            timing: self.control.timing(),
            directors: self.director_statuses(),
            waits_for: if self.consensus.founded() { Problem::default() } else { self.waits_for.lock().clone() },
            paths: self.path_statuses(),
        }
    }

    fn director_statuses(&self) -> Vec<DirectorStatus> {
        let (voters, leader) = (self.consensus.voter_ids(), self.consensus.leader());
        let state = self.state.read();
        let homes = |name: &Name| {
            let adapters = state.profiles().values().flat_map(|it| it.value.adapters());
            adapters.filter(|it| it.home.director.as_ref() == Some(name)).count()
        };
        let (troubles, needed_mtus) = (self.control.troubles(), needed_mtus(&state));
        let alive = |name: &Name| *name == self.own || self.control.is_alive(name);
        let tells = |name: &Name| alive(name) && !self.consensus.refuses(name);
        let uplinks = |director: &Name| {
            let trouble = |it: &ResourceKey| troubles.get(director).and_then(|known| known.get(it)).map(|it| it.state);
            let status = |(network, port): (ResourceKey, String)| {
                let state = tells(director).then(|| trouble(&network).unwrap_or(UplinkState::Up));
                let problems = self.reports.port_problems(director, &network.to_string(), 0);
                let filters_macs = problems.iter().any(|it| it.reason() == Reason::LanPortFiltersMacs);
                UplinkStatus { network, port, state, filters_macs }
            };
            ports_of(&state, director).map(status).collect()
        };
        let directors = state.directors().values().map(|it| &it.value);
        directors
            .map(|it| DirectorStatus {
                name: it.name.clone(),
                alive: alive(&it.name),
                lease_left: if it.name == self.own { self.control.lease_left() } else { None },
                adapters: homes(&it.name),
                voter: voters.contains(&it.id.0),
                disk_used: self.reports.directors.of(it.id.0).disk_used,
                stands_still: self.control.is_stalled(&it.name),
                vote: match self.consensus.vote_of(&it.name, it.id.0) {
                    _ if it.name == self.own
                        && it.store_id.as_ref().is_some_and(|claimed| *claimed != self.consensus.store_id) =>
                    {
                        Vote::Refused(has_lost_its_store(&it.name))
                    }
                    Vote::Counts if !voters.contains(&it.id.0) => Vote::CatchingUp,
                    // A leader learns only now and then that it has a majority.
                    Vote::Counts
                        if leader.as_ref() != Some(&it.name) && self.consensus.peers.follows_nobody(it.id.0) =>
                    {
                        Vote::CatchingUp
                    }
                    vote => vote,
                },
                uplinks: uplinks(&it.name),
                carrier: self.reports.directors.of(it.id.0).datapath.clone().filter(|_| alive(&it.name)),
                security: self.reports.directors.of(it.id.0).security,
                network_problems: self.reports.network_problems(&it.name, &needed_mtus),
            })
            .collect()
    }

    fn path_statuses(&self) -> Vec<PathStatus> {
        let now = clock::now();
        let path_table = self.links.paths().borrow().clone();
        let paths = path_table.iter().map(|it| PathStatus {
            peer: peer_name(&it.peer),
            rail: it.rail,
            up: it.up,
            since: if it.since_ns == 0 { Duration::ZERO } else { now.since(Moment::from_nanos(it.since_ns)) },
            round_trip: it.round_trip_ns.map(Duration::from_nanos),
            reduced_mtu: it.low_mtu.map(|it| it.passes),
            quality: quality_of(self, it),
        });
        paths.collect()
    }
}

/// Adds the grades of the ports that a server has tested.
pub(crate) fn quality_of(core: &Core, path: &PathState) -> Option<PathQuality> {
    let mut quality = path.quality.filter(|_| path.up)?;
    if let Machine::Server(server) = &path.peer
        && let Some(reported) = core.reports.agents.path_quality(server, &core.own, path.rail)
    {
        quality.grades = PathGrades { link: quality.grades.link, ..read_path_grades(&reported) };
    }
    Some(quality)
}

/// The resource name of a machine.
pub fn peer_name(machine: &Machine) -> String {
    match machine {
        Machine::Director(name) => format!("directors/{name}"),
        Machine::Server(name) => format!("servers/{name}"),
    }
}

/// By which a director reaches LANs, and SANs of arrays.
fn ports_of<'a>(state: &'a State, director: &'a Name) -> impl Iterator<Item = (ResourceKey, String)> + 'a {
    let key = |kind, name: &Name| ResourceKey { kind, name: name.clone() };
    let lans = state.lans().values().map(|it| &it.value);
    let lans = lans.filter_map(move |it| Some((key(ResourceKind::Lan, &it.name), it.uplinks.get(director)?.clone())));
    let sans = state.sans().values().map(|it| &it.value);
    lans.chain(sans.filter_map(move |it| Some((key(ResourceKind::San, &it.name), it.array_port(director)?))))
}
