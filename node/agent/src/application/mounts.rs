//! Mounts of a profile's file systems, with util-linux. No path comes from the API, and only options from a fixed list.

#![expect(clippy::disallowed_methods, reason = "/dev, and the agent's own links")]

use std::path::{Path, PathBuf};
use std::time::Duration;

use serde::{Deserialize, Serialize};
use tokio::process::Command;
use tokio::time::{Instant, sleep, timeout};
use twinrail_common::status::reason::problem;
use twinrail_proto::domain::{MountOption, is_worldwide};
use twinrail_proto::grpc::v1::{Problem, Reason};

use super::command::{QUERY_TIMEOUT, tool};
use super::contents::{self, FileSystem};
use super::kernel_log::KernelLog;
use super::plan::{Disk, Node};
use super::{mount_point, raw_disk, root_disk};
use crate::vhba::FLUSH_WITHOUT_DIRECTOR;
use crate::vhba::{disk_sequence, is_mount_point, mount_options};

/// Replaying a journal or writing out a large cache takes minutes.
pub const TIMEOUT: Duration = Duration::from_secs(600);
/// A stop script may return while its process is still exiting.
const BUSY_FOR: Duration = Duration::from_secs(3);
const RETRY: Duration = Duration::from_millis(20);
/// A disk that takes longer for one read has an outage.
const READS_WITHIN: Duration = Duration::from_secs(3);

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Mounted {
    pub disk: Disk,
    /// The block device of the whole LUN.
    pub node: PathBuf,
    pub path: PathBuf,
    /// The type of the file system.
    pub kind: String,
    /// The disk's name in claims.
    pub cluster_name: String,
    /// See [`Node::fingerprint`].
    #[serde(default)]
    pub fingerprint: String,
    /// The [`disk_sequence`] of `node`.
    #[serde(default)]
    pub sequence: Option<u64>,
    /// The size of the device when it was mounted.
    #[serde(default = "unknown_size")]
    pub bytes: u64,
}

fn unknown_size() -> u64 {
    u64::MAX
}

impl Mounted {
    /// Reads the disk, and describes its mount on `path`.
    pub async fn examine(disk: Disk, node: &Node, path: PathBuf) -> Result<Self, Problem> {
        let mounted = Self {
            disk,
            node: node.path.clone(),
            path,
            kind: String::new(),
            cluster_name: String::new(),
            fingerprint: node.fingerprint.clone(),
            sequence: disk_sequence(&node.path),
            bytes: unknown_size(),
        };
        let disk = &mounted.disk;
        let device = mounted.device();
        if !device.exists() {
            let label = format!("LUN {} ({})", disk.lun, node.path.display());
            let reason = match contents::is_blank(&node.path, &label).await? {
                true => Reason::NoFileSystem,
                false => Reason::DiskHasOtherData,
            };
            return Err(problem(reason, format!("the kernel finds no partition {} on {label}", disk.partition)));
        }
        let label = format!("LUN {} ({})", disk.lun, device.display());
        let FileSystem { kind, uuid } = match disk.is_raw {
            true => contents::raw_disk(&device, &label, is_worldwide(&node.identity)).await?,
            false => contents::file_system(&device, &label).await?,
        };
        Ok(Self { kind, cluster_name: cluster_name(&node.identity, &uuid), bytes: size_of(&device), ..mounted })
    }

    pub fn is_mounted(&self) -> bool {
        is_mount_point(&self.path)
    }

    /// Why the file system is of no use any more. Nothing is written, so a frozen file system does not block this.
    pub async fn fault(&self) -> Option<Problem> {
        if self.disk.is_root {
            let lost = || problem(Reason::FileSystemFailed, "the root disk has lost its device daemon".to_owned());
            return root_disk::is_dead(&self.node).await.then(lost);
        }
        if self.disk.is_raw {
            return self.raw_fault().await;
        }
        let path = self.path.display();
        let Some(options) = mount_options(&self.path) else {
            return Some(problem(Reason::MountFailed, format!("{path} was unmounted")));
        };
        let has = |option: &str| options.iter().any(|present| present == option);
        let what = if !self.disk.read_only && (has("ro") || has("emergency_ro")) {
            "turned read-only"
        } else if has("shutdown") || self.fails_all_calls().await {
            "shut down"
        } else {
            return None;
        };
        Some(problem(Reason::FileSystemFailed, format!("the file system on {path} has {what}; see the kernel's log")))
    }

