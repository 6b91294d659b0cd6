//! The forwarding table of this director, built from the replicated state.

use std::collections::BTreeMap;

use twinrail_datapath::{AdapterQos, Carry, DirectorAdapter, DirectorTable, LanPort, Peer, QosTable};
use twinrail_proto::domain::{Adapter, AdapterId, AdapterKind, Name, Profile, TrafficState, Vnic};
use twinrail_raft_store::state::{Link, State};

use super::addresses;
use super::filters::Filters;
use crate::machine::members::Members;

/// The forwarding table of the director `own`. `stands_by`: it has the vNICs of which it is a successor too.
pub fn director_table(state: &State, members: &Members, own: &Name, stands_by: bool) -> DirectorTable {
    let directors = members.all();
    let directors = directors.iter().filter(|(name, _)| *name != own);
    let servers = state.servers().values().filter_map(|it| Some((&it.value.name, it.value.rails?)));
    let lans = state.lans().values().filter_map(|it| Some((&it.value.name, it.value.uplinks.get(own)?)));
    let stands_by = |vnic: &Vnic| stands_by && twinrail_control::stands_by(state, own, vnic);
    let filters = Filters::new(state);
    let adapters: Vec<_> =
        state.profiles().values().flat_map(|it| adapters(&it.value, own, &stands_by, &filters)).collect();
    DirectorTable {
        directors: directors.map(|(name, member)| Peer { name: name.clone(), rails: member.rails }).collect(),
        servers: servers.map(|(name, rails)| Peer { name: name.clone(), rails }).collect(),
        lans: lans.map(|(lan, device)| LanPort { lan: lan.clone(), device: device.clone() }).collect(),
        addresses: addresses::owned(state),
        qos: Some(qos_table(state, own, &adapters)),
        adapters,
    }
}

/// The adapter's policy as the datapaths apply it, if it has an enforced one.
pub fn adapter_qos(state: &State, adapter: &Adapter<'_>) -> Option<(AdapterId, AdapterQos)> {
    let it = state.enforced_policy(adapter)?;
    let min_mbps = if state.suspended_guarantees().contains_key(&adapter.id) { 0 } else { it.min_mbps };
    Some((adapter.id, AdapterQos { min_mbps, max_mbps: it.max_mbps, burst_kib: it.burst_kib, priority: it.priority }))
}

fn qos_table(state: &State, own: &Name, vnics: &[DirectorAdapter]) -> QosTable {
    let is_here = |it: &Adapter<'_>| it.kind == AdapterKind::Vhba && it.home.director.as_ref() == Some(own);
    let deployed = state.profiles().values().filter_map(|it| Some((&it.value, &it.value.binding.as_ref()?.server)));
    let vhbas = deployed.flat_map(|(it, server)| it.adapters().filter(is_here).map(move |it| (it.id, server.clone())));
    let vhbas: BTreeMap<AdapterId, Name> = vhbas.collect();
    let adapters = vnics.iter().map(|it| &it.id).chain(vhbas.keys()).filter_map(|id| state.adapter(*id));
    let ports = state.lans().values().filter_map(|it| it.value.port_mbps.and(it.value.uplinks.get(own)));
    QosTable {
        on_demand: !state.is_qos_active(),
        rail_mbps: state.configured_speed(&Link::DirectorRail(own.clone())),
        port_mbps: ports.filter_map(|it| Some((it.clone(), state.configured_speed(&Link::port(own, it))?))).collect(),
        policies: adapters.filter_map(|(_, it)| adapter_qos(state, &it)).collect(),
        vhbas,
    }
}

/// The vNICs of a profile that this director carries, holds frames for, or stands by for.
fn adapters<'a>(
    profile: &'a Profile,
    own: &'a Name,
    stands_by: &'a impl Fn(&Vnic) -> bool,
    filters: &'a Filters<'_>,
) -> impl Iterator<Item = DirectorAdapter> + 'a {
    let bound = match profile.traffic_state() {
        TrafficState::Carry(server) => Some((server, Carry::Carry)),
        TrafficState::Hold(server) => Some((server, Carry::Hold)),
        TrafficState::Idle => None,
    };
    bound.into_iter().flat_map(move |(server, state)| {
        let here = move |it: &'a Vnic| match it.home.director.as_ref()? {
            home if home == own => Some((it, state)),
            _ => (state == Carry::Carry && stands_by(it)).then_some((it, Carry::Standby)),
        };
        profile.vnics.values().filter_map(here).map(move |(it, state)| DirectorAdapter {
            id: it.id,
            epoch: it.home.epoch,
            mac: it.mac,
            allowed_macs: it.settings.allowed_macs.clone(),
            lan: it.settings.lan.clone(),
            vlan: it.settings.vlan.clone(),
            filter: filters.of(it),
            may_claim: addresses::claimable(profile, it),
            server: server.clone(),
            state,
        })
    })
}
