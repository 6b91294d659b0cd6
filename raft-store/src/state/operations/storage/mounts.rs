//! Keeps the volumes in step with the mounts that have a size. This runs after every operation, because templates,
//! batches, vHBAs and SANs change mounts too.

use std::collections::BTreeSet;

use twinrail_proto::domain::{
    AdapterId, Attachment, LunNumber, Memory, Mount, Name, Origin, Profile, San, StorageAction, StorageGoal, Wwn,
};

use super::checks::{check_driver, check_idle, refused};
use crate::state::draft::Draft;
use crate::state::stored_resource::StoredResource;
use crate::state::{Operation, Rejection};

pub(in crate::state::operations) fn settle(draft: &mut Draft<'_>, operation: &Operation) -> Result<(), Rejection> {
    let mut names: BTreeSet<Name> = follow_sans(draft)?.into_iter().collect();
    names.extend(draft.touched::<Profile>().filter(|name| is_concerned(draft, name)).cloned());
    let mut provisioned = Vec::new();
    for name in names {
        let volumes = follow_profile(draft, &name, matches!(operation, Operation::UpdateProfile { .. }))?;
        provisioned.extend((!volumes.is_empty()).then_some((name, volumes)));
    }
    if !provisioned.is_empty() {
        let subject = (provisioned.len() == 1).then(|| Profile::key(&provisioned[0].0));
        let volumes = provisioned.into_iter().flat_map(|(_, volumes)| volumes).collect();
        draft.extras.storage_goal.get_or_insert(StorageGoal { action: StorageAction::Provision, subject, volumes });
    }
    Ok(())
}

fn is_concerned(draft: &Draft<'_>, name: &Name) -> bool {
    let is_renamed = draft.extras.renamed_profile.as_ref().is_some_and(|(from, _)| from == name);
    let profile = draft.get::<Profile>(name).or(before(draft, name).filter(|_| !is_renamed));
    profile.is_some_and(|it| !it.storage.is_empty() || it.application.mounts.values().any(|mount| mount.size.is_some()))
}

fn before<'a>(draft: &Draft<'a>, name: &Name) -> Option<&'a Profile> {
    let former = draft.extras.renamed_profile.as_ref().filter(|(_, to)| to == name).map_or(name, |(from, _)| from);
    draft.record().profiles.get(former).map(|stored| &stored.value)
}

/// Returns the profiles whose initiator names have changed.
fn follow_sans(draft: &mut Draft<'_>) -> Result<Vec<Name>, Rejection> {
    let mut profiles = Vec::new();
    for name in draft.touched::<San>().cloned().collect::<Vec<_>>() {
        let Some(former) = draft.record().sans.get(&name).map(|stored| &stored.value) else { continue };
        let volumes = draft.storage().volumes.iter().filter(|(_, volume)| volume.san == name);
        let volumes: Vec<Name> = volumes.map(|(volume, _)| volume.clone()).collect();
        let any = Wwn::new(1 << 61).expect("it is a WWN");
        match (draft.get::<San>(&name), draft.extras.renamed_san.clone()) {
            _ if volumes.is_empty() => {}
            (Some(san), _) if san.initiator(any) == former.initiator(any) => {}
            (Some(_), _) => profiles.extend(draft.names_where::<Profile>(|it| !it.storage.volumes.is_empty())),
            (None, Some((_, to))) => volumes.iter().for_each(|it| draft.edit_storage().volumes[it].san.clone_from(&to)),
            (None, None) => forget_san(draft, former, &volumes)?,
        }
    }
    Ok(profiles)
}

/// Without a driver, the volumes can no longer be deleted. They stay on the array.
fn forget_san(draft: &mut Draft<'_>, san: &San, volumes: &[Name]) -> Result<(), Rejection> {
    let references = draft.all::<Profile>().flat_map(|profile| profile.storage.references());
    let used: BTreeSet<&Name> = references.map(|(volume, ..)| volume).collect();
    let kept = volumes.iter().filter(|volume| san.driver.is_some() || used.contains(volume));
    draft.check_unreferenced(San::key(&san.name), kept.map(|volume| format!("volumes/{volume}")))?;
    volumes.iter().for_each(|volume| _ = draft.edit_storage().volumes.remove(volume));
    Ok(())
}

