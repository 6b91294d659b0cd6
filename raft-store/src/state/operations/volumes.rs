//! The volumes of a profile's mounts. A record lasts until its mount is removed.

use std::collections::BTreeMap;

use twinrail_proto::domain::{LunNumber, MountSource, Name, Profile, Revision, Volume, is_worldwide_volume};

use super::checks::invalid;
use super::claims::is_disk_name;
use super::luns;
use crate::state::disks::targets;
use crate::state::draft::Draft;
use crate::state::limits::MAX_MOUNTS;
use crate::state::{Rejection, rules};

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
    if draft.rules >= rules::VOLUMES_OF_LUNS {
        luns::accept(draft, profile, source.adapter, source.lun)?;
    }
    expect_any_volume(draft, profile, source)
}

/// A mount that has no volume yet may still format the LUN.
pub(super) fn accept_lun(
    draft: &mut Draft<'_>,
    profile: &Name,
    vhba: &Name,
    lun: LunNumber,
    if_match: Option<Revision>,
) -> Result<(), Rejection> {
    draft.check_etag::<Profile>(profile, if_match)?;
    let found = draft.require::<Profile>(profile)?;
    let Some(adapter) = found.vhbas.get(vhba).map(|vhba| vhba.id) else {
        let text = format!("profile '{profile}' has no vHBA '{vhba}'; see `twinrail profile show {profile}`");
        return Err(invalid("vhba", text));
    };
    let whole = MountSource { adapter, lun: lun.get().into(), partition: 0 };
    let mounted = found.volumes.iter().map(|volume| volume.source).find(|source| source.is_same_lun(whole));
    luns::accept(draft, profile, adapter, whole.lun)?;
    mounted.map_or(Ok(()), |source| expect_any_volume(draft, profile, source))
}

fn expect_any_volume(draft: &mut Draft<'_>, profile: &Name, source: MountSource) -> Result<(), Rejection> {
    let volumes = &mut draft.edit::<Profile>(profile)?.volumes;
    volumes.retain(|volume| !volume.source.is_same_lun(source));
    volumes.push(Volume { source, name: None, target: None });
    // As after `profile start`, the server reports its progress again, and its limits on repairs begin again.
    draft.edit::<Profile>(profile)?.service_state.started_at = Some(draft.revision);
    Ok(())
}

/// A mount that gets another source takes its record along, so it neither formats nor uses another volume there.
pub(super) fn follow_mounts(draft: &mut Draft<'_>) -> Result<(), Rejection> {
    let edited = draft.edited::<Profile>().filter(|profile| !profile.volumes.is_empty());
    for name in edited.map(|profile| profile.name.clone()).collect::<Vec<_>>() {
        let Some(before) = draft.base.profiles().get(&name).map(|found| &found.value) else { continue };
        let former_sources: BTreeMap<_, _> = before.mount_sources().into_iter().collect();
        let profile = draft.require::<Profile>(&name)?;
        let carry = |(mount, source): (&str, MountSource)| {
            let former = *former_sources.get(mount).filter(|former| **former != source)?;
            // The cluster itself decides which volume a mount with a size has.
            if profile.application.mounts.iter().any(|(name, it)| name.as_str() == mount && it.size.is_some()) {
                return None;
            }
            let Volume { name, target, .. } = volume_of(before, former)?;
            let is_local = name.as_deref().is_some_and(|name| !is_worldwide_volume(name));
            let present = targets(draft.record(), before, former.adapter).first().map(|target| (*target).to_owned());
            Some(Volume { source, name, target: target.or(present).filter(|_| is_local) })
        };
        let carried: Vec<Volume> = profile.mount_sources().into_iter().filter_map(carry).collect();
        for volume in carried {
            let volumes = &mut draft.edit::<Profile>(&name)?.volumes;
            volumes.retain(|known| known.source != volume.source);
            volumes.push(volume);
        }
    }
    Ok(())
}

/// An acceptance applies to all partitions of its LUN.
fn volume_of(profile: &Profile, source: MountSource) -> Option<Volume> {
    let own = profile.volumes.iter().find(|volume| volume.source == source);
    let accepted = || profile.volumes.iter().find(|volume| volume.source.is_same_lun(source) && volume.name.is_none());
    own.or_else(accepted).cloned()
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
