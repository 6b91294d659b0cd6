//! Indexes derived from the record, for lookups in logarithmic time. They are never stored, but rebuilt on load.

use std::net::IpAddr;

use imbl::{HashMap, OrdMap, OrdSet};
use twinrail_proto::domain::{AdapterId, Name, Profile, Revision};

use super::bandwidth::Reservations;
use super::identity::Ledger;
use super::record::Record;
use super::{RequestId, Shared};

/// The names of the profiles that refer to each key.
pub(super) type Users<K> = OrdMap<K, OrdSet<Name>>;

#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct Index {
    /// Adapter → its profile.
    pub adapters: OrdMap<AdapterId, Name>,
    /// Server → the profiles that take room on it: those bound to it and those moving to it.
    pub occupants: Users<Name>,
    /// QoS policy → the deployed profiles that use it.
    pub policy_users: Users<Name>,
    /// Template → its profiles.
    pub members: Users<Name>,
    /// Profile → the profiles that start after it.
    pub dependents: Users<Name>,
    pub addresses: Users<IpAddr>,
    pub gateways: Users<IpAddr>,
    pub reservations: Shared<Reservations>,
    pub macs: Ledger,
    pub wwns: Ledger,
    pub answers: HashMap<RequestId, Revision>,
}

impl Index {
    pub fn build(record: &Record) -> Self {
        let mut index = Self { reservations: Reservations::build(record).into(), ..Self::default() };
        record.profiles.values().for_each(|profile| index.learn(&profile.value));
        record.quarantined_macs.iter().for_each(|(&mac, &until)| index.macs.rest(mac, until));
        record.quarantined_wwns.iter().for_each(|(&wwn, &until)| index.wwns.rest(wwn, until));
        record.former_macs.iter().for_each(|(&mac, former)| index.macs.remember(mac, former));
        record.former_wwns.iter().for_each(|(&wwn, former)| index.wwns.remember(wwn, former));
        let answers = record.answers.iter().map(|(&revision, answer)| (answer.request_id.clone(), revision));
        index.answers = answers.collect();
        index
    }

    pub fn learn(&mut self, profile: &Profile) {
        add(&mut self.occupants, occupied(profile).cloned(), profile);
        add(&mut self.policy_users, policies_in_use(profile).cloned(), profile);
        add(&mut self.members, profile.template.clone(), profile);
        add(&mut self.dependents, profile.application.settings.after.iter().cloned(), profile);
        add(&mut self.addresses, addresses(profile), profile);
        add(&mut self.gateways, gateways(profile), profile);
        for vnic in profile.vnics.values() {
            self.adapters.insert(vnic.id, profile.name.clone());
            self.macs.learn(vnic.mac, vnic.id);
        }
        for vhba in profile.vhbas.values() {
            self.adapters.insert(vhba.id, profile.name.clone());
            self.wwns.learn(vhba.wwpn, vhba.id);
            self.wwns.learn(vhba.wwnn, vhba.id);
        }
    }

    pub fn forget(&mut self, profile: &Profile) {
        remove(&mut self.occupants, occupied(profile).cloned(), profile);
        remove(&mut self.policy_users, policies_in_use(profile).cloned(), profile);
        remove(&mut self.members, profile.template.clone(), profile);
        remove(&mut self.dependents, profile.application.settings.after.iter().cloned(), profile);
        remove(&mut self.addresses, addresses(profile), profile);
        remove(&mut self.gateways, gateways(profile), profile);
        for vnic in profile.vnics.values() {
            self.adapters.remove(&vnic.id);
            self.macs.forget(vnic.mac);
        }
        for vhba in profile.vhbas.values() {
            self.adapters.remove(&vhba.id);
            self.wwns.forget(vhba.wwpn);
            self.wwns.forget(vhba.wwnn);
        }
    }
}

fn add<K: Ord + Clone>(users: &mut Users<K>, keys: impl IntoIterator<Item = K>, profile: &Profile) {
    for key in keys {
        users.entry(key).or_default().insert(profile.name.clone());
    }
}

fn remove<K: Ord + Clone>(users: &mut Users<K>, keys: impl IntoIterator<Item = K>, profile: &Profile) {
    for key in keys {
        if users.get_mut(&key).is_some_and(|names| names.remove(&profile.name).is_some() && names.is_empty()) {
            users.remove(&key);
        }
    }
}

pub(super) fn addresses(profile: &Profile) -> impl Iterator<Item = IpAddr> {
    profile.vnics.values().flat_map(|vnic| &vnic.addresses).map(|address| address.ip())
}

pub(super) fn gateways(profile: &Profile) -> impl Iterator<Item = IpAddr> {
    profile.vnics.values().flat_map(|vnic| &vnic.settings.routes).filter_map(|route| route.gateway())
}

fn policies_in_use(profile: &Profile) -> impl Iterator<Item = &Name> {
    profile.adapters().filter(|_| profile.binding.is_some()).filter_map(|it| it.qos)
}

/// Whether both versions have the same index entries. That is true for most changes, such as changes of homes.
pub(super) fn indexed_alike(before: &Profile, after: &Profile) -> bool {
    let vnics = |profile: &Profile| profile.vnics.values().map(|vnic| (vnic.id, vnic.mac)).collect::<Vec<_>>();
    let vhbas =
        |profile: &Profile| profile.vhbas.values().map(|vhba| (vhba.id, vhba.wwpn, vhba.wwnn)).collect::<Vec<_>>();
    occupied(before).eq(occupied(after))
        && vnics(before) == vnics(after)
        && vhbas(before) == vhbas(after)
        && before.template == after.template
        && before.application.settings.after == after.application.settings.after
        && addresses(before).eq(addresses(after))
        && gateways(before).eq(gateways(after))
        && policies_in_use(before).eq(policies_in_use(after))
}

/// The servers on which a profile takes room: its present server, and the target of its move.
pub(super) fn occupied(profile: &Profile) -> impl Iterator<Item = &Name> {
    profile
        .binding
        .iter()
        .flat_map(|binding| [Some(&binding.server), binding.target().filter(|target| **target != binding.server)])
        .flatten()
}
