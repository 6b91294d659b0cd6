//! Formats the blank LUN of a mount that asks for it.
//!
//! The profile claims the disk first, and then reads it again. So two profiles that are given one LUN by mistake cannot
//! both find it blank, and the second cannot erase what the first has written.

use std::collections::BTreeSet;
use std::path::Path;
use std::time::Duration;

use tokio::process::Command;
use twinrail_common::status::reason::problem;
use twinrail_proto::domain::{FileSystemType, MountSource, Name, Volume};
use twinrail_proto::grpc::v1::{Problem, Reason};

use super::command::tool;
use super::contents;
use super::logbook::Logbook;
use super::mounts::cluster_name;
use super::plan::{Devices, Granted, Plan};

/// A large disk on a slow array takes minutes.
const TIMEOUT: Duration = Duration::from_secs(3600);

/// Why the blank disks are not all formatted yet.
pub struct Unclaimed {
    /// The claims to report.
    pub disks: BTreeSet<String>,
    /// Set if another profile has the disk.
    pub refusal: Option<Problem>,
}

/// `granted` must be older than this call. A disk that is not blank is left to the mount, which reports what it holds.
pub async fn format_blank_disks(
    plan: &Plan,
    devices: &Devices,
    granted: &Granted,
    logbook: &Logbook,
    is_mounted: impl Fn(&Name) -> bool,
) -> Result<Option<Unclaimed>, Problem> {
    for (mount, &kind) in &plan.formats {
        let Some((disk, node)) = plan.mounts.get(mount).zip(devices.nodes.get(mount)) else { continue };
        if is_mounted(mount) || !is_first_use(disk.source(), granted.volumes.as_deref()) {
            continue;
        }
        let label = format!("LUN {} ({})", disk.lun, node.path.display());
        let found = contents::file_system(&node.path, &label).await;
        if !found.is_err_and(|cause| cause.reason() == Reason::NoFileSystem) {
            continue;
        }
        let claim = cluster_name(&node.identity, "");
        if !granted.claims.disks.contains(&claim) {
            let refusal = granted.writers.get(&claim).map(|writer| {
                let text =
                    format!("cannot format {label}: {writer} writes to the same disk. Fix the mapping on the array");
                problem(Reason::DiskHasWriter, text)
            });
            let disks = granted.claims.disks.iter().cloned().chain([claim]).collect();
            return Ok(Some(Unclaimed { disks, refusal }));
        }
        contents::search_for_remains(&node.path, &label).await?;
        logbook.note(format!("formatting the blank {label} with {kind}"));
        tracing::info!(%mount, %kind, "formatting the blank {label}");
        let failed = |cause| problem(Reason::MountFailed, format!("cannot format {label}: {cause}"));
        tool(&mut command(kind, &node.path), "", TIMEOUT).await.map_err(failed)?;
    }
    Ok(None)
}

/// Any record counts, also that of a volume which an operator has accepted. `None`: the cluster keeps no records.
fn is_first_use(source: MountSource, recorded: Option<&[Volume]>) -> bool {
    recorded.is_some_and(|volumes| volumes.iter().all(|volume| !volume.source.is_same_lun(source)))
}

/// The command does not discard blocks, because that is slow on a large LUN.
fn command(kind: FileSystemType, device: &Path) -> Command {
    let (program, options): (_, &[&str]) = match kind {
        FileSystemType::Ext4 => ("mkfs.ext4", &["-E", "nodiscard"]),
        FileSystemType::Xfs => ("mkfs.xfs", &["-K"]),
    };
    let mut command = Command::new(program);
    command.arg("-q").args(options).arg(device);
    command
}

#[cfg(test)]
mod tests {
    use twinrail_proto::domain::AdapterId;

    use super::*;

    #[test]
    fn only_a_lun_without_a_record_is_used_for_the_first_time() {
        let source = |lun, partition| MountSource { adapter: AdapterId(1), lun, partition };
        let volume =
            |source, name: Option<&str>| Some(vec![Volume { source, name: name.map(str::to_owned), target: None }]);
        for (recorded, expected) in [
            (Some(Vec::new()), true),
            (volume(source(2, 0), Some("naa.61")), true),
            (volume(source(1, 0), Some("naa.61")), false),
            (volume(source(1, 3), Some("naa.61")), false),
            (volume(source(1, 0), None), false),
            (None, false),
        ] {
            assert_eq!(is_first_use(source(1, 0), recorded.as_deref()), expected, "{recorded:?}");
        }
    }
}
