//! A mount uses only the volume that the cluster has recorded for it (safety rule "The same volume").
//!
//! The device daemon enforces the volume of each LUN. A mount's record adds the UUID of its file system, and follows the
//! mount to another LUN.

use std::collections::{BTreeMap, BTreeSet};

use twinrail_common::status::reason::problem;
use twinrail_proto::domain::{AdapterId, LunRules, MountSource, Name, Volume, describe_volume, is_same_volume};
use twinrail_proto::grpc::v1::{Problem, Reason};

use super::mounts::{Mounted, probe_disks};
use super::plan::{Assigned, Devices, Disk, Node, Plan};
use crate::vhba::MountedLuns;

/// Whether the LUN can still be the mounted volume.
pub fn is_on(mounted: &Mounted, node: &Node) -> bool {
    is_same_volume(&volume_name(mounted), &lun_name(node))
}

/// A worldwide designator, or `DESIGNATOR/UUID/FINGERPRINT`.
fn volume_name(Mounted { cluster_name, fingerprint, .. }: &Mounted) -> String {
    if fingerprint.is_empty() { cluster_name.clone() } else { format!("{cluster_name}/{fingerprint}") }
}

/// The parts of that name that are known before the disk is read.
fn lun_name(node: &Node) -> String {
    format!("{}//{}", node.identity, node.fingerprint).trim_end_matches('/').to_owned()
}

/// Runs before the disks are read, so that a blank volume is not taken for one that needs to be formatted.
pub async fn check_luns(plan: &Plan, devices: &Devices, recorded: &[Volume]) -> Result<(), Problem> {
    for (mount, disk) in &plan.mounts {
        if let Some((name, node)) = name_of(disk.source(), recorded).zip(devices.nodes.get(mount))
            && !is_same_volume(name, &lun_name(node))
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
            Some(name) if is_same_volume(name, &found) => {}
            Some(name) => return Err(changed(mount, &mounted.disk, name, &found)),
            None => _ = unrecorded.insert(mount.clone(), Volume { source, name: Some(found), target: None }),
        }
    }
    Ok(unrecorded)
}

/// `awaited` has the sources that are mounted on this server, or have no device. Any other disk of a mount may be the
/// wrong volume, unless the profile has claimed it.
pub fn mounted_luns(
    Assigned { plan, granted, .. }: &Assigned,
    awaited: &[MountSource],
    adapter: AdapterId,
    rules: Option<&LunRules>,
) -> MountedLuns {
    let recorded = granted.as_ref().and_then(|granted| granted.volumes.as_deref()).unwrap_or_default();
    let is_accepted = |source: &MountSource| {
        recorded.iter().any(|volume| volume.source.is_same_lun(*source) && volume.name.is_none())
    };
    let is_claimed = |lun: &u16| rules.and_then(|rules| rules.get(lun)).is_some_and(|rule| rule.is_writer);
    let sources = || plan.mounts.values().map(Disk::source).filter(|source| source.adapter == adapter);
    let kept = sources().filter(|source| awaited.contains(source) && !is_accepted(source));
    let kept: BTreeSet<u16> = kept.flat_map(|source| source.lun.try_into()).collect();
    let luns = sources().flat_map(|source| source.lun.try_into());
    let expendable = luns.filter(|lun| !kept.contains(lun) && !is_claimed(lun)).collect();
    MountedLuns { kept, expendable }
}

/// A blank disk is not the recorded volume, even if the array gives it the same name.
pub fn explain_blank(cause: Problem, mount: &Name, disk: &Disk, recorded: &[Volume]) -> Problem {
    let is_blank = cause.reason() == Reason::NoFileSystem && !disk.is_raw;
    let Some(name) = name_of(disk.source(), recorded).filter(|_| is_blank) else { return cause };
    let text = format!(
        "LUN {} is blank, but mount {mount} has used the volume {}. Map or restore that volume. To begin again without \
         its data, run `twinrail profile accept-volume`, and format the LUN on the server",
        disk.lun,
        describe_volume(name)
    );
    problem(Reason::VolumeChanged, text)
}

fn name_of(source: MountSource, recorded: &[Volume]) -> Option<&str> {
    recorded.iter().find(|volume| volume.source == source)?.name.as_deref()
}

fn changed(mount: &Name, disk: &Disk, recorded: &str, found: &str) -> Problem {
    let [recorded, found] = [recorded, found].map(describe_volume);
    let text = format!(
        "LUN {} is now the volume {found}, but mount {mount} has used {recorded}. Map that volume again, or accept \
         this one with `twinrail profile accept-volume`",
        disk.lun
    );
    problem(Reason::VolumeChanged, text)
}
