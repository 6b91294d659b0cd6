//! The check that the profiles of a server do not need one subnet on two networks. It covers all changes of a command,
//! whatever the operation.

use std::collections::{BTreeMap, BTreeSet};

use twinrail_proto::domain::{Name, Profile, SubnetConflict};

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
        for (server, names) in changed {
            let present = self.index().occupants.get(server).into_iter().flatten();
            let all: BTreeSet<&Name> = present.chain(names.iter().copied()).collect();
            let all: Vec<&Profile> =
                all.into_iter().filter_map(|name| self.get(name)).filter(|profile| occupies(profile, server)).collect();
            for profile in all.iter().filter(|profile| names.contains(&profile.name)) {
                let others = all.iter().filter(|other| other.name != profile.name);
                let mut conflicts = others.filter_map(|other| profile.subnet_conflict(other));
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
        let is_same = |before: &Profile| {
            occupied(before).eq(occupied(profile)) && before.attached_subnets().eq(profile.attached_subnets())
        };
        profile.attached_subnets().next().is_some() && !before.is_some_and(is_same)
    }

    /// The adapters' IDs find the profiles also if this command renames one.
    fn existed(&self, SubnetConflict(one, other): &SubnetConflict<'_>, server: &Name) -> bool {
        let before = |id| self.base.adapter(id).map(|(profile, _)| profile).filter(|profile| occupies(profile, server));
        before(one.adapter).zip(before(other.adapter)).is_some_and(|(one, other)| one.subnet_conflict(other).is_some())
    }
}

fn occupies(profile: &Profile, server: &Name) -> bool {
    occupied(profile).any(|name| name == server)
}
