//! The server's part of the rule that a disk has one writer: it mounts for writing only what its profile has claimed.

use std::collections::{BTreeMap, BTreeSet};

use twinrail_common::status::reason::problem;
use twinrail_proto::domain::Name;
use twinrail_proto::grpc::v1::{Problem, Reason};

use super::mounts::Mounted;
use super::plan::Granted;

pub type Mounts = BTreeMap<Name, Mounted>;

/// The disks that these mounts write to.
pub fn claims(mounts: &Mounts) -> BTreeSet<String> {
    writable(mounts).map(|(_, mount)| mount.cluster_name.clone()).collect()
}

/// Fails if another profile writes to one of the disks, or two of the mounts reach one file system through two vHBAs.
pub fn check(mounts: &Mounts, granted: &Granted) -> Result<(), Problem> {
    let mut seen = BTreeMap::new();
    for (name, mount) in writable(mounts) {
        let twin = seen.insert((&mount.cluster_name, mount.disk.partition), name).map(|other| format!("mount {other}"));
        if let Some(writer) = granted.writers.get(&mount.cluster_name).cloned().or(twin) {
            let text = format!(
                "cannot mount {name}: {writer} writes to the same disk as LUN {} ({}). Fix the mapping on the array, \
                 or remove one of the mounts",
                mount.disk.lun,
                mount.cluster_name.split('/').next().filter(|name| !name.is_empty()).unwrap_or("without a name")
            );
            return Err(problem(Reason::DiskHasWriter, text));
        }
    }
    Ok(())
}

/// The mounts that must wait for their claims.
pub fn unclaimed<'a>(mounts: &'a Mounts, granted: &'a Granted) -> impl Iterator<Item = &'a Name> {
    writable(mounts).filter(|(_, mount)| !granted.claims.disks.contains(&mount.cluster_name)).map(|(name, _)| name)
}

fn writable(mounts: &Mounts) -> impl Iterator<Item = (&Name, &Mounted)> {
    mounts.iter().filter(|(_, mount)| !mount.disk.read_only)
}
