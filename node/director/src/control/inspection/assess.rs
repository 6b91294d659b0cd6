//! From the impact of a change to its disruptions: servers and directors are asked what is really there.

use std::collections::{BTreeMap, BTreeSet};

use futures::future::join_all;
use tokio::time::Instant;
use twinrail_common::status::reason::problem;
use twinrail_control::moves::silence::is_off;
use twinrail_proto::domain::{AdapterId, AdapterKind, Name, ResourceKey, ResourceKind};
use twinrail_proto::grpc::convert::{adapter_name, resource_name};
use twinrail_proto::grpc::internal::v1::inspect_server_response::Contact;
use twinrail_proto::grpc::internal::v1::{Finding, Inspection};
use twinrail_proto::grpc::v1::{Disruption, Reason};

use super::dependencies;
use super::impact::{Impact, Move, OnServer, Stop, deployed};
use super::inspect::{inspect_port, inspect_until, signs_in};
use super::ports::describe_fault;
use super::target::assess_target;
use crate::cluster::calls::cluster::Cluster;
use crate::reports::applications::not_apart;
use crate::serving::homes::vhba_session;

#[derive(Clone, Copy, Debug)]
pub struct Mode {
    /// The change is about to be made, so servers flush the disks that they will lose.
    pub flush: bool,
    pub force: bool,
    /// A server that has not answered by then counts as not answering.
    pub deadline: Instant,
}

pub(super) async fn assess(cluster: &Cluster, impact: &Impact, mode: Mode) -> Vec<Disruption> {
    let servers = impact.servers.iter().filter(|(_, it)| !it.is_empty());
    let servers = join_all(servers.map(|(server, it)| assess_server(cluster, server, it, mode))).await;
    let lans = join_all(impact.ports.iter().map(|(lan, ports)| assess_lan(cluster, lan, ports))).await;
    let directors = impact.readdressed.iter().filter_map(|it| assess_addresses(cluster, it));
    let mut all: Vec<Disruption> = servers.into_iter().chain(lans).flatten().chain(directors).collect();
    if let Some(planned) = &impact.prepares {
        all.extend(assess_target(cluster, &planned.profile, &planned.to, mode.deadline).await);
    }
    if let Some((target, inspection)) = &impact.cancels {
        all.extend(assess_cancellation(cluster, target, inspection.clone(), mode.deadline).await);
    }
    let moves = impact.servers.values().flat_map(|server| &server.moves).chain(&impact.prepares);
    all.extend(moves.flat_map(|planned| warnings_of(cluster, planned)));
    all.extend(impact.interrupted.iter().flat_map(|profile| dependencies::of_stop(cluster.core(), profile)));
    // Even a forced change waits for a flush that is making progress.
    all.iter_mut().for_each(|it| it.blocking &= !mode.force || it.reason() == Reason::DiskFlushing);
    all.extend(impact.need_own_networks.iter().filter_map(|server| assess_agent(cluster, server)));
    all
}

fn assess_agent(cluster: &Cluster, server: &Name) -> Option<Disruption> {
    cluster.core().reports.agents.offer(server)?.lacks_own_networks.then(|| Disruption {
        resource: resource_name(ResourceKind::Server, server),
        reason: Reason::ApplicationUnusable.into(),
        text: format!("server {server} needs a newer agent for a profile with its own network"),
        blocking: true,
    })
}