    /// A link that was removed is restored, because the service does not lose the disk with it.
    async fn raw_fault(&self) -> Option<Problem> {
        let is_loop = self.node.file_name().is_some_and(|name| name.to_string_lossy().starts_with("loop"));
        if is_loop && root_disk::is_dead(&self.node).await {
            let text = format!("{} has lost its device daemon", self.node.display());
            return Some(problem(Reason::FileSystemFailed, text));
        }
        if self.path.read_link().ok() != Some(self.device()) {
            return self.mount_link().err();
        }
        None
    }

    /// Whether the path is a link to the device, and not a mount point.
    pub fn is_link(&self) -> bool {
        self.disk.is_root || self.disk.is_raw
    }

    pub fn is_writable_file_system(&self) -> bool {
        !self.is_link() && !self.disk.read_only
    }

    fn mount_link(&self) -> Result<(), Problem> {
        mount_point::remove(&self.path);
        root_disk::link(&self.device(), &self.path)
            .map_err(|error| problem(Reason::MountFailed, format!("cannot create {}: {error}", self.path.display())))
    }

    /// After a shutdown, XFS fails `stat`, and ext4 fails to read the security context (`%C`). A child process asks,
    /// because the agent must never wait for a disk that only it can fail over.
    async fn fails_all_calls(&self) -> bool {
        let result = tool(Command::new("stat").arg("--format=%C").arg(&self.path), "", QUERY_TIMEOUT).await;
        result.is_err_and(|cause| cause.contains("Input/output error"))
    }

    pub async fn mount(&self) -> Result<(), Problem> {
        let (device, path) = (self.device(), self.path.display());
        let failed =
            |cause| problem(Reason::MountFailed, format!("cannot mount {} on {path}: {cause}", device.display()));
        if self.is_link() {
            return self.mount_link();
        }
        mount_point::prepare(&self.path).map_err(|error| failed(error.to_string()))?;
        let mut mount = Command::new("mount");
        mount.args(["--internal-only", "--types", &self.kind, "--options", &options(&self.kind, &self.disk)]);
        let kernel_log = KernelLog::from_now();
        let Err(cause) = tool(mount.arg(&device).arg(&self.path), "", TIMEOUT).await else {
            // While a process uses a failed file system, the kernel mounts that one again instead of reading the disk.
            let cause = "the disk is write-protected, or a process still uses the file system that failed";
            return self.fault().await.map_or(Ok(()), |_| Err(failed(cause.to_owned())));
        };
        Err(failed(match kernel_log.and_then(|log| log.messages_of(&self.kind)) {
            Some(messages) if self.disk.read_only && messages.contains("recover") => {
                "the file system is in use elsewhere, or was not unmounted. A read-only mount cannot replay its journal, \
                 and would lack synced files: mount a writable snapshot without `read-only`"
                    .to_owned()
            }
            Some(messages) => format!("the kernel reports: {messages}"),
            None => cause,
        }))
    }

    /// Writes out the file system and unmounts it. `umount` alone would not report a write error.
    pub async fn unmount(&self) -> Result<(), Problem> {
        if self.disk.is_raw && self.fault().await.is_none() {
            raw_disk::await_idle(&self.device(), BUSY_FOR).await.map_err(|uses| {
                let text = format!("cannot release {}: after the service's stop, it is {uses}", self.path.display());
                problem(Reason::UnmountFailed, text)
            })?;
        }
        if self.is_link() {
            self.drop_mount().await;
            return Ok(());
        }
        let failed = |cause| problem(Reason::UnmountFailed, format!("cannot unmount {}: {cause}", self.path.display()));
        let synced = if self.fault().await.is_none() { self.run("sync", "--file-system").await } else { Ok(()) };
        if let Some(fault) = self.fault().await {
            tracing::warn!("{}; nothing more can be written to it", fault.text);
            self.drop_mount().await;
            return Ok(());
        }
        synced.map_err(failed)?;
        let until = Instant::now() + BUSY_FOR;
        while self.is_mounted() {
            match self.run("umount", "--internal-only").await {
                Err(cause) if Instant::now() >= until => return Err(failed(cause)),
                Err(_) => sleep(RETRY).await,
                Ok(()) => {}
            }
        }
        Ok(())
    }

