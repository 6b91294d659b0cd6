//! Operations on one volume.

use twinrail_proto::domain::{
    ArrayVolume, Attachment, LunNumber, Mapping, Mount, Name, Origin, Profile, San, StorageAction, StorageGoal,
};

use super::checks::{check_driver, check_not_copied, refused};
use crate::state::draft::Draft;
use crate::state::stored_resource::StoredResource;
use crate::state::{Rejection, StepResult, UnknownVolume};

/// Records a volume that the former cluster has created. Whatever mapping it has is removed.
pub(super) fn adopt(draft: &mut Draft<'_>, name: &Name, unknown: Option<&UnknownVolume>) {
    let Some(UnknownVolume { san, listed }) = unknown.filter(|_| draft.volume(name).is_err()) else { return };
    let origin = if listed.snapshot { Origin::Snapshot } else { Origin::Blank };
    let mapping = listed.initiator.clone().map(|initiator| Mapping { is_ending: true, ..Mapping::to(initiator) });
    let volume = ArrayVolume { bytes: listed.bytes, mapping, ..ArrayVolume::new(san.clone(), origin, draft.now) };
    draft.edit_storage().volumes.insert(name.clone(), volume.into());
}

pub(super) fn attach(
    draft: &mut Draft<'_>,
    name: &Name,
    profile: &Name,
    mount: &Name,
    raw: bool,
) -> Result<(), Rejection> {
    check_unused(draft, name)?;
    let ArrayVolume { san, origin, bytes, is_doomed, .. } = draft.volume(name)?.clone();
    if is_doomed || bytes == 0 {
        return Err(refused(format!("volume '{name}' was never completed, or is being deleted")));
    }
    let found = draft.require::<Profile>(profile)?;
    if found.application.mounts.contains_key(mount) || found.storage.volumes.contains_key(mount) {
        return Err(refused(format!(
            "profile '{profile}' has a mount '{mount}'; remove it first, which keeps its data"
        )));
    }
    let vhba = found.vhbas.values().find(|vhba| vhba.san == san).map(|vhba| vhba.name.clone());
    let vhba = vhba.ok_or_else(|| refused(format!("profile '{profile}' needs a vHBA on SAN '{san}'")))?;
    let volume = match origin {
        Origin::Snapshot => draft.new_volume(profile, mount, san, Origin::CopyOf(name.clone()))?,
        Origin::Blank | Origin::CopyOf(_) => check_not_copied(draft, name).map(|()| name.clone())?,
    };
    let settings = Mount {
        vhba,
        lun: LunNumber::default(),
        partition: None,
        read_only: false,
        options: Default::default(),
        raw,
        format: None,
        size: Some(bytes),
    };
    let edited = draft.edit::<Profile>(profile)?;
    edited.application.mounts.insert(mount.clone(), settings.with_default_format());
    edited.storage.volumes.insert(mount.clone(), Attachment::new(volume, false));
    Ok(())
}

pub(super) fn delete(draft: &mut Draft<'_>, name: &Name) -> Result<(), Rejection> {
    let san = draft.volume(name)?.san.clone();
    check_unused(draft, name)?;
    check_not_copied(draft, name)?;
    check_driver(draft, &san)?;
    draft.edit_volume(name)?.doom();
    let action = StorageAction::DeleteVolume(name.clone());
    draft.extras.storage_goal =
        Some(StorageGoal { action, subject: Some(San::key(&san)), volumes: vec![name.clone()] });
    Ok(())
}

fn check_unused(draft: &Draft<'_>, name: &Name) -> Result<(), Rejection> {
    for profile in draft.all::<Profile>() {
        let problem = match profile.storage.references().find(|(volume, ..)| *volume == name) {
            Some((_, _, Some(snapshot))) => format!("is part of the snapshot '{snapshot}'"),
            Some((_, mount, None)) => format!("belongs to the mount '{mount}'"),
            None => continue,
        };
        return Err(refused(format!("volume '{name}' {problem} of profile '{}'", profile.name)));
    }
    Ok(())
}

/// A result counts only if it still concerns the volume: what is wanted may have changed during the call.
pub(super) fn record(draft: &mut Draft<'_>, name: &Name, result: &StepResult) -> Result<(), Rejection> {
    let volume = draft.edit_volume(name)?;
    if let StepResult::Listed { is_missing } = result {
        volume.is_missing = *is_missing;
        return Ok(());
    }
    let was_open = volume.mapping.clone().filter(|mapping| mapping.is_visible_to_all);
    volume.problem = None;
    match (result, &mut volume.mapping) {
        (StepResult::Exists { bytes }, _) => volume.bytes = volume.bytes.max(*bytes),
        (StepResult::Mapped { initiator, lun, is_visible_to_all }, Some(mapping))
            if mapping.initiator == *initiator =>
        {
            mapping.lun = Some(*lun);
            mapping.is_visible_to_all = *is_visible_to_all;
        }
        (StepResult::Unmapped { initiator }, Some(mapping)) if mapping.is_ending && mapping.initiator == *initiator => {
            volume.mapping = volume.wanted_initiator.clone().map(Mapping::to);
        }
        (StepResult::Failed(problem), _) => volume.problem = volume.next_step().map(|_| problem.clone()),
        (
            StepResult::Mapped { .. } | StepResult::Unmapped { .. } | StepResult::Deleted | StepResult::Listed { .. },
            _,
        ) => {}
    }
    let is_gone = volume.is_doomed && *result == StepResult::Deleted;
    if was_open != volume.mapping.clone().filter(|mapping| mapping.is_visible_to_all) {
        draft.edit_storage().open_luns_revision = draft.revision;
    }
    if is_gone {
        draft.edit_storage().volumes.remove(name);
    }
    // An edited profile takes its volumes' LUNs and sizes from the table.
    let has_it = |profile: &Profile| profile.storage.volumes.values().any(|attachment| attachment.volume == *name);
    draft.names_where(has_it).iter().try_for_each(|owner| draft.edit::<Profile>(owner).map(drop))
}
