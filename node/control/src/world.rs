//! The planner's input: the replicated state, together with what one director knows of the others.

use std::collections::{BTreeMap, BTreeSet};

use twinrail_failover::Health;
use twinrail_failover::placement::{self, AdapterView, DirectorView, NetworkKey, Reach, Reservable, View};
use twinrail_failover::uplinks::{Port, avoided};
use twinrail_failover::vlan_probes::Probe;
use twinrail_proto::domain::{
    AdapterId, AdapterKind, AdminState, Director, DirectorId, DirectorRole, Grade, HomeMove, Name, Profile,
    ResourceKey, ResourceKind, San, TrafficState, UnixMillis, UplinkState,
};
use twinrail_raft_store::state::{Link, State, reservable};

use crate::impairments::{Impairments, grades};

/// What is wrong with a port.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Trouble {
    pub state: UplinkState,
    pub since: UnixMillis,
}

impl Trouble {
    /// Whether the port counts as lost. A settling port, which is not yet known to work reliably, does not.
    pub fn is_loss(&self) -> bool {
        self.state != UplinkState::Settling
    }
}

/// A director's ports that are in trouble, by LAN or SAN. A port without an entry is assumed to work.
pub type Troubles = BTreeMap<ResourceKey, Trouble>;

/// The VLAN probes that a director's port on a LAN fails.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct VlanFault {
    pub lan: Name,
    pub director: DirectorId,
    pub failed: BTreeSet<Probe>,
    /// When the faults last changed.
    pub changed: UnixMillis,
}

/// The directors that vote.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Quorum {
    pub voters: usize,
    /// The voters that have not failed.
    pub running: BTreeSet<Name>,
}

impl Quorum {
    pub fn exists(&self) -> bool {
        self.running.len() * 2 > self.voters
    }

    pub fn losses_tolerated(&self) -> usize {
        self.running.len().saturating_sub(self.voters / 2 + 1)
    }

    pub fn without<'a>(&self, lost: impl IntoIterator<Item = &'a Name>) -> Self {
        let mut rest = self.clone();
        lost.into_iter().for_each(|director| _ = rest.running.remove(director));
        rest
    }
}

/// What a director knows about the other machines in addition to the replicated state.
#[derive(Clone, Debug, PartialEq)]
pub struct World {
    pub(crate) health: BTreeMap<Name, Health>,
    pub(crate) reach: Reach,
    pub(crate) troubles: BTreeMap<Name, Troubles>,
    pub(crate) vlan_faults: Vec<VlanFault>,
    pub(crate) impairments: Impairments,
}

impl World {
    /// Builds the planner's view of the cluster, and passes it to `decide`.
    pub fn view<T>(&self, state: &State, decide: impl FnOnce(&View<'_>) -> T) -> T {
        let (avoided, sans_off) = (self.avoided_ports(state), self.sans_off(state));
        let mut uplinks: BTreeMap<&Name, BTreeSet<NetworkKey<'_>>> = BTreeMap::new();
        let (lan, san) = (|it| (AdapterKind::Vnic, it), |it| (AdapterKind::Vhba, it));
        let lans =
            state.lans().values().flat_map(|it| it.value.uplinks.keys().map(move |at| (at, lan(&it.value.name))));
        let sans = state.sans().values().flat_map(|it| it.value.directors().map(move |at| (at, san(&it.value.name))));
        for (director, network) in lans.chain(sans) {
            uplinks.entry(director).or_default().insert(network);
        }
        let in_trouble = |director: &Name, lost: bool| {
            let sans = self.sans_in_trouble(director, lost).into_iter();
            sans.filter(|it| !sans_off.contains(it)).map(san)
        };
        let down = |director: &Name| {
            let lans = avoided.iter().filter(|(of, _)| *of == director).map(|&(_, it)| lan(it));
            lans.chain(in_trouble(director, true)).collect()
        };
        let directors = state.directors().values().map(|it| &it.value).map(|it| DirectorView {
            name: &it.name,
            role: it.role,
            admin_state: it.admin_state,
            health: self.health(it),
            uplinks: uplinks.remove(&it.name).unwrap_or_default(),
            uplinks_down: down(&it.name),
            uplinks_in_doubt: in_trouble(&it.name, false).collect(),
            failed_probes: self.failed_probes(state, it.id),
            grades: self.grades(state, &it.name),
            reservable: reservable_at(state, &it.name),
        });
        let directors = directors.collect();
        let adapters =
            state.profiles().values().flat_map(|it| adapters_of(state, &it.value, it.value.traffic_state())).collect();
        decide(&View { directors, adapters, reach: &self.reach })
    }

    /// Plans homes for the adapters of a profile that is about to be bound to this server.
    pub fn homes_on(&self, state: &State, profile: &Name, server: &Name) -> Vec<HomeMove> {
        let Some(found) = state.profiles().get(profile) else { return Vec::new() };
        let adapters: Vec<AdapterView<'_>> = adapters_of(state, &found.value, TrafficState::Carry(server)).collect();
        self.view(state, |view| placement::keep_or_place(view, &adapters))
    }

    /// Includes the vNICs that are not deployed, because a plan may be about to deploy them.
    fn failed_probes(&self, state: &State, director: DirectorId) -> BTreeMap<AdapterId, Probe> {
        let mut affected = BTreeMap::new();
        for VlanFault { lan, failed, .. } in self.vlan_faults.iter().filter(|fault| fault.director == director) {
            let vnics = state.profiles().values().flat_map(|profile| profile.value.vnics.values());
            let on_lan = vnics.filter(|vnic| vnic.settings.lan == *lan);
            affected.extend(on_lan.filter_map(|vnic| Some((vnic.id, Probe::affecting(failed, &vnic.settings)?))));
        }
        affected
    }

    fn grades(&self, state: &State, director: &Name) -> BTreeMap<AdapterId, Grade> {
        if self.impairments.keys().all(|(impaired, _)| impaired != director) {
            return BTreeMap::new();
        }
        state.profiles().values().flat_map(|profile| grades(&self.impairments, director, &profile.value)).collect()
    }

    /// The SANs to which the director's port is lost (if `lost`) or settling (otherwise).
    fn sans_in_trouble(&self, director: &Name, lost: bool) -> Vec<&Name> {
        let troubles = self.troubles.get(director).into_iter().flatten();
        let found = troubles.filter(|(it, trouble)| it.kind == ResourceKind::San && trouble.is_loss() == lost);
        found.map(|(it, _)| &it.name).collect()
    }

    /// The SANs that no running director is known to reach. The array is presumably off, so no home is better than
    /// another.
    pub(crate) fn sans_off<'s>(&self, state: &'s State) -> BTreeSet<&'s Name> {
        let is_off = |san: &&San| {
            let mut directors = san.directors().filter_map(|it| state.directors().get(it)).map(|it| &it.value);
            let lost = |it: &Director| self.health(it) == Health::Failed;
            directors.all(|it| lost(it) || self.trouble(&it.name, ResourceKind::San, &san.name).is_some())
        };
        state.sans().values().map(|it| &it.value).filter(is_off).map(|it| &it.name).collect()
    }

    pub(crate) fn health(&self, director: &Director) -> Health {
        self.health.get(&director.name).copied().unwrap_or(Health::Failed)
    }

    fn trouble(&self, director: &Name, kind: ResourceKind, name: &Name) -> Option<&Trouble> {
        self.troubles.get(director)?.get(&ResourceKey { kind, name: name.clone() })
    }

    /// Whether the director may be given adapters now.
    fn is_fit(&self, director: &Director) -> bool {
        director.role != DirectorRole::Witness
            && director.admin_state == AdminState::Enabled
            && self.health(director) != Health::Failed
    }

    /// The LAN ports on which no adapter is placed, as (director, LAN).
    fn avoided_ports<'s>(&self, state: &'s State) -> BTreeSet<(&'s Name, &'s Name)> {
        let mut ports = Vec::new();
        for lan in state.lans().values().map(|it| &it.value) {
            for director in lan.uplinks.keys().filter_map(|it| state.directors().get(it)).map(|it| &it.value) {
                let trouble = self.trouble(&director.name, ResourceKind::Lan, &lan.name);
                let state = trouble.map_or(UplinkState::Up, |it| it.state);
                ports.push(Port { director: &director.name, lan: &lan.name, fit: self.is_fit(director), state });
            }
        }
        avoided(&ports)
    }
}

