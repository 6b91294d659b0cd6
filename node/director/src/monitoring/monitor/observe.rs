//! Combines the directors' answers with this director's own view of the cluster.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use twinrail_common::clock;
use twinrail_failover::spares::is_protected;
use twinrail_proto::domain::{
    BindingPhase, Name, PathGrades, Profile, Rail, ResourceKey, ResourceKind, Severity, UplinkState, Vnic,
};
use twinrail_proto::grpc::convert::{resource_name, write_move_problem};
use twinrail_proto::grpc::v1::{Reason, Security};
use twinrail_raft_store::state::State;
use twinrail_status::observed::{Cause, DirectorView, LanFault, Observed, Path};
use twinrail_status::profiles::network_of;

use super::reports::Answer;
use crate::cluster::calls::cluster::Cluster;
use crate::cluster::core::Core;
use crate::cluster::status::{ClusterStatus, DirectorStatus, UplinkStatus};
use crate::raft::peers::Vote;
use crate::reports::networks::{VlanFault, deployed_vnics, needed_mtus, vlan_faults};
use crate::serving::servers::spares::coverage;

/// The usage of the store's file system, in percent, from which it is a problem.
const NEARLY_FULL: u32 = 90;
const CA_WARNING_DAYS: u64 = 90;

pub fn observe(cluster: &Cluster, answers: BTreeMap<Name, Answer>) -> Observed {
    let core = cluster.core();
    let status = core.status();
    let mut observed = Observed {
        now: core.consensus.cluster_time(),
        no_quorum: no_quorum(core, &status),
        losses_tolerated: status.losses_tolerated(),
        open_access: status.directors.iter().filter_map(open_access).min(),
        cluster: expiring_ca(core).into_iter().chain(unfinished_ca_rotation(core)).collect(),
        homeless: homeless(cluster),
        impairments: core.control.read(|control| control.impairments().clone()),
        unexplained_losses: core.control.read(|control| control.unexplained_losses().to_vec()),
        lossy_portals: lossy_portals(core, &status),
        slow_disks: core.reports.monitor.slow_disks.lock().clone(),
        ..Observed::default()
    };
    for director in &status.directors {
        observed.directors.insert(director.name.clone(), director_view(core, director, observed.no_quorum.is_none()));
    }
    for (name, Answer { servers, sessions, restricted, claims, graces, problems, grades, .. }) in answers {
        observed.graded_paths.extend(graded_paths(ResourceKind::Director, &name, &grades));
        for (profile, left) in graces {
            observed.graces.entry(profile).or_default().insert(name.clone(), left);
        }
        observed.servers.extend(servers);
        observed.sessions.extend(sessions);
        observed.restricted.extend(restricted);
        observed.claims.extend(claims);
        observed.directors.entry(name).and_modify(|director| director.problems.extend(problems));
    }
    for (server, report) in &observed.servers {
        observed.graded_paths.extend(graded_paths(ResourceKind::Server, server, &report.grades));
    }
    observed.paths = paths(&status, &observed);
    let state = core.state.read();
    let unattached =
        state.servers().keys().filter(|name| !observed.servers.contains_key(*name) && core.reports.hears(name));
    observed.unattached = unattached.cloned().collect();
    observed.lan_faults = lan_faults(core, &state, &status);
    observed.awaited_graces = awaited_graces(core, &state);
    observed.uncovered = uncovered(cluster, &state);
    observed
}

fn no_quorum(core: &Core, status: &ClusterStatus) -> Option<Cause> {
    let own = &core.own;
    if !core.consensus.founded() {
        let reason = Some(status.waits_for.reason()).filter(|reason| *reason != Reason::Unspecified);
        let text = format!("director {own} belongs to no cluster: {}", status.waits_for.text);
        return Some(Cause::new(reason.unwrap_or(Reason::NotBootstrapped), text));
    }
    let has_quorum = status.leader.is_some() && core.control.lease_left().is_some();
    (!has_quorum).then(|| Cause::new(Reason::NoQuorum, format!("director {own} has no quorum")))
}

