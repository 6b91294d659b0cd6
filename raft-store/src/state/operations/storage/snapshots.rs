//! Taking, restoring and deleting the snapshots of a profile.
//!
//! ```text
//!   CreateSnapshot  ──▶ Attempt ──▶ Complete          the leader freezes, calls the driver and thaws in between
//!                         ▲  │
//!                         └──┘ new volumes each time, because a late call may still create the previous ones
//!   RestoreSnapshot ──▶ the copies are mapped ──▶ Halt ──▶ Switch
//! ```
//!
//! `Abandon` ends either. Until `Switch`, the profile's own volumes are not touched.

use std::collections::BTreeMap;

use twinrail_proto::domain::{
    Attachment, JobKind, Name, Origin, Profile, Revision, Snapshot, SnapshotPart, StorageAction, StorageGoal,
    StorageJob, TaskResult,
};

use super::checks::{check_driver, check_idle, check_not_copied, refused, snapshot_of};
use super::mounts::forget_luns;
use crate::state::draft::Draft;
use crate::state::limits::MAX_SNAPSHOTS;
use crate::state::stored_resource::StoredResource;
use crate::state::{JobStep, Rejection};

pub(super) fn create(draft: &mut Draft<'_>, name: &Name, snapshot: &Name) -> Result<(), Rejection> {
    let profile = draft.require::<Profile>(name)?;
    if profile.storage.snapshots.contains_key(snapshot) {
        return Err(refused(format!("profile '{name}' already has a snapshot '{snapshot}'")));
    }
    let volumes = volumes_of(draft, profile)?;
    let is_blank = |mount: &Name| {
        let Attachment { place, is_new, .. } = profile.storage.volumes[mount];
        let is_unused = place.is_some_and(|(adapter, lun)| profile.lun_record(adapter, lun.get().into()).is_none());
        is_new && is_unused && !profile.application.mounts[mount].raw
    };
    if let Some(mount) = volumes.keys().find(|mount| is_blank(mount)) {
        return Err(refused(format!("mount '{mount}' has no file system yet; deploy profile '{name}' first")));
    }
    begin(draft, name, snapshot, JobKind::Snapshot { attempts: 0 }, BTreeMap::new())
}

pub(super) fn restore(draft: &mut Draft<'_>, name: &Name, snapshot: &Name) -> Result<(), Rejection> {
    let profile = draft.require::<Profile>(name)?;
    let parts = snapshot_of(profile, snapshot)?.parts.clone();
    let present = volumes_of(draft, profile)?;
    if !present.keys().eq(parts.keys()) {
        let mounts: Vec<&str> = parts.keys().map(Name::as_str).collect();
        return Err(refused(format!(
            "snapshot '{snapshot}' has the mounts {}, but profile '{name}' has others now; change its mounts, or use \
             `twinrail profile clone`",
            mounts.join(", ")
        )));
    }
    let mut copies = BTreeMap::new();
    for (mount, SnapshotPart { volume: source, mount: _ }) in parts {
        let replaced = draft.volume(&present[&mount])?.clone();
        if draft.volume(&source)?.san != replaced.san {
            return Err(refused(format!("mount '{mount}' was on another SAN when snapshot '{snapshot}' was taken")));
        }
        let copy = draft.new_volume(name, &mount, replaced.san, Origin::CopyOf(source))?;
        draft.edit_volume(&copy)?.want(replaced.wanted_bytes, replaced.wanted_initiator);
        copies.insert(mount, copy);
    }
    begin(draft, name, snapshot, JobKind::Restore { halted_since: None }, copies)
}

/// The volume of each writable mount, if a snapshot can cover them all now.
fn volumes_of(draft: &Draft<'_>, profile: &Profile) -> Result<BTreeMap<Name, Name>, Rejection> {
    let name = &profile.name;
    check_idle(profile)?;
    if profile.storage.snapshots.len() >= MAX_SNAPSHOTS {
        let what = format!("snapshots of {}", Profile::key(name));
        return Err(Rejection::LimitReached { field: None, what, limit: MAX_SNAPSHOTS });
    }
    let mut volumes = BTreeMap::new();
    for (mount, settings) in profile.application.mounts.iter().filter(|(_, mount)| !mount.read_only) {
        let Some(attachment) = settings.size.and(profile.storage.volumes.get(mount)) else {
            return Err(refused(format!(
                "a snapshot covers all mounts of a profile, but no driver has created the volume of '{mount}'; use \
                 `twinrail profile freeze {name}` and the array's own snapshots"
            )));
        };
        if attachment.place.is_none() {
            return Err(refused(format!("the volume of mount '{mount}' is not ready; see `twinrail volume list`")));
        }
        check_driver(draft, &draft.volume(&attachment.volume)?.san)?;
        volumes.insert(mount.clone(), attachment.volume.clone());
    }
    if volumes.is_empty() { Err(refused(format!("profile '{name}' has no writable mount"))) } else { Ok(volumes) }
}