/// Nothing runs on a server that is off, so nothing is disrupted there. One that is only silent keeps its disks and
/// services.
async fn assess_server(cluster: &Cluster, server: &Name, impact: &OnServer, mode: Mode) -> Vec<Disruption> {
    let Mode { flush, force, deadline } = mode;
    let before_stop = impact.stops_first.is_some();
    let inspection = Inspection {
        disks: impact.disks.clone(),
        taps: impact.taps.clone(),
        flush: flush && !before_stop,
        force,
        before_stop,
        ..Inspection::default()
    };
    let mut answer = inspect_until(cluster, server, inspection, deadline).await;
    if impact.stops_first == Some(Stop::Service) {
        answer
            .findings
            .retain(|it| !matches!(it.reason(), Reason::DiskMounted | Reason::DiskInUse | Reason::VmRunning));
    }
    let vhbas = || impact.disks.iter().map(|it| AdapterId(it.adapter));
    let may_lose_data = before_stop || !impact.disks.is_empty();
    let is_off = is_off(&cluster.core().state.read(), server, signs_in(&answer));
    let may_be_cut_off = format!(
        "the server is silent, but may be running; if it is powered off, run `twinrail server confirm-off {server}`"
    );
    let (unknown, blocking) = match answer.contact() {
        Contact::Inspected => (None, false),
        Contact::NoAnswer => (Some("the agent does not answer"), true),
        Contact::Recent => (Some("the agent is not attached, but the server may be running"), true),
        Contact::Silent if has_connected_disks(cluster, vhbas()).await => {
            (Some("the agent is not running, but the disks are still connected"), true)
        }
        Contact::Silent if may_lose_data && !is_off => (Some(may_be_cut_off.as_str()), true),
        Contact::Silent => return Vec::new(),
    };
    let mut all = Vec::new();
    for (profile, text) in &impact.applications {
        let cause = unknown.filter(|_| blocking && before_stop);
        let text = cause.map_or(text.clone(), |it| format!("cannot stop its application: {it}"));
        let (resource, text) =
            (resource_name(ResourceKind::Profile, profile), format!("{profile} on server {server}: {text}"));
        let reason = if cause.is_some() { Reason::AgentNotAttached } else { Reason::ApplicationStopped };
        all.push(Disruption { resource, reason: reason.into(), text, blocking: cause.is_some() });
    }
    for (adapter, reason, text) in &impact.stops {
        all.push(on_adapter(cluster, *adapter, server, *reason, text, false));
    }
    all.extend(of_findings(cluster, server, answer.findings));
    for adapter in vhbas().filter(|_| force) {
        let luns = cluster.core().reports.agents.vhba(server, adapter).unwrap_or_default().luns;
        for lun in luns.iter().filter(|lun| matches!(lun.reason(), Reason::LunMissing | Reason::VolumeChanged)) {
            let text = format!(
                "LUN {} lacks its volume, so the writes that wait for it are lost, including closed files",
                lun.lun
            );
            all.push(on_adapter(cluster, adapter, server, lun.reason(), &text, false));
        }
    }
    if let Some(cause) = unknown {
        let text = format!("cannot check whether its disks are in use, or flush them: {cause}");
        all.extend(vhbas().map(|it| on_adapter(cluster, it, server, Reason::DiskUseUnknown, &text, blocking)));
    }
    for profile in impact.new_services.iter().filter(|_| unknown.is_none()) {
        all.extend(assess_target(cluster, profile, server, deadline).await);
    }
    if let Some(moves) = &impact.moves {
        all.extend(assess_target(cluster, &moves.profile, &moves.to, deadline).await);
        all.extend(dependencies::of_move(cluster.core(), &moves.profile.name).filter(|_| before_stop));
    }
    all
}

/// An operator may bring two profiles of a group together, or move to other software, and is only warned.
fn warnings_of(cluster: &Cluster, Move { profile: moving, to }: &Move) -> Vec<Disruption> {
    let offer = cluster.core().reports.agents.offer(to).unwrap_or_default();
    let state = cluster.core().state.read();
    let profile = &moving.name;
    let differs = |file| {
        problem(
            Reason::FilesDiffer,
            format!("server {to} differs from the present server of profile {profile} in {file}"),
        )
    };
    let warnings = not_apart(&state, moving, to).into_iter().chain(offer.differing_file(moving).map(differs));
    let resource = || resource_name(ResourceKind::Profile, profile);
    warnings
        .map(|warning| Disruption { resource: resource(), reason: warning.reason, text: warning.text, blocking: false })
        .collect()
}

/// A migration that completes after its move was cancelled would leave the guest without devices.
async fn assess_cancellation(
    cluster: &Cluster,
    target: &Name,
    inspection: Inspection,
    deadline: Instant,
) -> Vec<Disruption> {
    let mut answer = inspect_until(cluster, target, inspection, deadline).await;
    // A vHBA that the target has not created cannot be in use.
    answer.findings.retain(|it| it.reason() != Reason::DiskUseUnknown);
    if matches!(answer.contact(), Contact::Recent | Contact::NoAnswer) {
        let text = "cannot check whether the guest is migrating there: the agent does not answer".to_owned();
        answer.findings.push(Finding { adapter: 0, reason: Reason::AgentNotAttached.into(), text });
    }
    of_findings(cluster, target, answer.findings)
}

