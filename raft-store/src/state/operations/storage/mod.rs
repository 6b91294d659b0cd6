//! Managed volumes and snapshots.
//!
//! Only a request to delete, or the end of a job that has not used its volumes, dooms a volume. Everything else leaves
//! it in the table.

mod checks;
mod clones;
mod mounts;
mod snapshots;
mod volumes;

use twinrail_proto::domain::Profile;

use crate::state::draft::Draft;
use crate::state::{Rejection, StorageChange};
pub(super) use mounts::settle;

pub(super) fn run(draft: &mut Draft<'_>, change: &StorageChange) -> Result<(), Rejection> {
    match change {
        StorageChange::CreateSnapshot { profile, snapshot } => snapshots::create(draft, profile, snapshot),
        StorageChange::RestoreSnapshot { profile, snapshot } => snapshots::restore(draft, profile, snapshot),
        StorageChange::DeleteSnapshot { profile, snapshot } => snapshots::delete(draft, profile, snapshot),
        StorageChange::AdvanceJob { profile, task, step } => snapshots::advance(draft, profile, *task, step),
        StorageChange::CloneProfile(spec) => clones::create(draft, spec),
        StorageChange::AttachVolume { volume, unknown, profile, mount, raw } => {
            volumes::adopt(draft, volume, unknown.as_ref());
            volumes::attach(draft, volume, profile, mount, *raw)
        }
        StorageChange::DeleteVolume { volume, unknown } => {
            volumes::adopt(draft, volume, unknown.as_ref());
            volumes::delete(draft, volume)
        }
        StorageChange::RecordStep { volume, result } => volumes::record(draft, volume, result),
        StorageChange::NoteFreeze { profile } => match draft.require::<Profile>(profile)? {
            found if found.binding.is_none() => Err(Rejection::NotBound { profile: profile.clone() }),
            found if found.application.mounts.values().all(|mount| mount.read_only) => {
                Err(checks::refused(format!("profile '{profile}' has no writable mount")))
            }
            found => checks::check_idle(found),
        },
    }
}
