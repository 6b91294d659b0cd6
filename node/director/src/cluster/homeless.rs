//! The explanation for an adapter without a home: the obstacle at each director, and the remedy.

use std::collections::BTreeMap;

use twinrail_control::Troubles;
use twinrail_failover::Health;
use twinrail_proto::domain::{
    Adapter, AdapterKind, AdminState, Director, DirectorRole, Name, ResourceKey, ResourceKind, UplinkState,
};
use twinrail_raft_store::state::State;

use super::calls::cluster::Cluster;
use super::core::Core;
use super::status::{AdapterCounts, ClusterStatus};
use crate::raft::calls::NO_LEASE;

impl Core {
    /// `sees` is whether this director is in the majority; a partitioned director considers all others dead. The caller
    /// must not hold the state lock.
    pub fn count_adapters(&self, sees: bool) -> AdapterCounts {
        let state = self.state.read();
        let (mut counts, mut homes) = (AdapterCounts::default(), BTreeMap::new());
        let bound = state.profiles().values().filter(|it| it.value.binding.is_some());
        for Adapter { kind, network, home, .. } in bound.flat_map(|it| it.value.adapters()) {
            let (kind, ports) = match kind {
                AdapterKind::Vnic => (ResourceKind::Lan, state.lans().get(network).map(|it| it.value.uplinks.len())),
                AdapterKind::Vhba => {
                    (ResourceKind::San, state.sans().get(network).map(|it| it.value.directors().count()))
                }
            };
            let is_no_home = |it: &Name| self.reports.is_no_home(it, &ResourceKey { kind, name: network.clone() });
            let homeless = home.director.as_ref().is_none_or(|director| {
                sees && *homes.entry((director, kind, network)).or_insert_with(|| is_no_home(director))
            });
            let last = !homeless && home.fit_successors().next().is_none() && ports > Some(1);
            counts.bound += 1;
            counts.without_home += u32::from(homeless);
            counts.without_successor += u32::from(last);
        }
        counts
    }
}

impl Cluster {
    /// As the answering director sees it.
    pub fn count_adapters(&self, status: &ClusterStatus) -> AdapterCounts {
        self.core().count_adapters(status.leader.is_some())
    }

    /// Explains why an adapter on this LAN or SAN has no home. The caller must not hold the state lock.
    pub fn why_homeless(&self, network: &ResourceKey) -> String {
        let core = self.core();
        let troubles = core.control.troubles();
        let findings = core.reports.vlan_findings.lock().clone();
        let state = core.state.read();
        let directors = state.directors().values().map(|it| &it.value).filter(|it| it.role != DirectorRole::Witness);
        let reasons = directors.map(|it| {
            let lost = it.name != core.own && core.control.health(&it.name) == Health::Failed;
            let reason = match core.control.is_stalled(&it.name) {
                _ if core.consensus.peers.is_refused(it.id.0) => {
                    "has an unrecognized store (see `twinrail cluster show`)".to_owned()
                }
                true => NO_LEASE.to_owned(),
                false => obstacle(&state, it, lost, troubles.get(&it.name), network),
            };
            let failed = findings.faults.get(&(network.name.clone(), it.id)).and_then(|probes| probes.first());
            match failed.filter(|_| network.kind == ResourceKind::Lan && !lost) {
                Some(probe) => format!("director {} {reason} and fails the probes on {probe}", it.name),
                None => format!("director {} {reason}", it.name),
            }
        });
        format!("no director serves it: {}{}", reasons.collect::<Vec<_>>().join(", "), way_out(&state, network))
    }
}

/// What keeps a director from carrying an adapter on this network.
fn obstacle(state: &State, director: &Director, lost: bool, ports: Option<&Troubles>, network: &ResourceKey) -> String {
    let name = &director.name;
    let (noun, network_name) = (network.kind.noun(), &network.name);
    let port = state.lans().get(network_name).filter(|_| network.kind == ResourceKind::Lan);
    let port = port.and_then(|it| it.value.uplinks.get(name));
    let on_san = state.sans().get(network_name).is_some_and(|it| it.value.is_reached_by(name));
    let trouble = ports.and_then(|it| it.get(network)).map(|it| it.state);
    match port {
        _ if lost => "is unreachable".to_owned(),
        _ if director.admin_state == AdminState::Drained => "is drained".to_owned(),
        Some(port) => match trouble.filter(|it| *it != UplinkState::Settling) {
            Some(trouble) => format!("cannot use its port {port} ({})", in_words(trouble)),
            None => "may have no path to the server (see `twinrail cluster paths`)".to_owned(),
        },
        None if network.kind == ResourceKind::San && on_san => match trouble {
            _ if is_full(state, name, network_name) => "has no NPIV port left (see max-ports in its uplink)".to_owned(),
            Some(_) => "cannot reach the array".to_owned(),
            None => "may have no path to the server (see `twinrail cluster paths`)".to_owned(),
        },
        None => format!("has no port on {noun} {network_name}"),
    }
}

fn is_full(state: &State, director: &Name, san: &Name) -> bool {
    let Some(port) = state.sans().get(san).and_then(|it| it.value.fc_port(director)) else { return false };
    let vhbas = state.profiles().values().flat_map(|it| it.value.vhbas.values());
    vhbas.filter(|it| it.san == *san && it.home.director.as_ref() == Some(director)).count() >= port.max_ports.into()
}

fn in_words(trouble: UplinkState) -> &'static str {
    match trouble {
        UplinkState::NoCarrier => "no carrier",
        other => other.as_str(),
    }
}

fn way_out(state: &State, ResourceKey { kind, name }: &ResourceKey) -> String {
    let has_port = |it: &Name| match kind {
        ResourceKind::Lan => state.lans().get(name).is_some_and(|lan| lan.value.uplinks.contains_key(it)),
        _ => state.sans().get(name).is_some_and(|san| san.value.is_reached_by(it)),
    };
    let directors = state.directors().values();
    let mut drained = directors.filter(|it| it.value.admin_state == AdminState::Drained && has_port(&it.value.name));
    if let Some(drained) = drained.next() {
        return format!("; to end the drain, run `twinrail director resume {}`", drained.value.name);
    }
    match kind {
        ResourceKind::Lan => {
            format!("; to set another port, run `twinrail lan update {name} --uplink DIRECTOR=DEVICE`")
        }
        _ if state.directors().keys().any(has_port) => String::new(),
        _ => format!("; to add a port, run `twinrail san update {name} --uplink DIRECTOR=iscsi://ADDRESS/TARGET`"),
    }
}
