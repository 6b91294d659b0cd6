//! Which LUNs a profile claims and releases, given what its server reports.

use std::collections::{BTreeMap, BTreeSet};

use twinrail_proto::domain::{AdapterId, FoundLun, LunClaims, LunRecord, Profile};
use twinrail_raft_store::state::{LunRefusal, State};

/// A disk that a server has identified.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SeenLun {
    /// As in [`FoundLun::volume`].
    pub volume: String,
    /// The LUN is missing or another volume now, and `volume` is what it was.
    pub is_absent: bool,
    pub awaits_claim: bool,
    pub has_key: bool,
}

/// The disks of each vHBA that the server has reported, by LUN.
pub type SeenLuns = BTreeMap<AdapterId, BTreeMap<u32, SeenLun>>;

#[derive(Debug, Default)]
pub struct Decision<'a> {
    pub claims: LunClaims,
    pub refused: Vec<(FoundLun, LunRefusal<'a>)>,
}

/// `mounted`: the [disks of mounts](twinrail_proto::domain::Claims::disks) that the server has or wants.
pub fn decide<'a>(state: &'a State, profile: &Profile, seen: &SeenLuns, mounted: &BTreeSet<String>) -> Decision<'a> {
    let mut decision = Decision::default();
    for found in present(seen).filter(|found| lacks_claim(profile, found, &seen[&found.adapter][&found.lun], mounted)) {
        match state.check_lun_claim(profile, &found) {
            Ok(()) => decision.claims.claimed.push(found),
            Err(refusal) => decision.refused.push((found, refusal)),
        }
    }
    let released = profile.lun_records.iter().filter(|record| is_given_up(profile, record, seen, mounted));
    decision.claims.released = released.map(|record| (record.adapter, record.lun)).collect();
    decision
}

/// The LUNs to claim when an upgrade from 0.5 is finalised. Nothing has recorded who writes a disk without a mount, so
/// all profiles that see it share it.
pub fn at_upgrade(state: &State, seen: &SeenLuns) -> Vec<FoundLun> {
    let is_mounted = |found: &FoundLun| {
        let mounted = |profile: &Profile| Some(is_mounted_as(profile, found, &profile.binding.as_ref()?.claims.disks));
        state.adapter(found.adapter).and_then(|(profile, _)| mounted(profile)) == Some(true)
    };
    let mut by_volume: BTreeMap<String, Vec<FoundLun>> = BTreeMap::new();
    for found in present(seen) {
        by_volume.entry(found.volume.clone()).or_default().push(found);
    }
    let mut claims = Vec::new();
    for namesakes in by_volume.values() {
        let mounts: Vec<&FoundLun> = namesakes.iter().filter(|found| is_mounted(found)).collect();
        for found in namesakes {
            let has_other_mount = mounts.iter().any(|other| state.is_disk_of_two_profiles(found, other));
            if is_mounted(found) {
                // Two profiles could mount different partitions of a LUN with a local name.
                claims.push(FoundLun { is_shared: has_other_mount, ..found.clone() });
            } else if !has_other_mount && namesakes.iter().any(|other| state.is_disk_of_two_profiles(found, other)) {
                claims.push(FoundLun { is_shared: true, ..found.clone() });
            }
        }
    }
    claims
}

fn present(seen: &SeenLuns) -> impl Iterator<Item = FoundLun> {
    seen.iter().flat_map(|(&adapter, luns)| {
        let present = luns.iter().filter(|(_, seen)| !seen.is_absent);
        present.map(move |(&lun, seen)| FoundLun { adapter, lun, volume: seen.volume.clone(), is_shared: seen.has_key })
    })
}

/// A key claims the LUN at once, so that a profile without a key cannot become its only writer first.
fn lacks_claim(profile: &Profile, found: &FoundLun, seen: &SeenLun, mounted: &BTreeSet<String>) -> bool {
    match profile.lun_record(found.adapter, found.lun).filter(|record| record.is_writer) {
        Some(record) => seen.has_key && !record.is_shared,
        None => seen.awaits_claim || seen.has_key || is_mounted_as(profile, found, mounted),
    }
}

/// Whether the LUN has a mount that the server has begun to write, or is about to.
fn is_mounted_as(profile: &Profile, found: &FoundLun, mounted: &BTreeSet<String>) -> bool {
    profile.mounts_for_writing(found.adapter, found.lun) && mounted.iter().any(|disk| is_on(disk, &found.volume))
}

/// Whether the server has closed a LUN that is now hidden, or has unmounted the last mount of it.
fn is_given_up(profile: &Profile, record: &LunRecord, seen: &SeenLuns, mounted: &BTreeSet<String>) -> bool {
    let LunRecord { adapter, lun, volume: Some(volume), is_writer: true, .. } = record else { return false };
    let is_hidden = profile.vhba_with_id(*adapter).is_some_and(|vhba| vhba.luns.is_hidden(*lun));
    let is_closed = is_hidden && seen.get(adapter).is_some_and(|luns| !luns.contains_key(lun));
    let mut unmounted = profile.binding.iter().flat_map(|binding| binding.claims.disks.difference(mounted));
    let is_unmounted = unmounted.any(|disk| is_on(disk, volume)) && !profile.mounts_for_writing(*adapter, *lun);
    is_closed || is_unmounted && !record.is_shared
}

/// Whether a mount's disk has the designator of this volume.
pub fn is_on(disk: &str, volume: &str) -> bool {
    disk.split('/').next() == volume.split('/').next()
}

#[cfg(test)]
mod tests;
