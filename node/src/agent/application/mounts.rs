//! Mounts of a profile's file systems, with util-linux. No option, type or path comes from the API.

use std::path::{Path, PathBuf};
use std::time::Duration;

use serde::{Deserialize, Serialize};
use tokio::process::Command;
use tokio::time::{Instant, sleep};
use twinrail_proto::grpc::v1::{Problem, Reason};

use super::command::tool;
use super::plan::Disk;
use crate::agent::vhba::is_mount_point;
use crate::reason::problem;

/// Replaying a journal or writing out a large cache takes minutes. I/O without a director fails sooner.
const TIMEOUT: Duration = Duration::from_secs(600);
/// A stop script may return while its process is still exiting.
const BUSY_FOR: Duration = Duration::from_secs(3);
const RETRY: Duration = Duration::from_millis(20);

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Mounted {
    pub disk: Disk,
    /// The block device of the whole LUN.
    pub node: PathBuf,
    pub path: PathBuf,
}

impl Mounted {
    pub fn is_mounted(&self) -> bool {
        is_mount_point(&self.path)
    }

    pub async fn mount(&self) -> Result<(), Problem> {
        let (device, path) = (self.device(), self.path.display());
        let failed =
            |cause| problem(Reason::MountFailed, format!("cannot mount {} on {path}: {cause}", device.display()));
        let kind = self.file_system(&device).await?;
        std::fs::create_dir_all(&self.path).map_err(|error| failed(error.to_string()))?;
        let options = if self.disk.read_only { "nosuid,nodev,ro" } else { "nosuid,nodev" };
        let mut mount = Command::new("mount");
        mount.args(["--internal-only", "--types", &kind, "--options", options]).arg(&device).arg(&self.path);
        tool(&mut mount, "", TIMEOUT).await.map(drop).map_err(failed)
    }

    /// Writes out the file system and unmounts it. `umount` alone would not report a write error.
    pub async fn unmount(&self) -> Result<(), Problem> {
        let failed = |cause| problem(Reason::UnmountFailed, format!("cannot unmount {}: {cause}", self.path.display()));
        if self.is_mounted() {
            self.run("sync", "--file-system").await.map_err(failed)?;
        }
        let until = Instant::now() + BUSY_FOR;
        while self.is_mounted() {
            match self.run("umount", "--internal-only").await {
                Err(cause) if Instant::now() >= until => return Err(failed(cause)),
                Err(_) => sleep(RETRY).await,
                Ok(()) => {}
            }
        }
        self.remove_directories();
        Ok(())
    }

    /// Unmounts the file system even if it is in use, or its disk is gone.
    pub async fn drop_mount(&self) {
        if self.is_mounted()
            && self.run("umount", "--internal-only").await.is_err()
            && let Err(error) = self.run("umount", "--lazy").await
        {
            tracing::warn!(path = ?self.path, error, "cannot unmount a file system");
        }
        self.remove_directories();
    }

    fn device(&self) -> PathBuf {
        match self.disk.partition {
            0 => self.node.clone(),
            number if self.node.to_string_lossy().ends_with(char::is_alphabetic) => {
                format!("{}{number}", self.node.display()).into()
            }
            number => format!("{}p{number}", self.node.display()).into(),
        }
    }

    /// The type is probed separately, because a failed `mount` does not tell an empty disk from a damaged one.
    async fn file_system(&self, device: &Path) -> Result<String, Problem> {
        let (lun, shown) = (self.disk.lun, device.display());
        let absent = |text| Err(problem(Reason::NoFileSystem, text));
        if !device.exists() {
            return absent(format!("LUN {lun} ({}) has no partition {}", self.node.display(), self.disk.partition));
        }
        let mut blkid = Command::new("blkid");
        blkid.args(["--probe", "--usages", "filesystem", "--match-tag", "TYPE", "--output", "value"]).arg(device);
        // Status 2: nothing was found.
        match tool(&mut blkid, "", TIMEOUT).await {
            Ok(kind) if !kind.is_empty() => Ok(kind),
            Err(cause) if !cause.ends_with("(exit status: 2)") => {
                Err(problem(Reason::MountFailed, format!("cannot read {shown}: {cause}")))
            }
            _ => absent(format!(
                "no file system was found on {shown} (LUN {lun}). If the disk has partitions, name one in the mount. If it \
                 is new, format it on the server: Twinrail never does"
            )),
        }
    }

    async fn run(&self, program: &str, option: &str) -> Result<(), String> {
        tool(Command::new(program).arg(option).arg(&self.path), "", TIMEOUT).await.map(drop)
    }

    /// Without the directory, a program cannot write to the server's own disk by mistake.
    fn remove_directories(&self) {
        _ = self.path.ancestors().take(2).try_for_each(std::fs::remove_dir);
    }
}
