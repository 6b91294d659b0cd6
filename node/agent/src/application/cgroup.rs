//! The control group of a script's service. It finds every process that `start` left behind, however it detached.

use std::path::{Path, PathBuf};

/// Where the unified hierarchy is mounted, alone or beside version 1.
const ROOTS: [&str; 2] = ["/sys/fs/cgroup", "/sys/fs/cgroup/unified"];

pub struct Cgroup(PathBuf);

impl Cgroup {
    /// The group of this name below the agent's own. `None`: the machine has no cgroup v2.
    pub fn named(name: &str) -> Option<Self> {
        let root = ROOTS.map(Path::new).into_iter().find(|root| root.join("cgroup.controllers").exists())?;
        let memberships = std::fs::read_to_string("/proc/self/cgroup").ok()?;
        let own = memberships.lines().find_map(|line| line.strip_prefix("0::/"))?;
        Some(Self(root.join(own).join(name)))
    }

    /// Creates the group, and returns the file to which a process writes its ID to join it.
    pub fn create(&self) -> Option<PathBuf> {
        let warn = |error: &_| tracing::warn!(path = ?self.0, %error, "cannot create a control group for a service");
        std::fs::create_dir_all(&self.0).inspect_err(warn).ok()?;
        Some(self.0.join("cgroup.procs"))
    }

    pub fn has_processes(&self) -> bool {
        std::fs::read_to_string(self.0.join("cgroup.events")).is_ok_and(|events| events.contains("populated 1"))
    }

    /// A process that has exited and was reaped may populate its group for another moment. It does not count here.
    pub fn has_live_process(&self) -> bool {
        let members = std::fs::read_to_string(self.0.join("cgroup.procs")).unwrap_or_default();
        members.lines().any(|pid| Path::new("/proc").join(pid).exists())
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
