//! What several operations on volumes require.

use twinrail_proto::domain::{JobKind, Name, Origin, Profile, San, Snapshot};

use crate::state::Rejection;
use crate::state::draft::Draft;

pub(super) fn refused(problem: String) -> Rejection {
    Rejection::StorageRefused { problem }
}

pub(super) fn check_driver(draft: &Draft<'_>, san: &Name) -> Result<(), Rejection> {
    let problem = || format!("SAN '{san}' has no driver; name one with `twinrail san update {san} --driver NAME`");
    draft.require::<San>(san)?.driver.as_ref().map(drop).ok_or_else(|| refused(problem()))
}

pub(super) fn check_idle(profile: &Profile) -> Result<(), Rejection> {
    let Some(job) = &profile.storage.job else { return Ok(()) };
    let verb = if matches!(job.kind, JobKind::Snapshot { .. }) { "taking" } else { "restoring" };
    Err(refused(format!(
        "profile '{}' is {verb} the snapshot '{}'; retry after `twinrail task wait t-{}`",
        profile.name, job.snapshot, job.task
    )))
}

pub(super) fn snapshot_of<'p>(profile: &'p Profile, name: &Name) -> Result<&'p Snapshot, Rejection> {
    let unknown = || Rejection::StorageNotFound { what: format!("snapshot '{name}' of profile '{}'", profile.name) };
    profile.storage.snapshots.get(name).ok_or_else(unknown)
}

/// A volume must stay as it is until its copies exist.
pub(super) fn check_not_copied(draft: &Draft<'_>, source: &Name) -> Result<(), Rejection> {
    let origin = Origin::CopyOf(source.clone());
    let mut volumes = draft.storage().volumes.iter();
    match volumes.find(|(_, volume)| volume.origin == origin && volume.bytes == 0 && volume.wanted_bytes > 0) {
        Some((copy, _)) => Err(refused(format!("volume '{source}' is being copied to '{copy}'; retry afterwards"))),
        None => Ok(()),
    }
}