fn awaited_graces(core: &Core, state: &State) -> BTreeMap<Name, BTreeMap<Name, Duration>> {
    let is_releasing = |profile: &Profile| profile.binding.as_ref().is_some_and(|it| it.phase != BindingPhase::Active);
    let releasing = state.profiles().iter().filter(|(_, profile)| is_releasing(&profile.value));
    let awaited = |name: &Name| core.control.read(|control| control.awaited_graces(name, clock::now()));
    releasing.map(|(name, _)| (name.clone(), awaited(name))).collect()
}

fn open_access(director: &DirectorStatus) -> Option<Severity> {
    match director.security {
        Security::Open | Security::AcceptsOpen => Some(Severity::Warning),
        Security::OpenOnPurpose => Some(Severity::Info),
        Security::Secure | Security::Unspecified => None,
    }
}

fn unfinished_ca_rotation(core: &Core) -> Option<Cause> {
    const MOST_NAMED: usize = 5;
    let state = core.state.read();
    state.ca_rotation()?;
    let awaited: Vec<String> = state.awaited_by_ca_rotation().iter().map(|(name, _)| name.to_string()).collect();
    let waits = match awaited.len() {
        0 => String::new(),
        1..=MOST_NAMED => format!(", and waits for {}", awaited.join(", ")),
        count => format!(", and waits for {} and {} more", awaited[..MOST_NAMED].join(", "), count - MOST_NAMED),
    };
    Some(Cause::new(Reason::CaRotationUnfinished, format!("the rotation of the CA is not complete{waits}")))
}

fn expiring_ca(core: &Core) -> Option<Cause> {
    let days =
        core.security.keys.as_ref()?.authorities().presenting().not_after.saturating_sub(twinrail_security::now())
            / 86_400;
    (days < CA_WARNING_DAYS)
        .then(|| Cause::new(Reason::CaExpires, format!("the CA's certificate has {days} days left")))
}

fn director_view(core: &Core, director: &DirectorStatus, has_quorum: bool) -> DirectorView {
    let cause = |reason, text: &str| Cause::new(reason, format!("director {} {text}", director.name));
    let failure = match &director.vote {
        Vote::Refused(problem) => Some(cause(Reason::VoteRefused, &format!("is refused: {problem}"))),
        _ if !director.alive => Some(cause(Reason::DirectorUnreachable, "does not answer on either rail")),
        _ if director.stands_still => Some(cause(Reason::NoLease, "is reachable but has no lease")),
        _ => None,
    };
    if failure.is_some() {
        return DirectorView { failure, ..DirectorView::default() };
    }
    let mut problems: Vec<Cause> =
        core.reports.director(&director.name).network.rails.iter().cloned().map(Cause::from).collect();
    if director.vote != Vote::Counts && has_quorum {
        problems.push(cause(Reason::DirectorBehind, "is not up to date with the leader, so its vote does not count"));
    }
    if director.disk_used >= NEARLY_FULL {
        let text = format!("has used {} % of its disk, and stops when it cannot write", director.disk_used);
        problems.push(cause(Reason::StoreDiskFull, &text));
    }
    let uplinks = director.uplinks.iter().map(|uplink| (uplink.network.clone(), uplink_fault(uplink))).collect();
    DirectorView { failure, problems, uplinks }
}

fn uplink_fault(UplinkStatus { network, port, state, filters_macs: _ }: &UplinkStatus) -> Option<String> {
    match (*state)? {
        UplinkState::Up | UplinkState::Settling => None,
        UplinkState::NoCarrier => Some(format!("port {port} has no link")),
        UplinkState::Down if network.kind == ResourceKind::San => Some(format!("{port} does not answer")),
        UplinkState::Down => Some(format!("port {port} is down")),
        UplinkState::Missing => Some(format!("port {port} does not exist")),
    }
}