/// The device daemon keeps disks connected while no agent runs.
async fn has_connected_disks(cluster: &Cluster, vhbas: impl Iterator<Item = AdapterId>) -> bool {
    let home = |id| Some((id, cluster.core().state.read().adapter(id)?.1.home.director.clone()?));
    let homes: Vec<(AdapterId, Name)> = vhbas.filter_map(home).collect();
    let sessions = join_all(homes.iter().map(|(id, home)| vhba_session(cluster, *id, home))).await;
    sessions.into_iter().flatten().any(|it| it.server_connected)
}

/// `ports`: the new port of each director whose port changes.
async fn assess_lan(cluster: &Cluster, lan: &Name, ports: &BTreeMap<Name, String>) -> Vec<Disruption> {
    let states = join_all(ports.iter().map(|(director, port)| inspect_port(cluster, director, port))).await;
    let (mut all, mut unusable) = (Vec::new(), BTreeSet::new());
    for ((director, port), state) in ports.iter().zip(states) {
        let Some(problem) = state.and_then(describe_fault) else { continue };
        let text = format!("director {director} loses LAN {lan}: its port {port} {problem}");
        let resource = resource_name(ResourceKind::Director, director);
        all.push(Disruption { resource, reason: Reason::LanPortUnusable.into(), text, blocking: false });
        unusable.insert(director);
    }
    let (directors, vnics) = users_of(cluster, lan);
    let key = ResourceKey { kind: ResourceKind::Lan, name: lan.clone() };
    let works_now = |director: &Name| !cluster.core().reports.is_no_home(director, &key);
    let will_work = |it: &Name| !unusable.contains(it) && (ports.contains_key(it) || works_now(it));
    let is_served =
        directors.iter().any(|it| will_work(it) && (it == cluster.own() || cluster.core().control.is_alive(it)));
    for (adapter, server, home) in vnics {
        let Some(port) = ports.get(&home).filter(|_| works_now(&home)) else { continue };
        if !is_served {
            let text = "no director has a working port, and the traffic stops";
            all.push(on_adapter(cluster, adapter, &server, Reason::NoHome, text, false));
        } else if !unusable.contains(&home) {
            let text = format!("director {home} switches to port {port}; traffic stops if that is another network");
            all.push(on_adapter(cluster, adapter, &server, Reason::LanPortChanged, &text, false));
        }
    }
    all
}

/// The directors with a port on the LAN, and its deployed vNICs with their servers and homes.
fn users_of(cluster: &Cluster, lan: &Name) -> (Vec<Name>, Vec<(AdapterId, Name, Name)>) {
    let state = cluster.core().state.read();
    let directors = state.lans().get(lan).into_iter().flat_map(|it| it.value.uplinks.keys().cloned());
    let vnics = deployed(&state).flat_map(|profile| {
        let vnics = profile.adapters().filter(|it| it.kind == AdapterKind::Vnic && it.network == lan);
        vnics.filter_map(|it| Some((it.id, profile.binding.as_ref()?.server.clone(), it.home.director.clone()?)))
    });
    (directors.collect(), vnics.collect())
}

fn assess_addresses(cluster: &Cluster, director: &Name) -> Option<Disruption> {
    (director == cluster.own() || cluster.core().control.is_alive(director)).then(|| Disruption {
        resource: resource_name(ResourceKind::Director, director),
        reason: Reason::AddressChanged.into(),
        text: format!("director {director} is running at its current addresses, and will no longer be reached there"),
        blocking: false,
    })
}

fn of_findings(cluster: &Cluster, server: &Name, findings: Vec<Finding>) -> Vec<Disruption> {
    findings.iter().map(|it| on_adapter(cluster, AdapterId(it.adapter), server, it.reason(), &it.text, true)).collect()
}

fn on_adapter(
    cluster: &Cluster,
    id: AdapterId,
    server: &Name,
    reason: Reason,
    text: &str,
    blocking: bool,
) -> Disruption {
    let state = cluster.core().state.read();
    let (resource, short) = state.adapter(id).map_or_else(
        || (resource_name(ResourceKind::Server, server), String::new()),
        |(profile, it)| (adapter_name(&profile.name, it.kind, it.name), format!("{}/{} on ", profile.name, it.name)),
    );
    // Mount points and process names come from the server's users, and end up on an operator's terminal.
    let text = text.replace(char::is_control, "?");
    Disruption { resource, reason: reason.into(), text: format!("{short}server {server}: {text}"), blocking }
}
