//! The problems of the cluster, its directors and its servers.

use twinrail_proto::domain::{AdminState, Binding, DirectorRole, Name, ResourceKey, ResourceKind, SanKind, Severity};
use twinrail_proto::grpc::convert::resource_name;
use twinrail_proto::grpc::v1::Reason;
use twinrail_raft_store::state::{State, Vocabulary};

use super::findings::{CLUSTER, Finding, Findings, severity_of};
use super::observed::{Cause, Observed};

pub fn check_cluster(state: &State, observed: &Observed, findings: &mut Findings) {
    add_all(CLUSTER, &observed.cluster, findings);
    if observed.losses_tolerated == 0 && state.directors().len() > 1 {
        let text = match state.longest_grace().is_none() {
            true => "the loss of one more director would lose the quorum and stop all traffic",
            false => {
                "the loss of one more director would lose the quorum, and stop the profiles without a quorum grace"
            }
        };
        findings.add(Severity::Warning, CLUSTER, Reason::QuorumAtRisk, text);
    }
    if let Some(severity) = observed.open_access {
        findings.add(severity, CLUSTER, Reason::ClusterOpen, "a director accepts unauthenticated clients");
    }
    if state.level() < Vocabulary::NEWEST {
        let text = "the upgrade is not finalised, so new features are off and a rollback is possible";
        findings.add(Severity::Info, CLUSTER, Reason::UpgradeUnfinalized, text);
    }
    for (name, _) in state.pools().iter().filter(|(_, pool)| state.pool_usage(&pool.value, observed.now).free() == 0) {
        let text = format!("pool {name} has no free address");
        findings.add(Severity::Info, &resource_name(ResourceKind::Pool, name), Reason::PoolExhausted, text);
    }
}

pub fn check_directors(state: &State, observed: &Observed, findings: &mut Findings) {
    for (name, director) in &observed.directors {
        let subject = resource_name(ResourceKind::Director, name);
        add_all(&subject, director.failure.as_slice(), findings);
        add_all(&subject, &director.problems, findings);
        for network in director.uplinks.keys() {
            add_uplink(Severity::Warning, name, network, observed, findings);
        }
        add_missing_uplinks(state, name, findings);
        if state.directors().get(name).is_some_and(|director| director.value.admin_state == AdminState::Drained) {
            let adapters = state.profiles().values().flat_map(|profile| profile.value.adapters());
            let text = match adapters.filter(|adapter| adapter.home.director.as_ref() == Some(name)).count() {
                0 => format!("director {name} is drained"),
                left => format!("director {name} is draining, {left} left: do not stop it yet"),
            };
            findings.add(Severity::Info, &subject, Reason::DirectorDrained, text);
        }
    }
}

/// The removal of a director removes its uplinks, and its replacement may have other ports. A director that has only
/// LANs or only SANs may be meant to.
fn add_missing_uplinks(state: &State, name: &Name, findings: &mut Findings) {
    if state.directors().get(name).is_none_or(|director| director.value.role == DirectorRole::Witness) {
        return;
    }
    let lans = state.lans().iter().map(|(_, lan)| &lan.value);
    let sans = state.sans().iter().map(|(_, san)| &san.value);
    let has_lan = lans.clone().any(|lan| lan.uplinks.contains_key(name));
    let has_san = sans.clone().any(|san| san.is_reached_by(name));
    let lans = lans.filter(|lan| !has_lan && !lan.uplinks.is_empty()).map(|lan| ("lan", &lan.name));
    let sans = sans.filter(|san| !has_san && matches!(san.kind, SanKind::Iscsi { .. } | SanKind::Fc { .. }));
    let missing: Vec<_> = lans.chain(sans.map(|san| ("san", &san.name))).collect();
    let Some((noun, first)) = missing.first() else { return };
    let networks: Vec<_> = missing.iter().map(|(noun, network)| format!("{} {network}", noun.to_uppercase())).collect();
    let text =
        format!("director {name} has no uplink to {}, so it cannot replace another director", networks.join(", "));
    let severity = if has_lan || has_san { Severity::Info } else { Severity::Warning };
    findings.add(severity, &resource_name(ResourceKind::Director, name), Reason::NoUplinks, text).next_step = Some(
        format!(
            "Apply the cluster file again, or add each uplink as in `twinrail {noun} update {first} --uplink {name}=PORT`."
        ),
    );
}

