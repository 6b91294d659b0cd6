//! What a change does to volumes and snapshots.

use twinrail_proto::domain::{Name, ResourceKey, ResourceKind};
use twinrail_proto::grpc::convert::resource_name;
use twinrail_proto::grpc::v1::{Disruption, Reason};
use twinrail_raft_store::state::{Operation, State, StorageChange};

use crate::control::inspection::warnings::warning;

pub(super) fn disruptions(state: &State, change: &StorageChange) -> Option<Vec<Disruption>> {
    let on = |profile, reason, text| warning(resource_name(ResourceKind::Profile, profile), reason, text);
    Some(vec![match change {
        StorageChange::DeleteVolume { volume, .. } => {
            warning(format!("volumes/{volume}"), Reason::DataDeleted, format!("the data of volume {volume} is deleted"))
        }
        StorageChange::DeleteSnapshot { profile, snapshot } => {
            on(profile, Reason::DataDeleted, format!("{profile}: the data of snapshot {snapshot} is deleted"))
        }
        StorageChange::RestoreSnapshot { profile, snapshot } => {
            let found = &state.profiles().get(profile)?.value;
            let service = found.binding.as_ref().and(found.application.service.as_ref());
            let restart = service.map(|service| format!("service {service} is restarted, and ")).unwrap_or_default();
            let text = format!(
                "{profile}: {restart}the mounts return to snapshot {snapshot}; their data is kept as a snapshot"
            );
            on(profile, Reason::VolumeChanged, text)
        }
        _ => return None,
    }])
}

/// The volumes that lose their mount or their profile.
pub(super) fn kept_volumes(state: &State, operation: &Operation) -> Option<Vec<Disruption>> {
    let (name, mounts) = match operation {
        Operation::UpdateProfile { name, application, .. } => (name, Some(&application.mounts)),
        Operation::DeleteProfile { name, .. }
        | Operation::Delete { key: ResourceKey { kind: ResourceKind::Profile, name }, .. } => (name, None),
        _ => return None,
    };
    let profile = &state.profiles().get(name)?.value;
    let is_left = |mount: &Name, snapshot: Option<&Name>| {
        let is_removed = |mounts: &std::collections::BTreeMap<Name, _>| !mounts.contains_key(mount);
        mounts.is_none_or(|mounts| {
            snapshot.is_none() && profile.application.mounts.contains_key(mount) && is_removed(mounts)
        })
    };
    let left = profile.storage.references().filter(|(_, mount, snapshot)| is_left(mount, *snapshot));
    let left = left.filter(|(volume, ..)| state.volumes().get(*volume).is_some_and(|volume| volume.bytes > 0));
    let kept = |(volume, ..): (&Name, &Name, Option<&Name>)| {
        let text =
            format!("{name}: volume {volume} stays on the array; see `twinrail volume attach` and `volume delete`");
        warning(format!("volumes/{volume}"), Reason::VolumeKept, text)
    };
    Some(left.map(kept).collect())
}
