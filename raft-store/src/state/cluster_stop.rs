//! The state between `cluster stop` and `cluster start`. It is not part of any resource, so it changes no etag.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use twinrail_proto::domain::{Name, Revision};

use super::State;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClusterStop {
    /// The last request to stop. Each one makes the servers repeat a stop that has failed.
    pub since: Revision,
    /// The profiles that keep running until those that start after them have stopped.
    pub spared: BTreeSet<Name>,
}

impl State {
    pub fn cluster_stop(&self) -> Option<&ClusterStop> {
        self.record.stop.as_ref()
    }

    /// Set if the profile must stop and unmount, because the cluster is stopped or a snapshot is being restored.
    pub fn halted_since(&self, profile: &Name) -> Option<Revision> {
        let for_restore = self.profiles().get(profile).and_then(|stored| stored.value.storage.halted_since());
        self.cluster_stop().filter(|stop| !stop.spared.contains(profile)).map(|stop| stop.since).max(for_restore)
    }

    pub(super) fn stop_cluster(&mut self) {
        let deployed = self.profiles().values().map(|stored| &stored.value).filter(|profile| profile.binding.is_some());
        let needed = deployed.flat_map(|profile| &profile.application.settings.after);
        let spared = needed.filter(|name| self.halted_since(name).is_none()).cloned().collect();
        self.record.stop = Some(ClusterStop { since: self.record.revision, spared });
    }

    pub(super) fn halt(&mut self, profiles: &[Name]) {
        if let Some(stop) = &mut self.record.stop {
            profiles.iter().for_each(|profile| _ = stop.spared.remove(profile));
        }
    }

    pub(super) fn rename_spared(&mut self, from: &Name, to: &Name) {
        if let Some(stop) = &mut self.record.stop
            && stop.spared.remove(from)
        {
            stop.spared.insert(to.clone());
        }
    }
}