fn paths(status: &ClusterStatus, observed: &Observed) -> Vec<Path> {
    let key = |kind, name: &Name| ResourceKey { kind, name: name.clone() };
    let path =
        |machine, director, rail, up| Path { machine, director: key(ResourceKind::Director, director), rail, up };
    let mut paths = Vec::new();
    for name in status.directors.iter().filter(|director| director.alive).map(|director| &director.name) {
        let peer = resource_name(ResourceKind::Director, name);
        for own in status.paths.iter().filter(|own| own.peer == peer) {
            paths.push(path(key(ResourceKind::Director, name), &status.answered_by, own.rail, own.up));
        }
        for (server, report) in &observed.servers {
            for (_, rail, up) in report.paths.iter().filter(|(director, _, _)| director == name) {
                paths.push(path(key(ResourceKind::Server, server), name, *rail, *up));
            }
        }
    }
    paths
}

fn graded_paths(kind: ResourceKind, name: &Name, grades: &[(Name, Rail, PathGrades)]) -> Vec<(Path, PathGrades)> {
    let graded = |(director, rail, grades)| {
        let machine = ResourceKey { kind, name: name.clone() };
        let director = ResourceKey { kind: ResourceKind::Director, name: director };
        (Path { machine, director, rail, up: true }, grades)
    };
    grades.iter().cloned().map(graded).collect()
}

fn lossy_portals(core: &Core, status: &ClusterStatus) -> BTreeMap<(String, String), Vec<Name>> {
    let mut found: BTreeMap<_, Vec<Name>> = BTreeMap::new();
    for DirectorStatus { name, .. } in status.directors.iter().filter(|director| director.alive) {
        for (san, probes) in core.reports.director(name).network.sans.clone() {
            for portal in probes.lossy_portals {
                found.entry((san.clone(), portal)).or_default().push(name.clone());
            }
        }
    }
    found
}

fn lan_faults(core: &Core, state: &State, status: &ClusterStatus) -> Vec<LanFault> {
    let mut faults = Vec::new();
    for VlanFault { lan, director, reason, text, next_step, vnics } in vlan_faults(&core.reports, state) {
        faults.push(LanFault { lan, director, cause: Cause::new(reason, text), next_step: Some(next_step), vnics });
    }
    for director in status.directors.iter().filter(|director| director.alive && !director.network_problems.is_empty()) {
        faults.extend(port_faults(core, state, &director.name));
    }
    faults
}

fn port_faults(core: &Core, state: &State, director: &Name) -> Vec<LanFault> {
    let needed = needed_mtus(state);
    let network = core.reports.director(director).network.clone();
    let mut faults = Vec::new();
    for lan in state.lans().keys() {
        let resource = resource_name(ResourceKind::Lan, lan);
        let Some(port) = network.ports.get(&resource) else { continue };
        for problem in core.reports.port_problems(director, &resource, needed.get(&resource).copied().unwrap_or(0)) {
            let is_affected = |vnic: &&Vnic| match problem.reason() {
                _ if vnic.settings.lan != *lan => false,
                Reason::LanMtuTooLow => u32::from(vnic.settings.mtu.get()) > port.mtu,
                other => other == Reason::LanPortFiltersMacs,
            };
            let vnics = deployed_vnics(state).filter(is_affected).map(|vnic| vnic.id).collect();
            let director = Some(director.clone());
            faults.push(LanFault { lan: lan.clone(), director, cause: problem.into(), next_step: None, vnics });
        }
    }
    faults
}

fn homeless(cluster: &Cluster) -> BTreeMap<ResourceKey, String> {
    let networks: BTreeSet<ResourceKey> = {
        let state = cluster.local_state();
        let deployed = state.profiles().values().filter(|profile| profile.value.binding.is_some());
        let adapters = deployed.flat_map(|profile| profile.value.adapters());
        adapters.filter(|adapter| adapter.home.director.is_none()).map(|adapter| network_of(&adapter)).collect()
    };
    networks.into_iter().map(|network| (network.clone(), cluster.why_homeless(&network))).collect()
}

fn uncovered(cluster: &Cluster, state: &State) -> BTreeMap<Name, Cause> {
    if !state.profiles().values().any(|profile| is_protected(&profile.value)) {
        return BTreeMap::new();
    }
    let coverage = coverage(cluster.core(), state);
    let uncovered = coverage.iter().flat_map(|coverage| &coverage.uncovered);
    uncovered.map(|entry| (entry.profile.clone(), write_move_problem(&entry.problem).into())).collect()
}
