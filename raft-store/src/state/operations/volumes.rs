//! The volumes of a profile's mounts. A record lasts until its mount is removed or gets another source.

use twinrail_proto::domain::{Name, Profile, Revision, Volume};

use super::checks::invalid;
use super::claims::is_disk_name;
use crate::state::Rejection;
use crate::state::draft::Draft;
use crate::state::limits::MAX_MOUNTS;

/// A server cannot replace a recorded volume.
pub(super) fn record(draft: &mut Draft<'_>, profile: &Name, found: &[Volume]) -> Result<(), Rejection> {
    if found.len() > MAX_MOUNTS || !found.iter().all(|volume| volume.name.as_deref().is_some_and(is_disk_name)) {
        return Err(invalid("volumes", "too many volumes, or an invalid disk name"));
    }
    let volumes = &mut draft.edit::<Profile>(profile)?.volumes;
    for volume in found {
        match volumes.iter_mut().find(|known| known.source == volume.source) {
            Some(known) => known.name = known.name.take().or(volume.name.clone()),
            None => volumes.push(volume.clone()),
        }
    }
    Ok(())
}

/// The other partitions of the LUN have changed with it.
pub(super) fn accept(
    draft: &mut Draft<'_>,
    profile: &Name,
    mount: &Name,
    if_match: Option<Revision>,
) -> Result<(), Rejection> {
    draft.check_etag::<Profile>(profile, if_match)?;
    let sources = draft.require::<Profile>(profile)?.mount_sources();
    let Some(&(_, source)) = sources.iter().find(|(name, _)| *name == mount.as_str()) else {
        return Err(invalid(
            "mount",
            format!("profile '{profile}' has no mount '{mount}'; see `twinrail profile show {profile}`"),
        ));
    };
    let volumes = &mut draft.edit::<Profile>(profile)?.volumes;
    volumes.retain(|volume| !volume.source.is_same_lun(source));
    volumes.push(Volume { source, name: None });
    // As after `profile start`, the server reports its progress again, and its limits on repairs begin again.
    draft.edit::<Profile>(profile)?.service_state.started_at = Some(draft.revision);
    Ok(())
}

/// Runs after every operation, because a template or a vHBA can also change a mount's source.
pub(super) fn forget_unused(draft: &mut Draft<'_>) -> Result<(), Rejection> {
    let edited = draft.edited::<Profile>().filter(|profile| !profile.volumes.is_empty());
    for name in edited.map(|profile| profile.name.clone()).collect::<Vec<_>>() {
        let profile = draft.edit::<Profile>(&name)?;
        let sources: Vec<_> = profile.mount_sources().into_iter().map(|(_, source)| source).collect();
        profile.volumes.retain(|volume| sources.contains(&volume.source));
    }
    Ok(())
}