fn begin(
    draft: &mut Draft<'_>,
    profile: &Name,
    snapshot: &Name,
    kind: JobKind,
    volumes: BTreeMap<Name, Name>,
) -> Result<(), Rejection> {
    let action = match kind {
        JobKind::Snapshot { .. } => StorageAction::Snapshot(snapshot.clone()),
        JobKind::Restore { .. } => StorageAction::Restore(snapshot.clone()),
    };
    let subject = Some(Profile::key(profile));
    draft.extras.storage_goal = Some(StorageGoal { action, subject, volumes: volumes.values().cloned().collect() });
    let job = StorageJob { task: draft.revision, snapshot: snapshot.clone(), kind, volumes };
    draft.edit::<Profile>(profile)?.storage.job = Some(Box::new(job));
    Ok(())
}

pub(super) fn delete(draft: &mut Draft<'_>, name: &Name, snapshot: &Name) -> Result<(), Rejection> {
    let profile = draft.require::<Profile>(name)?;
    check_idle(profile)?;
    let volumes: Vec<Name> = snapshot_of(profile, snapshot)?.parts.values().map(|part| part.volume.clone()).collect();
    for volume in &volumes {
        check_not_copied(draft, volume)?;
        check_driver(draft, &draft.volume(volume)?.san)?;
        draft.edit_volume(volume)?.doom();
    }
    draft.edit::<Profile>(name)?.storage.snapshots.remove(snapshot);
    let action = StorageAction::DeleteSnapshot(snapshot.clone());
    draft.extras.storage_goal = Some(StorageGoal { action, subject: Some(Profile::key(name)), volumes });
    Ok(())
}

pub(super) fn advance(draft: &mut Draft<'_>, name: &Name, task: Revision, step: &JobStep) -> Result<(), Rejection> {
    let stale = || refused(format!("task t-{task} is not at this step"));
    let mut job = *draft.edit::<Profile>(name)?.storage.job.take().filter(|job| job.task == task).ok_or_else(stale)?;
    let is_deployed = draft.require::<Profile>(name)?.binding.is_some();
    match (step, job.kind) {
        (JobStep::Attempt, JobKind::Snapshot { attempts }) => {
            discard(draft, &job)?;
            job.kind = JobKind::Snapshot { attempts: attempts + 1 };
            job.volumes.clear();
            for (mount, source) in volumes_of(draft, draft.require(name)?)? {
                let san = draft.volume(&source)?.san.clone();
                let part = draft.new_volume(name, &mount, san, Origin::Snapshot)?;
                job.volumes.insert(mount, part);
            }
        }
        (JobStep::Halt, JobKind::Restore { halted_since: None }) => {
            job.kind = JobKind::Restore { halted_since: Some(draft.revision) };
        }
        (JobStep::Complete { bytes, pause_ms, if_match }, JobKind::Snapshot { attempts: 1.. }) => {
            draft.check_etag::<Profile>(name, Some(*if_match))?;
            for (mount, part) in &job.volumes {
                draft.edit_volume(part)?.bytes = *bytes.get(mount).ok_or_else(stale)?;
            }
            draft.extras.ended_task = Some((task, TaskResult::Succeeded));
            return keep(draft, name, job.snapshot, job.volumes, *pause_ms);
        }
        (JobStep::Switch { if_match }, JobKind::Restore { halted_since }) if halted_since.is_some() || !is_deployed => {
            draft.check_etag::<Profile>(name, Some(*if_match))?;
            if job.volumes.values().any(|copy| draft.volume(copy).is_ok_and(|copy| copy.next_step().is_some())) {
                return Err(stale());
            }
            return switch(draft, name, job);
        }
        (JobStep::Abandon(cause), _) => {
            draft.extras.ended_task = Some((task, TaskResult::Failed(cause.clone())));
            return discard(draft, &job);
        }
        _ => return Err(stale()),
    }
    draft.edit::<Profile>(name)?.storage.job = Some(Box::new(job));
    Ok(())
}

fn discard(draft: &mut Draft<'_>, job: &StorageJob) -> Result<(), Rejection> {
    job.volumes.values().try_for_each(|volume| draft.edit_volume(volume).map(|volume| volume.doom()))
}

/// The replaced volumes become a snapshot as they are, so nothing is copied or deleted.
fn switch(draft: &mut Draft<'_>, name: &Name, job: StorageJob) -> Result<(), Rejection> {
    let mut replaced = BTreeMap::new();
    for (mount, copy) in job.volumes {
        let profile = draft.edit::<Profile>(name)?;
        let former = profile.storage.volumes.insert(mount.clone(), Attachment::new(copy, false));
        let former = former.expect("the mounts do not change during a job");
        forget_luns(profile, former.place);
        draft.edit_volume(&former.volume)?.want(0, None);
        replaced.insert(mount, former.volume);
    }
    // As after `profile start`, the limits on repairs begin again.
    draft.edit::<Profile>(name)?.service_state.started_at = Some(draft.revision);
    keep(draft, name, Name::new(format!("before-restore-{}", job.task)).expect("it is a name"), replaced, 0)
}

fn keep(
    draft: &mut Draft<'_>,
    name: &Name,
    snapshot: Name,
    volumes: BTreeMap<Name, Name>,
    pause_ms: u64,
) -> Result<(), Rejection> {
    let created = draft.now;
    let profile = draft.edit::<Profile>(name)?;
    let part = |(mount, volume)| {
        let settings = profile.application.mounts[&mount].clone();
        (mount, SnapshotPart { volume, mount: settings })
    };
    let parts = volumes.into_iter().map(part).collect();
    profile.storage.snapshots.insert(snapshot, Snapshot { created, pause_ms, parts });
    Ok(())
}