/// Adds the fault of this uplink, if it has one. If several directors are running and none reaches the network, the
/// network is the cause.
pub fn add_uplink<'f>(
    severity: Severity,
    director: &Name,
    network: &ResourceKey,
    observed: &Observed,
    findings: &'f mut Findings,
) -> Option<&'f mut Finding> {
    let fault = observed.directors.get(director)?.uplinks.get(network)?.as_ref()?;
    let uplinks: Vec<_> = observed.directors.values().filter_map(|director| director.uplinks.get(network)).collect();
    let noun = network.kind.noun();
    let name = &network.name;
    if uplinks.len() > 1 && uplinks.iter().all(|fault| fault.is_some()) {
        let text = format!("no director can reach {noun} {name}: {fault}");
        return Some(findings.add(severity, &network.to_string(), Reason::UplinkDown, text));
    }
    let text = format!("director {director} cannot reach {noun} {name}: {fault}");
    let subject = resource_name(ResourceKind::Director, director);
    Some(findings.add_part(severity, &subject, &network.to_string(), Reason::UplinkDown, text))
}

pub fn check_servers(state: &State, observed: &Observed, findings: &mut Findings) {
    for (name, server) in state.servers() {
        let subject = resource_name(ResourceKind::Server, name);
        if server.value.maintenance {
            let text = format!("server {name} is in maintenance, so the cluster does not choose it for a profile");
            findings.add(Severity::Info, &subject, Reason::Maintenance, text).next_step =
                Some(format!("To end it, run `twinrail server update {name} --no-maintenance`."));
        }
        if let Some(report) = observed.servers.get(name) {
            add_all(&subject, &report.problems, findings);
            continue;
        }
        let cause = if observed.unattached.contains(name) {
            Cause::new(Reason::AgentNotAttached, format!("the agent of server {name} is not attached to any director"))
        } else {
            Cause::new(Reason::ServerOffline, format!("server {name} does not answer on either rail"))
        };
        if server.value.machine_id.is_some() {
            let finding = findings.add(Severity::Warning, &subject, cause.reason(), &cause.text);
            if cause.reason() == Reason::ServerOffline && state.profiles_on(name).next().is_none() {
                finding.next_step = Some(advice_for_empty_server(state, name));
            }
        }
        for profile in state.profiles_on(name) {
            let finding = findings.add(Severity::Critical, &subject, cause.reason(), &cause.text).affects(profile);
            if profile.boots() {
                finding.next_step = Some(format!(
                    "A diskless server is silent while it starts a kernel. If this lasts, check the console, the power \
                     and the rails of {name}."
                ));
            }
        }
    }
}

fn advice_for_empty_server(state: &State, name: &Name) -> String {
    let bindings = state.profiles().values().filter_map(|profile| profile.value.binding.as_ref());
    let check = format!("Check the power, the rails and the agent of {name}.");
    match bindings.flat_map(Binding::origins).any(|origin| origin == name) {
        true => format!("{check} When it is back, `twinrail server refill {name}` returns its profiles."),
        false => check,
    }
}

/// A silent machine that is a server and a director has one problem.
pub fn merge_roles(state: &State, findings: &mut Findings) {
    for (name, director) in state.directors() {
        let Some(server) = &director.value.server else { continue };
        let text = format!("the machine of server {server} and director {name} does not answer on either rail");
        let (server, director) =
            (resource_name(ResourceKind::Server, server), resource_name(ResourceKind::Director, name));
        findings.merge((&server, Reason::ServerOffline), (&director, Reason::DirectorUnreachable), &text);
    }
}

/// A machine can have one reason several times, such as for both rails. The texts are then joined.
fn add_all(subject: &str, causes: &[Cause], findings: &mut Findings) {
    for reason in causes.iter().map(Cause::reason) {
        let alike = causes.iter().filter(|cause| cause.reason() == reason);
        let texts: Vec<&str> = alike.map(|cause| cause.text.as_str()).collect();
        findings.add(severity_of(reason), subject, reason, texts.join("; "));
    }
}
