//! The check of servers' capacity. It covers all changes of a command, whatever the operation.

use std::collections::{BTreeMap, BTreeSet};

use twinrail_proto::domain::{AdapterKind, Name, Profile, Server};

use super::Draft;
use super::adapters::adapter_path;
use crate::state::index::occupied;
use crate::state::rejection::Rejection;
use crate::state::stored_resource::StoredResource;

impl Draft<'_> {
    /// Checks that each server that a changed profile occupies still has room, and has no two devices of the same name.
    pub(super) fn check_servers(&self) -> Result<(), Rejection> {
        let mut newcomers: BTreeMap<&Name, BTreeSet<&Name>> = BTreeMap::new();
        for profile in Profile::overlay(&self.overlays).values().flatten().filter(|it| self.needs_other_room(it)) {
            for server in occupied(profile) {
                newcomers.entry(server).or_default().insert(&profile.name);
            }
        }
        newcomers.into_iter().try_for_each(|(server, profiles)| self.check_server(server, profiles))
    }

    /// Whether the binding or the adapter names changed. Changes of homes are frequent and take no room, so they skip
    /// the check.
    fn needs_other_room(&self, profile: &Profile) -> bool {
        let Some(before) = self.record().profiles.get(&profile.name).map(|versioned| &versioned.value) else {
            return true;
        };
        let names = |profile: &Profile| profile.vnics.values().map(|vnic| profile.device_of(vnic)).collect::<Vec<_>>();
        before.binding != profile.binding
            || before.application.settings.own_network != profile.application.settings.own_network
            || names(before) != names(profile)
            || !before.vhbas.keys().eq(profile.vhbas.keys())
    }

    fn check_server(&self, server: &Name, newcomers: BTreeSet<&Name>) -> Result<(), Rejection> {
        let here = |profile: &&Profile| occupied(profile).any(|occupied| occupied == server);
        let present = self.index().occupants.get(server).into_iter().flatten();
        let names: BTreeSet<&Name> = present.chain(newcomers).collect();
        let profiles: Vec<&Profile> =
            names.into_iter().filter_map(|name| self.get::<Profile>(name)).filter(here).collect();
        self.check_room(server, &profiles)?;
        check_device_names(server, &profiles)
    }

    fn check_room(&self, server: &Name, profiles: &[&Profile]) -> Result<(), Rejection> {
        let needed = profiles.iter().map(|profile| profile.vnics.len() + profile.vhbas.len()).sum();
        let limit = self.refer::<Server>(server, || "server".to_owned())?.max_adapters as usize;
        if needed > limit {
            return Err(Rejection::ServerFull { server: server.clone(), needed, limit });
        }
        Ok(())
    }
}

/// A renamed profile or adapter reserves two names on the server: the one in use there, and the one that it gets with
/// the next binding.
fn check_device_names(server: &Name, profiles: &[&Profile]) -> Result<(), Rejection> {
    // Maps (scope, name) to the resource that uses the name. A name must be unique within its scope.
    let mut taken: BTreeMap<(String, Name), String> = BTreeMap::new();
    let mut take = |scope: &str, name: &Name, there: &Name, holder: &str| {
        for name in BTreeSet::from([name, there]) {
            if let Some(first) = taken.insert((scope.to_owned(), name.clone()), holder.to_owned()) {
                let (server, name, second) = (server.clone(), name.clone(), holder.to_owned());
                return Err(Rejection::DeviceNameTaken { server, name, first, second });
            }
        }
        Ok(())
    };
    for &profile in profiles {
        let own = Profile::key(&profile.name).to_string();
        take("", &profile.name, profile.name_there(), &own)?;
        let network =
            if profile.application.settings.own_network { format!("{own} devices") } else { "device".to_owned() };
        for vnic in profile.vnics.values() {
            let path = adapter_path(&profile.name, AdapterKind::Vnic, &vnic.name);
            let device = profile.device_of(vnic);
            take(&network, &device, profile.adapter_there(vnic.id, &device), &path)?;
        }
        for vhba in profile.vhbas.values() {
            let path = adapter_path(&profile.name, AdapterKind::Vhba, &vhba.name);
            take(&own, &vhba.name, profile.adapter_there(vhba.id, &vhba.name), &path)?;
        }
    }
    Ok(())
}
