//! The cluster's status, from this director's view and the replicated state.

use twinrail_proto::domain::{ResourceKind, Revision, UplinkState};
use twinrail_proto::grpc::convert::{
    duration, reference, resource_name, write_admin_state, write_director_role, write_grace, write_path_quality,
    write_rail, write_timing,
};
use twinrail_proto::grpc::v1;
use twinrail_raft_store::state::{State, Vocabulary};

use super::bandwidth::guarantee_problems;
use super::ca_rotation::write_ca_rotation;
use crate::cluster::status::AdapterCounts;
use crate::cluster::status::ClusterStatus;
use crate::cluster::status::DirectorStatus;
use crate::cluster::status::PathStatus;
use crate::cluster::status::UplinkStatus;
use crate::raft::peers::Vote;

pub fn write_cluster(
    status: &ClusterStatus,
    adapters: AdapterCounts,
    state: &State,
    with_state_hash: bool,
) -> v1::Cluster {
    let ClusterStatus { answered_by, waits_for, leader, term, applied, timing, directors, paths } = status;
    let own = resource_name(ResourceKind::Director, answered_by);
    let Revision(state_revision) = state.revision();
    v1::Cluster {
        name: state.cluster().map(ToString::to_string).unwrap_or_default(),
        leader: reference(ResourceKind::Director, leader.as_ref()),
        term: *term,
        revision: applied.0,
        state_hash: if with_state_hash { format!("{:016x}", state.hash()) } else { String::new() },
        state_revision: if with_state_hash { state_revision } else { 0 },
        directors: directors
            .iter()
            .map(|director| {
                let is_leader = leader.as_ref() == Some(&director.name);
                write_director(director, is_leader, state, paths, &own)
            })
            .collect(),
        bound_adapters: adapters.bound,
        adapters_without_home: adapters.without_home,
        adapters_without_successor: adapters.without_successor,
        answered_by: own,
        waits_for: waits_for.text.clone(),
        waits_for_reason: waits_for.reason,
        timing: Some(write_timing(&state.timing().unwrap_or(*timing))),
        losses_tolerated: u32::try_from(status.losses_tolerated()).unwrap_or(u32::MAX),
        server_counts: Vec::new(),
        server_qos_problems: Vec::new(),
        unhealthy_servers: Vec::new(),
        server_lost_after: Some(duration(state.server_lost_after())),
        spare_coverage: None,
        quorum_grace: Some(write_grace(state.quorum_grace())),
        grace_status: None,
        ca_rotation: write_ca_rotation(state),
        stopped: state.cluster_stop().is_some(),
        problem_list: None,
        upgrade_unfinalized: state.cluster().is_some() && state.level() < Vocabulary::NEWEST,
        adapters_without_guarantee: state.suspended_guarantees().len() as u32,
        guarantee_problems: guarantee_problems(state),
    }
}

fn write_director(
    director: &DirectorStatus,
    leader: bool,
    state: &State,
    paths: &[PathStatus],
    own: &str,
) -> v1::DirectorStatus {
    let DirectorStatus {
        name,
        alive,
        lease_left,
        adapters,
        voter,
        vote,
        disk_used,
        stands_still,
        uplinks,
        carrier,
        security,
        network_problems,
    } = director;
    let resource = resource_name(ResourceKind::Director, name);
    let known = state.directors().get(name).map(|found| &found.value);
    let uplinks_of = |kind| uplinks.iter().filter(|it| it.network.kind == kind).map(write_uplink).collect();
    v1::DirectorStatus {
        role: known.map_or(0, |it| write_director_role(it.role).into()),
        admin_state: known.map_or(0, |it| write_admin_state(it.admin_state).into()),
        alive: *alive,
        voter: *voter && (*vote == Vote::Counts || !alive),
        disk_used_percent: *disk_used,
        stands_still: *stands_still,
        carrier: carrier.clone(),
        security: (*security).into(),
        network_problems: network_problems.clone(),
        vote: write_vote(vote).into(),
        vote_problem: if let Vote::Refused(problem) = vote { problem.clone() } else { String::new() },
        leader,
        lease_remaining: lease_left.map(duration),
        adapters: u32::try_from(*adapters).unwrap_or(u32::MAX),
        paths: paths.iter().filter(|path| path.peer == resource).map(|path| write_path(own, path)).collect(),
        uplinks: uplinks_of(ResourceKind::Lan),
        san_uplinks: uplinks_of(ResourceKind::San),
        director: resource,
    }
}

fn write_vote(vote: &Vote) -> v1::Vote {
    match vote {
        Vote::Counts => v1::Vote::Counts,
        Vote::CatchingUp => v1::Vote::CatchingUp,
        Vote::Refused(_) => v1::Vote::Refused,
        Vote::Unreached => v1::Vote::Unreached,
    }
}

fn write_uplink(uplink: &UplinkStatus) -> v1::Uplink {
    let UplinkStatus { network, port, state, filters_macs } = uplink;
    let state = match state {
        None => v1::UplinkState::Unspecified,
        Some(UplinkState::Up | UplinkState::Settling) if *filters_macs => v1::UplinkState::FiltersMacs,
        Some(UplinkState::Up) => v1::UplinkState::Up,
        Some(UplinkState::Settling) => v1::UplinkState::Settling,
        Some(UplinkState::NoCarrier) => v1::UplinkState::NoCarrier,
        Some(UplinkState::Down) => v1::UplinkState::Down,
        Some(UplinkState::Missing) => v1::UplinkState::Missing,
    };
    let name_if = |kind| if network.kind == kind { network.to_string() } else { String::new() };
    let (lan, san) = (name_if(ResourceKind::Lan), name_if(ResourceKind::San));
    v1::Uplink { lan, port: port.clone(), state: state.into(), san }
}

pub fn write_path(own: &str, path: &PathStatus) -> v1::Path {
    let PathStatus { peer, rail, up, since, round_trip, reduced_mtu, quality } = path;
    v1::Path {
        director: own.to_owned(),
        peer: peer.clone(),
        rail: write_rail(*rail).into(),
        up: *up,
        unchanged_for: Some(duration(*since)),
        round_trip: round_trip.map(duration),
        reduced_mtu: reduced_mtu.unwrap_or(0),
        quality: quality.map(write_path_quality),
    }
}