fn adapters_of<'s>(
    state: &'s State,
    profile: &'s Profile,
    traffic: TrafficState<'s>,
) -> impl Iterator<Item = AdapterView<'s>> {
    let lists_fallbacks = !state.grace_of(profile).is_none();
    profile.adapters().map(move |adapter| {
        let guarantee = state.enforced_policy(&adapter).map_or(0, |policy| policy.min_mbps);
        AdapterView { lists_fallbacks, ..AdapterView::new(&adapter, traffic, guarantee) }
    })
}

fn reservable_at<'s>(state: &'s State, director: &Name) -> Reservable<'s> {
    let hbas = state.sans().iter().filter_map(|(san, it)| Some((san, it.value.fc_port(director)?)));
    let npiv_ports = hbas.map(|(san, port)| (san, port.max_ports.into())).collect();
    if !state.has_guarantees() {
        return Reservable { npiv_ports, ..Reservable::default() };
    }
    let limit = |link| state.link_speed(&link).map(reservable);
    let ports = state.lans().iter().filter_map(|(lan, it)| {
        let device = it.value.uplinks.get(director)?.as_str();
        Some((lan, (device, limit(Link::port(director, device))?)))
    });
    Reservable { rail: limit(Link::DirectorRail(director.clone())), ports: ports.collect(), npiv_ports }
}

#[cfg(test)]
mod tests {
    use twinrail_proto::domain::{SanPort, SanSpec};
    use twinrail_raft_store::state::Operation;

    use super::*;
    use crate::tests::{apply, drain, founded, name};

    /// Adapters that leave the drained director must not go to a director that cannot reach the array.
    #[test]
    fn a_drained_director_that_reaches_an_array_shows_that_it_is_on() {
        let (mut state, array) = (founded(2), name("array"));
        let port: SanPort = "iscsi://192.0.2.7:3260/iqn.2026-11.net.example:array".parse().unwrap();
        let uplinks = ["d1", "d2"].map(|it| (name(it), port.clone())).into();
        apply(&mut state, Operation::CreateSan(SanSpec::plain(array.clone(), uplinks)));
        apply(&mut state, drain("d1"));
        let trouble = Trouble { state: UplinkState::Down, since: 0 };
        let key = ResourceKey { kind: ResourceKind::San, name: array.clone() };
        let off = |directors: &[&str]| {
            let troubles = directors.iter().map(|it| (name(it), Troubles::from([(key.clone(), trouble)]))).collect();
            let health = ["d1", "d2"].map(|it| (name(it), Health::Alive)).into();
            let world =
                World { health, reach: Reach::default(), troubles, vlan_faults: Vec::new(), impairments: [].into() };
            world.sans_off(&state).contains(&array)
        };
        assert_eq!((off(&["d2"]), off(&["d1", "d2"])), (false, true));
    }
}
