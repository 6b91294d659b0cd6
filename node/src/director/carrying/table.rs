//! The forwarding table of this director, built from the replicated state.

use twinrail_datapath::{Carry, DirectorAdapter, DirectorTable, LanPort, Peer};
use twinrail_proto::domain::{AdminState, Name, Profile, TrafficState, Vnic};
use twinrail_raft_store::state::State;

use crate::director::raft::members::Members;

/// The forwarding table of the director `own`. `stands_by`: it has the vNICs of which it is a successor too.
pub fn director_table(state: &State, members: &Members, own: &Name, stands_by: bool) -> DirectorTable {
    let directors = members.all();
    let directors = directors.iter().filter(|(name, _)| *name != own);
    let servers = state.servers().values().filter_map(|it| Some((&it.value.name, it.value.rails?)));
    let lans = state.lans().values().filter_map(|it| Some((&it.value.name, it.value.uplinks.get(own)?)));
    // A drained director is never a successor. It forwards departing vNICs until their servers have switched.
    let is_drained = state.directors().get(own).is_some_and(|it| it.value.admin_state == AdminState::Drained);
    let is_on = |lan: &Name| state.lans().get(lan).is_some_and(|it| it.value.uplinks.contains_key(own));
    let stands_by =
        |it: &Vnic| stands_by && (it.home.successors.contains(own) || is_drained && is_on(&it.settings.lan));
    DirectorTable {
        directors: directors.map(|(name, member)| Peer { name: name.clone(), rails: member.rails }).collect(),
        servers: servers.map(|(name, rails)| Peer { name: name.clone(), rails }).collect(),
        lans: lans.map(|(lan, device)| LanPort { lan: lan.clone(), device: device.clone() }).collect(),
        adapters: state.profiles().values().flat_map(|it| adapters(&it.value, own, &stands_by)).collect(),
        qos: None,
    }
}

/// The vNICs of a profile that this director carries, holds frames for, or stands by for.
fn adapters<'a>(
    profile: &'a Profile,
    own: &'a Name,
    stands_by: &'a impl Fn(&Vnic) -> bool,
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
            server: server.clone(),
            state,
        })
    })
}
