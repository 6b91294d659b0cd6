//! A mount uses only the volume that the cluster has recorded for it (safety rule "The same volume").
//!
//! While a file system is mounted, the device daemon holds its I/O if the LUN becomes another volume. The record covers
//! the rest: a move, a reboot, a new deployment, and a new device daemon.

use std::collections::{BTreeMap, BTreeSet};

use twinrail_common::status::reason::problem;
use twinrail_proto::domain::{AdapterId, MountSource, Name, Volume};
use twinrail_proto::grpc::v1::{Problem, Reason};

use super::mounts::{Mounted, probe_disks};
use super::plan::{Assigned, Devices, Disk, Node, Plan};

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
pub async fn check_luns(plan: &Plan, devices: &Devices, recorded: &[Volume]) -> Result<(), Problem> {
    for (mount, disk) in &plan.mounts {
        if let Some((name, node)) = name_of(disk.source(), recorded).zip(devices.nodes.get(mount))
            && !is_same(name, &lun_name(node))
        {
            // The device daemon notices the right volume's return only when the disk is used.
            _ = probe_disks(std::slice::from_ref(&node.path)).await;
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

/// The LUNs of a vHBA that the device daemon must wait for. `awaited` has the sources that are mounted on this server, or
/// have no device. Any other disk may be the wrong volume, and must give way to the right one.
pub fn kept_luns(
    Assigned { plan, granted, .. }: &Assigned,
    awaited: &[MountSource],
    adapter: AdapterId,
) -> BTreeSet<u16> {
    let recorded = granted.as_ref().and_then(|granted| granted.volumes.as_deref()).unwrap_or_default();
    let is_accepted = |source: &MountSource| {
        recorded.iter().any(|volume| volume.source.is_same_lun(*source) && volume.name.is_none())
    };
    let sources = plan.mounts.values().map(Disk::source).filter(|source| source.adapter == adapter);
    sources
        .filter(|source| awaited.contains(source) && !is_accepted(source))
        .flat_map(|source| source.lun.try_into())
        .collect()
}

/// A blank disk is not the recorded volume, even if the array gives it the same name.
pub fn explain_blank(cause: Problem, mount: &Name, disk: &Disk, recorded: &[Volume]) -> Problem {
    let is_blank = cause.reason() == Reason::NoFileSystem && !disk.is_raw;
    let Some(name) = name_of(disk.source(), recorded).filter(|_| is_blank) else { return cause };
    let text = format!(
        "LUN {} is blank, but mount {mount} has used the volume {}. Map or restore that volume. To begin again without \
         its data, run `twinrail profile accept-volume`, and format the LUN on the server",
        disk.lun,
        describe(name)
    );
    problem(Reason::VolumeChanged, text)
}

fn name_of(source: MountSource, recorded: &[Volume]) -> Option<&str> {
    recorded.iter().find(|volume| volume.source == source)?.name.as_deref()
}

fn changed(mount: &Name, disk: &Disk, recorded: &str, found: &str) -> Problem {
    let [recorded, found] = [recorded, found].map(describe);
    let text = format!(
        "LUN {} is now the volume {found}, but mount {mount} has used {recorded}. Map that volume again, or accept \
         this one with `twinrail profile accept-volume`",
        disk.lun
    );
    problem(Reason::VolumeChanged, text)
}

fn describe(name: &str) -> String {
    let parts = name.split('/').zip(["", "UUID ", "fingerprint "]).filter(|(part, _)| !part.is_empty());
    format!("[{}]", parts.map(|(part, label)| format!("{label}{part}")).collect::<Vec<_>>().join(", "))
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
}
