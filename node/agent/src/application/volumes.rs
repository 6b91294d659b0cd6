//! A mount uses only the volume that the cluster has recorded for it (safety rule "The same volume").
//!
//! While a file system is mounted, the device daemon holds its I/O if the LUN becomes another volume. The record covers
//! the rest: a move, a reboot, a new deployment, and a new device daemon.

use std::collections::{BTreeMap, BTreeSet};

use twinrail_common::status::reason::problem;
use twinrail_proto::domain::{AdapterId, MountSource, Name, Volume};
use twinrail_proto::grpc::v1::{Problem, Reason};

use super::mounts::Mounted;
use super::plan::{Assigned, Devices, Disk, Granted, Node, Plan};

/// Whether the LUN can still be the mounted volume.
pub fn is_on(mounted: &Mounted, node: &Node) -> bool {
    is_same(&volume_name(mounted), &lun_name(node))
}

/// A worldwide designator, or `DESIGNATOR/UUID/FINGERPRINT`.
fn volume_name(Mounted { cluster_name, fingerprint, .. }: &Mounted) -> String {
    if fingerprint.is_empty() { cluster_name.clone() } else { format!("{cluster_name}/{fingerprint}") }
}

/// The parts of that name that are known before the disk is read.
fn lun_name(node: &Node) -> String {
    format!("{}//{}", node.identity, node.fingerprint).trim_end_matches('/').to_owned()
}

/// An empty part is unknown, as with the device daemon of an earlier release.
fn is_same(recorded: &str, found: &str) -> bool {
    recorded.split('/').zip(found.split('/')).all(|(before, now)| before == now || before.is_empty() || now.is_empty())
}

/// Runs before the disks are read, so that a blank volume is not taken for one that needs to be formatted.
pub fn check_luns(plan: &Plan, devices: &Devices, recorded: &[Volume]) -> Result<(), Problem> {
    for (mount, disk) in &plan.mounts {
        if let Some((name, node)) = name_of(disk.source(), recorded).zip(devices.nodes.get(mount))
            && !is_same(name, &lun_name(node))
        {
            return Err(changed(mount, disk, name, &lun_name(node)));
        }
    }
    Ok(())
}

/// The volumes that must be recorded before they are mounted. Fails if a volume differs from its record.
pub fn unrecorded(mounts: &BTreeMap<Name, Mounted>, recorded: &[Volume]) -> Result<BTreeMap<Name, Volume>, Problem> {
    let mut unrecorded = BTreeMap::new();
    for (mount, mounted) in mounts {
        let source = mounted.disk.source();
        let found = volume_name(mounted);
        match name_of(source, recorded) {
            Some(name) if is_same(name, &found) => {}
            Some(name) => return Err(changed(mount, &mounted.disk, name, &found)),
            None => _ = unrecorded.insert(mount.clone(), Volume { source, name: Some(found) }),
        }
    }
    Ok(unrecorded)
}

/// The LUNs of a vHBA whose disks the device daemon must neither remove nor replace.
pub fn kept_luns(Assigned { plan, granted, .. }: &Assigned, adapter: AdapterId) -> BTreeSet<u16> {
    let sources = plan.mounts.values().map(Disk::source).filter(|source| source.adapter == adapter);
    let kept = sources.filter(|source| granted.as_ref().is_none_or(|granted| is_kept(*source, granted)));
    kept.flat_map(|source| source.lun.try_into()).collect()
}

/// Before the upgrade to 0.5 is finalised, only the claims show that the profile has mounted its disks.
fn is_kept(source: MountSource, granted: &Granted) -> bool {
    let volumes = granted.volumes.as_deref().unwrap_or_default();
    let is_recorded = volumes.iter().any(|volume| volume.source.is_same_lun(source) && volume.name.is_some());
    is_recorded || volumes.is_empty() && !granted.claims.disks.is_empty()
}

fn name_of(source: MountSource, recorded: &[Volume]) -> Option<&str> {
    recorded.iter().find(|volume| volume.source == source)?.name.as_deref()
}

fn changed(mount: &Name, disk: &Disk, recorded: &str, found: &str) -> Problem {
    let text = format!(
        "LUN {} is now the volume {found}, but mount {mount} has used {recorded}. Map that volume again, or run \
         `twinrail profile accept-volume PROFILE {mount}`",
        disk.lun
    );
    problem(Reason::VolumeChanged, text)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_volume_has_changed_if_any_known_part_of_its_name_has() {
        for (recorded, found, expected) in [
            ("naa.61", "naa.61", true),
            ("naa.61", "naa.62", false),
            ("naa.31/a", "naa.31/a", true),
            ("naa.31/a", "naa.31/b", false),
            ("naa.31/a", "naa.32/a", false),
            ("naa.31/a/1", "naa.31//2", false),
            ("naa.31/a", "naa.31/a/1", true),
            ("/a", "naa.31/a", true),
            ("naa.31/a", "/b", false),
        ] {
            assert_eq!(is_same(recorded, found), expected, "{recorded} and {found}");
        }
    }

    #[test]
    fn a_disk_is_kept_from_its_first_mount_until_another_volume_is_accepted() {
        let source = MountSource { adapter: AdapterId(1), lun: 1, partition: 0 };
        let record = |name: Option<&str>| Some(vec![Volume { source, name: name.map(str::to_owned) }]);
        for (volumes, is_claimed, expected) in [
            (None, false, false),
            (None, true, true),
            (Some(Vec::new()), true, true),
            (record(Some("naa.61")), false, true),
            (record(None), true, false),
        ] {
            let mut granted = Granted { volumes, ..Granted::default() };
            granted.claims.disks.extend(is_claimed.then(|| "naa.61".to_owned()));
            assert_eq!(is_kept(source, &granted), expected, "{granted:?}");
        }
    }
}
