//! Indexes derived from the record, for lookups in logarithmic time. They are never stored, but rebuilt on load.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use twinrail_proto::domain::{AdapterId, Name, Profile, Revision};

use super::RequestId;
use super::bandwidth::Reservations;
use super::identity::Ledger;
use super::record::Record;

#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct Index {
    /// Adapter → its profile.
    pub adapters: BTreeMap<AdapterId, Name>,
    /// Server → the profiles that take room on it: those bound to it and those moving to it.
    pub occupants: BTreeMap<Name, BTreeSet<Name>>,
    /// QoS policy → the deployed profiles that use it.
    pub policy_users: BTreeMap<Name, BTreeSet<Name>>,
    pub reservations: Reservations,
    pub macs: Ledger,
    pub wwns: Ledger,
    pub answers: HashMap<RequestId, Revision>,
}

impl Index {
    pub fn build(record: &Record) -> Self {
        let mut index = Self { reservations: Reservations::build(record), ..Self::default() };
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
        for server in occupied(profile) {
            self.occupants.entry(server.clone()).or_default().insert(profile.name.clone());
        }
        for policy in policies_in_use(profile) {
            self.policy_users.entry(policy.clone()).or_default().insert(profile.name.clone());
        }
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
        occupied(profile).for_each(|it| remove(&mut self.occupants, it, &profile.name));
        policies_in_use(profile).for_each(|it| remove(&mut self.policy_users, it, &profile.name));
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

fn remove(sets: &mut BTreeMap<Name, BTreeSet<Name>>, key: &Name, profile: &Name) {
    if sets.get_mut(key).is_some_and(|it| it.remove(profile) && it.is_empty()) {
        sets.remove(key);
    }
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