    /// Unmounts the file system even if it is in use, or its disk is gone.
    pub async fn drop_mount(&self) {
        if self.disk.is_raw && !raw_disk::is_replaced(&self.node, self.sequence) {
            raw_disk::dismantle(&self.device(), TIMEOUT).await;
        }
        if self.is_link() {
            return root_disk::unlink(&self.path);
        }
        if self.is_mounted()
            && self.run("umount", "--internal-only").await.is_err()
            && let Err(error) = self.run("umount", "--lazy").await
        {
            tracing::warn!(path = ?self.path, error, "cannot unmount a file system");
        }
    }

    pub fn device(&self) -> PathBuf {
        match self.disk.partition {
            _ if self.disk.is_root => root_disk::device(&self.node),
            0 => self.node.clone(),
            number if self.node.to_string_lossy().ends_with(char::is_alphabetic) => {
                format!("{}{number}", self.node.display()).into()
            }
            number => format!("{}p{number}", self.node.display()).into(),
        }
    }

    async fn run(&self, program: &str, option: &str) -> Result<(), String> {
        tool(Command::new(program).arg(option).arg(&self.path), "", TIMEOUT).await.map(drop)
    }
}

/// The size of a block device. 0 if it does not exist.
pub fn size_of(device: &Path) -> u64 {
    let sectors = || {
        let file = Path::new("/sys/class/block").join(device.canonicalize().ok()?.file_name()?).join("size");
        std::fs::read_to_string(file).ok()?.trim().parse::<u64>().ok()
    };
    sectors().unwrap_or(0) * 512
}

/// Fails unless each of these block devices can be read promptly.
pub async fn probe_disks(devices: &[PathBuf]) -> Result<(), Problem> {
    read_each(devices, READS_WITHIN).await
}

/// Waits for the disks to answer. A probe that timed out stays blocked, so probes must not be repeated meanwhile.
pub async fn await_disks(devices: &[PathBuf]) {
    _ = read_each(devices, TIMEOUT).await;
}

/// Returns when a read of one of these block devices has waited for too long to expect that a flush will end.
pub async fn stalled(devices: &[PathBuf]) {
    while timeout(FLUSH_WITHOUT_DIRECTOR, await_disks(devices)).await.is_ok() {
        sleep(READS_WITHIN).await;
    }
}

async fn read_each(devices: &[PathBuf], timeout: Duration) -> Result<(), Problem> {
    for device in devices.iter().map(|device| device.display()) {
        let mut read = Command::new("dd");
        read.arg(format!("if={device}")).args(["of=/dev/null", "iflag=direct", "bs=4096", "count=1", "status=none"]);
        let unreadable = |cause| problem(Reason::DiskUnreadable, format!("cannot read {device}: {cause}"));
        tool(&mut read, "", timeout).await.map_err(unreadable)?;
    }
    Ok(())
}

/// A read-only mount goes through a read-only loop device, because `ro` alone lets a file system replay its journal or
/// delete orphaned files. The kernel then refuses a file system that needs recovery. Skipping the recovery would hide
/// synced files.
fn options(kind: &str, disk: &Disk) -> String {
    let mut options = vec!["nosuid", "nodev"];
    options.extend(disk.options.iter().map(MountOption::as_str));
    if disk.read_only {
        options.extend(["ro", "loop"]);
    }
    // XFS refuses a clone beside its original. Claims already prevent two writers of one disk.
    options.extend((kind == "xfs").then_some("nouuid"));
    options.join(",")
}

/// The name of a disk throughout the cluster. Software targets such as tgt number their LUNs alike on every host, so
/// the file system's UUID is added to a designator that is not worldwide unique.
pub fn cluster_name(identity: &str, uuid: &str) -> String {
    let name = if is_worldwide(identity) { identity.to_owned() } else { format!("{identity}/{uuid}") };
    name.replace(|character: char| !character.is_ascii_graphic(), "?")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn disks_of_two_software_targets_are_told_apart_by_their_file_systems() {
        let names_differ = |identity| cluster_name(identity, "a") != cluster_name(identity, "b");
        assert!(["naa.60000000000000000e00000000010001", "naa.3000000100000001", ""].into_iter().all(names_differ));
        assert!(!names_differ("naa.6001405f3a2b7c9d1e04b6a8c5d2e7f1"), "its partitions are one disk");
    }
}
