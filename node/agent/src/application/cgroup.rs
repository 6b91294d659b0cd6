//! The control group of a service. It finds every process that `start` left behind, however it detached.

#![expect(clippy::disallowed_methods, reason = "/sys and /proc")]

use std::path::{Path, PathBuf};
use std::time::Duration;

use rustix::process::{Pid, Signal, kill_process};
use serde::{Deserialize, Serialize};
use tokio::time::{Instant, sleep};

/// Where the unified hierarchy is mounted, alone or beside version 1.
const ROOTS: [&str; 2] = ["/sys/fs/cgroup", "/sys/fs/cgroup/unified"];

/// A stop script may return while its processes are still exiting.
const EXITS_WITHIN: Duration = Duration::from_secs(3);
const POLL_EVERY: Duration = Duration::from_millis(20);

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Cgroup(PathBuf);

impl Cgroup {
    /// The group of this name below the agent's own. `None`: the machine has no cgroup v2.
    pub fn named(name: &str) -> Option<Self> {
        Self::at(&format!("{}/{name}", own_path()?))
    }

    /// The group of the unit that this process belongs to. With `Delegate=`, systemd runs its helpers in a subgroup.
    pub fn of_unit() -> Option<Self> {
        Self::at(own_path()?.trim_end_matches("/.control"))
    }

    pub fn path(&self) -> &Path {
        &self.0
    }

    pub fn exists(&self) -> bool {
        self.0.exists()
    }

    pub fn read(&self, file: &str) -> Option<String> {
        std::fs::read_to_string(self.0.join(file)).ok()
    }

    /// For a group without the memory controller, as a script's usually is. Shared pages count for each process.
    pub fn resident_bytes(&self) -> Option<u64> {
        let pages =
            |pid| std::fs::read_to_string(format!("/proc/{pid}/statm")).ok()?.split(' ').nth(1)?.parse::<u64>().ok();
        let pages = self.members().into_iter().filter_map(pages).reduce(u64::saturating_add)?;
        Some(pages * rustix::param::page_size() as u64)
    }

    pub fn limit_memory(&self, bytes: u64) -> std::io::Result<()> {
        std::fs::write(self.0.join("memory.max"), bytes.to_string())
    }

    /// The group with this path in the hierarchy. It is never the root group.
    pub fn at(path: &str) -> Option<Self> {
        let root = ROOTS.map(Path::new).into_iter().find(|root| root.join("cgroup.controllers").exists())?;
        Some(path.trim_start_matches('/')).filter(|path| !path.is_empty()).map(|path| Self(root.join(path)))
    }

    pub fn name(&self) -> Option<String> {
        Some(self.0.file_name()?.to_str()?.to_owned())
    }

    /// Ends the processes that a stop has left: with SIGTERM, and after `patience` with SIGKILL.
    pub async fn drain(&self, patience: Duration) -> Result<(), String> {
        if self.empties_within(EXITS_WITHIN).await {
            return Ok(());
        }
        for signal in [Signal::TERM, Signal::KILL] {
            let members = self.members();
            tracing::warn!(cgroup = ?self.0, ?members, ?signal, "ending the processes that a service's stop has left");
            if signal != Signal::KILL || !self.kill() {
                members.into_iter().filter_map(Pid::from_raw).for_each(|pid| _ = kill_process(pid, signal));
            }
            if self.empties_within(patience.max(EXITS_WITHIN)).await {
                return Ok(());
            }
        }
        Err(format!("its processes {:?} have not exited after SIGKILL; they may be waiting for a disk", self.members()))
    }

    pub async fn empties_within(&self, duration: Duration) -> bool {
        let deadline = Instant::now() + duration;
        while self.has_processes() && Instant::now() < deadline {
            sleep(POLL_EVERY).await;
        }
        !self.has_processes()
    }

    fn members(&self) -> Vec<i32> {
        let members = std::fs::read_to_string(self.0.join("cgroup.procs")).unwrap_or_default();
        members.lines().flat_map(str::parse).collect()
    }

    /// Returns whether the group exists now.
    pub fn create(&self) -> bool {
        let warn = |error: &_| tracing::warn!(path = ?self.0, %error, "cannot create a control group for a service");
        std::fs::create_dir_all(&self.0).inspect_err(warn).is_ok()
    }

    pub fn has_processes(&self) -> bool {
        std::fs::read_to_string(self.0.join("cgroup.events")).is_ok_and(|events| events.contains("populated 1"))
    }

    /// A process that has exited and was reaped may populate its group for another moment. It does not count here.
    pub fn has_live_process(&self) -> bool {
        self.members().iter().any(|pid| Path::new(&format!("/proc/{pid}")).exists())
    }

    /// Returns whether there were processes, and all of them got SIGKILL.
    pub fn kill(&self) -> bool {
        self.has_processes() && std::fs::write(self.0.join("cgroup.kill"), "1").is_ok()
    }

    /// A group that still has processes stays.
    pub fn remove(&self) {
        _ = std::fs::remove_dir(&self.0);
    }
}

fn own_path() -> Option<String> {
    let memberships = std::fs::read_to_string("/proc/self/cgroup").ok()?;
    memberships.lines().find_map(|line| line.strip_prefix("0::")).map(str::to_owned)
}