/// Returns the volumes that have new work for the driver. `is_retry`: a step that has failed counts as new.
fn follow_profile(draft: &mut Draft<'_>, name: &Name, is_retry: bool) -> Result<Vec<Name>, Rejection> {
    let before = before(draft, name);
    let Some(mut profile) = draft.get::<Profile>(name).cloned() else {
        let deleted = before.expect("only a profile that existed is concerned");
        check_idle(deleted)?;
        deleted
            .storage
            .volumes
            .values()
            .try_for_each(|it| draft.edit_volume(&it.volume).map(|it| _ = it.want(0, None)))?;
        return Ok(Vec::new());
    };
    check_clone(draft, &profile)?;
    let mut provisioned = Vec::new();
    for (mount_name, mount) in profile.application.mounts.clone() {
        let former = before.and_then(|before| before.application.mounts.get(&mount_name));
        if former.is_some_and(|former| former.size.is_some() != mount.size.is_some()) {
            return Err(refused(format!(
                "mount '{mount_name}' of profile '{name}' cannot change between a size and a LUN, because that would \
                 be another disk; remove the mount first, which keeps its data"
            )));
        }
        if mount.size.is_some() {
            provisioned.extend(provide(draft, &mut profile, &mount_name, former, is_retry)?);
        }
    }
    release_unmounted(draft, &mut profile)?;
    if !provisioned.is_empty() || before.is_some_and(|before| before.application.mounts != profile.application.mounts) {
        check_idle(&profile)?;
    }
    draft.put(profile);
    Ok(provisioned)
}

/// On the server's network, the service of a clone would find the files of its original.
fn check_clone(draft: &Draft<'_>, profile: &Profile) -> Result<(), Rejection> {
    let Some(original) = profile.storage.original.as_ref().filter(|_| !profile.application.settings.own_network) else {
        return Ok(());
    };
    if profile.name_there() == original {
        return Ok(());
    }
    let has_changed = before(draft, &profile.name).is_some_and(|before| before.application.settings.own_network);
    let problem = format!("profile '{}' is a clone of '{original}', so it needs its own network", profile.name);
    if has_changed { Err(refused(problem)) } else { Ok(()) }
}

/// Returns the mount's volume if it has new work for the driver.
fn provide(
    draft: &mut Draft<'_>,
    profile: &mut Profile,
    name: &Name,
    former: Option<&Mount>,
    is_retry: bool,
) -> Result<Option<Name>, Rejection> {
    let mount = &profile.application.mounts[name];
    let size = mount.size.unwrap_or_default();
    let vhba = &profile.vhbas[&mount.vhba];
    let initiator = draft.require::<San>(&vhba.san)?.initiator(vhba.wwpn);
    if !profile.storage.volumes.contains_key(name) {
        let volume = draft.new_volume(&profile.name, name, vhba.san.clone(), Origin::Blank)?;
        profile.storage.volumes.insert(name.clone(), Attachment::new(volume, true));
    }
    let attachment = profile.storage.volumes[name].clone();
    let mut volume = draft.volume(&attachment.volume)?.clone();
    let refuse = |problem: String| Err(refused(format!("mount '{name}' of profile '{}' {problem}", profile.name)));
    if volume.san != vhba.san {
        return refuse(format!("has its volume on SAN '{}', so it needs a vHBA there", volume.san));
    }
    if size < volume.bytes && former.is_some_and(|former| mount.size < former.size) {
        return refuse(format!("has a volume of {}, which cannot shrink", Memory::roughly(volume.bytes)));
    }
    let is_remapped = volume.wanted_initiator.as_ref().is_some_and(|wanted| *wanted != initiator);
    if is_remapped && profile.binding.is_some() {
        return refuse("cannot get another vHBA or WWPN while the profile is deployed".to_owned());
    }
    let has_work = volume.want(size, Some(initiator)) || is_retry && volume.problem.take().is_some();
    let place = volume.lun().map(|lun| (vhba.id, lun));
    let san = volume.san.clone();
    if place != attachment.place {
        forget_luns(profile, attachment.place.into_iter().chain(place));
    }
    profile.storage.volumes.insert(name.clone(), Attachment { place, bytes: volume.bytes, ..attachment.clone() });
    if !has_work {
        return Ok(None);
    }
    check_driver(draft, &san)?;
    *draft.edit_volume(&attachment.volume)? = volume;
    Ok(Some(attachment.volume))
}

/// The volume of a removed mount stays mapped until the server has written it out, and has given up its claim.
fn release_unmounted(draft: &mut Draft<'_>, profile: &mut Profile) -> Result<(), Rejection> {
    for (name, Attachment { volume, place, .. }) in profile.storage.volumes.clone() {
        let record = place.and_then(|(adapter, lun)| profile.lun_record(adapter, lun.get().into()));
        let has_mount = profile.application.mounts.get(&name).is_some_and(|mount| mount.size.is_some());
        if !has_mount && record.is_none_or(|record| !record.is_writer) {
            draft.edit_volume(&volume)?.want(0, None);
            profile.storage.volumes.remove(&name);
            forget_luns(profile, place);
        }
    }
    Ok(())
}

/// The array may give these numbers to other volumes.
pub(super) fn forget_luns(profile: &mut Profile, places: impl IntoIterator<Item = (AdapterId, LunNumber)>) {
    for (adapter, lun) in places {
        let is_other = |other, number| other != adapter || number != u32::from(lun.get());
        profile.lun_records.retain(|record| is_other(record.adapter, record.lun));
        profile.volumes.retain(|volume| is_other(volume.source.adapter, volume.source.lun));
    }
}
