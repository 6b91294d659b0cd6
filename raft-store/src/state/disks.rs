//! Which volume a LUN must be, and which profile may write it.

use std::collections::BTreeSet;

use twinrail_proto::domain::{
    AdapterId, FoundLun, LunRecord, MAX_LUNS, Profile, San, Volume, is_same_volume, is_worldwide_volume,
};

use super::State;
use super::stored_resource::Resources;

/// Why a profile cannot claim a LUN.
#[derive(Clone, Copy, Debug)]
pub enum LunRefusal<'a> {
    Writer(&'a Profile),
    OtherVolume,
    /// The vHBA has [`MAX_LUNS`] records of other LUNs.
    TooMany,
}

impl State {
    pub fn check_lun_claim(&self, profile: &Profile, found: &FoundLun) -> Result<(), LunRefusal<'_>> {
        check_claim(&self.record, profile, found)
    }

    /// The name that a LUN's volume must have.
    pub fn expected_volume(&self, profile: &Profile, record: &LunRecord) -> Option<String> {
        expected_volume(&self.record, profile, record)
    }

    /// The volumes that a profile's mounts must find.
    pub fn expected_mount_volumes(&self, profile: &Profile) -> Vec<Volume> {
        let expect = |Volume { source, name, target }: &Volume| {
            let targets = targets(&self.record, profile, source.adapter);
            let name = name.as_ref().map(|name| qualified(name, target.as_deref(), &targets));
            Volume { source: *source, name, target: None }
        };
        profile.volumes.iter().map(expect).collect()
    }

    /// Whether these LUNs of two different profiles are one disk.
    pub fn is_disk_of_two_profiles(&self, one: &FoundLun, other: &FoundLun) -> bool {
        let Some(((profile, _), (another, _))) = self.adapter(one.adapter).zip(self.adapter(other.adapter)) else {
            return false;
        };
        profile.name != another.name && is_same_disk(&self.record, (profile, one), (another, other))
    }
}

pub(super) fn check_claim<'a>(
    resources: &'a impl Resources,
    profile: &Profile,
    found: &FoundLun,
) -> Result<(), LunRefusal<'a>> {
    let record = profile.lun_record(found.adapter, found.lun);
    let expected = record.and_then(|record| expected_volume(resources, profile, record));
    if expected.is_some_and(|expected| !is_same_volume(&expected, &found.volume)) {
        return Err(LunRefusal::OtherVolume);
    }
    let records = profile.lun_records.iter().filter(|record| record.adapter == found.adapter);
    if record.is_none() && records.count() >= MAX_LUNS {
        return Err(LunRefusal::TooMany);
    }
    other_writer(resources, profile, found).map_or(Ok(()), |writer| Err(LunRefusal::Writer(writer)))
}

/// Another profile that has claimed the disk, unless both share it.
pub(super) fn other_writer<'a>(
    resources: &'a impl Resources,
    profile: &Profile,
    found: &FoundLun,
) -> Option<&'a Profile> {
    let is_shared = found.is_shared || profile.shares_lun(found.adapter, found.lun);
    let conflicts = |other: &Profile, &LunRecord { adapter, lun, ref volume, is_writer, .. }: &LunRecord| {
        let Some(volume) = volume.as_ref().filter(|volume| is_writer && **volume == found.volume) else { return false };
        let claimed = FoundLun { adapter, lun, volume: volume.clone(), is_shared: other.shares_lun(adapter, lun) };
        !(is_shared && claimed.is_shared) && is_same_disk(resources, (profile, found), (other, &claimed))
    };
    let mut others = resources.all::<Profile>().filter(|other| other.name != profile.name);
    others.find(|other| other.lun_records.iter().any(|record| conflicts(other, record)))
}

pub(super) fn targets<'a>(resources: &'a impl Resources, profile: &Profile, adapter: AdapterId) -> BTreeSet<&'a str> {
    let san = profile.vhba_with_id(adapter).and_then(|vhba| resources.get::<San>(&vhba.san));
    san.map(|san| san.kind.targets()).unwrap_or_default()
}

/// A local name counts only at the same target, and a LUN without a designator is known only by its number.
fn is_same_disk(
    resources: &impl Resources,
    (profile, one): (&Profile, &FoundLun),
    (another, other): (&Profile, &FoundLun),
) -> bool {
    let is_same_target = || {
        let san = profile.vhba_with_id(one.adapter).map(|vhba| &vhba.san);
        san == another.vhba_with_id(other.adapter).map(|vhba| &vhba.san)
            || !targets(resources, profile, one.adapter).is_disjoint(&targets(resources, another, other.adapter))
    };
    let is_named = !one.volume.starts_with('/') || one.lun == other.lun;
    one.volume == other.volume && is_named && (is_worldwide_volume(&one.volume) || is_same_target())
}

fn expected_volume(resources: &impl Resources, profile: &Profile, record: &LunRecord) -> Option<String> {
    let targets = targets(resources, profile, record.adapter);
    Some(qualified(record.volume.as_ref()?, record.target.as_deref(), &targets))
}

/// Software targets number their LUNs alike. So a local name from another target gets a form that no LUN has.
fn qualified(name: &str, found_at: Option<&str>, targets: &BTreeSet<&str>) -> String {
    match found_at.filter(|target| !targets.is_empty() && !targets.contains(target)) {
        Some(target) => name.replacen('/', &format!(" at {}/", target.replace('/', "\\")), 1),
        None => name.to_owned(),
    }
}
