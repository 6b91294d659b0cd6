//! What the directors read of the managed volumes.

use std::collections::{BTreeMap, BTreeSet};

use imbl::OrdMap;
use twinrail_proto::domain::{Application, ArrayVolume, LunNumber, Name, Revision};

use super::{Operation, Shared, State};

impl State {
    pub fn volumes(&self) -> &OrdMap<Name, Shared<ArrayVolume>> {
        &self.record.storage.volumes
    }

    /// On an array, this precedes the name of each volume. It tells clusters apart.
    pub fn volume_prefix(&self) -> String {
        format!("tr-{:.12}-{:x}-", self.cluster().unwrap_or_default(), self.founded_at().unwrap_or_default())
    }

    /// By SAN, the LUNs of volumes that the array shows to every initiator, each with the initiator that may see it.
    pub fn open_luns(&self) -> BTreeMap<&Name, BTreeSet<(LunNumber, &str)>> {
        let mut open: BTreeMap<_, BTreeSet<_>> = BTreeMap::new();
        for volume in self.volumes().values() {
            if let Some(mapping) = volume.mapping.as_ref().filter(|mapping| mapping.is_visible_to_all) {
                open.entry(&volume.san).or_default().extend(mapping.lun.map(|lun| (lun, mapping.initiator.as_str())));
            }
        }
        open
    }

    pub fn open_luns_revision(&self) -> Revision {
        self.record.storage.open_luns_revision
    }

    /// After a restore or a recovery. The former cluster may have finished a job, so its volumes are kept.
    pub(super) fn forget_storage_jobs(&mut self) {
        let busy = self.profiles().iter().filter(|(_, stored)| stored.value.storage.job.is_some());
        for name in busy.map(|(name, _)| name.clone()).collect::<Vec<_>>() {
            let job = self.record.profiles[&name].value.storage.job.take();
            for volume in job.iter().flat_map(|job| job.volumes.values()) {
                self.record.storage.volumes[volume].want(0, None);
            }
        }
    }
}

impl Operation {
    /// Whether it asks for volumes by itself. Otherwise it begins a task for storage only through a template.
    pub fn names_volumes(&self) -> bool {
        let has_size = |application: &Application| application.mounts.values().any(|mount| mount.size.is_some());
        self.parts().iter().any(|part| match part {
            Self::ChangeStorage(change) => change.is_requested(),
            Self::UpdateProfile { application, .. } => has_size(application),
            Self::UpdateTemplate { template, .. } => has_size(&template.application),
            _ => false,
        })
    }
}
