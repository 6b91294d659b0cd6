//! The check that the profiles of a server do not need one subnet on two networks. It covers all changes of a command,
//! whatever the operation.

use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet};

use twinrail_proto::domain::{CopiedAddresses, Name, Profile, SubnetConflict, Vnic};

use super::Draft;
use crate::state::index::occupied;
use crate::state::rejection::Rejection;
use crate::state::rules;
use crate::state::stored_resource::StoredResource;

impl Draft<'_> {
    /// A conflict that existed before is a problem, and must not block the changes that lead out of it.
    pub(super) fn check_subnets(&self) -> Result<(), Rejection> {
        if self.rules < rules::SUBNET_CONFLICTS || self.records_running_profile {
            return Ok(());
        }
        let mut changed: BTreeMap<&Name, BTreeSet<&Name>> = BTreeMap::new();
        for profile in Profile::overlay(&self.overlays).values().flatten().filter(|profile| self.may_conflict(profile))
        {
            for server in occupied(profile) {
                changed.entry(server).or_default().insert(&profile.name);
            }
        }
        let copies = LazyCell::new(|| CopiedAddresses::among(self.all::<Profile>()));
        for (server, names) in changed {
            let present = self.index().occupants.get(server).into_iter().flatten();
            let all: BTreeSet<&Name> = present.chain(names.iter().copied()).collect();
            let all: Vec<&Profile> =
                all.into_iter().filter_map(|name| self.get(name)).filter(|profile| occupies(profile, server)).collect();
            for profile in all.iter().filter(|profile| names.contains(&profile.name)) {
                let others = all.iter().filter(|other| other.name != profile.name);
                let mut conflicts =
                    others.filter_map(|other| profile.subnet_conflict(other, |id, ip| copies.contains(id, ip)));
                if let Some(conflict) = conflicts.find(|conflict| !self.existed(conflict, server)) {
                    return Err(Rejection::SubnetConflict { server: server.clone(), conflict: conflict.to_string() });
                }
            }
        }
        Ok(())
    }

    /// Changes of homes are frequent, and skip the check.
    fn may_conflict(&self, profile: &Profile) -> bool {
        let before = self.record().profiles.get(&profile.name).map(|versioned| &versioned.value);
        let needs = |vnic: &Vnic| (vnic.addresses.clone(), vnic.settings.clone());
        let is_same = |before: &Profile| {
            occupied(before).eq(occupied(profile))
                && before.addressed_vnics().map(needs).eq(profile.addressed_vnics().map(needs))
        };
        profile.addressed_vnics().next().is_some() && !before.is_some_and(is_same)
    }

    /// The adapters' IDs find the profiles also if this command renames one.
    fn existed(&self, conflict: &SubnetConflict, server: &Name) -> bool {
        let before = |id| self.base.adapter(id).map(|(profile, _)| profile).filter(|profile| occupies(profile, server));
        let [Some(one), Some(other)] = conflict.adapters.map(before) else { return false };
        let copies =
            LazyCell::new(|| CopiedAddresses::among(self.base.profiles().values().map(|stored| &stored.value)));
        one.subnet_conflict(other, |id, ip| copies.contains(id, ip)).is_some()
    }
}

fn occupies(profile: &Profile, server: &Name) -> bool {
    occupied(profile).any(|name| name == server)
}
