//! A control group that limits the memory of its processes, including their page cache.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result};
use rustix::process::Pid;

use crate::Lab;

/// Dropping it moves its processes to the parent group, and removes it.
pub struct MemoryLimit(PathBuf);

impl MemoryLimit {
    pub fn new(lab: &Lab, mebibytes: u64) -> Result<Self> {
        let memberships = fs::read_to_string("/proc/self/cgroup")?;
        let (parent, file) = match memberships.lines().find_map(|line| line.split_once(":memory:")) {
            Some((_, own)) => (format!("/sys/fs/cgroup/memory{own}"), "memory.limit_in_bytes"),
            // In version 2, a group with processes cannot give a controller to its children.
            None => ("/sys/fs/cgroup".to_owned(), "memory.max"),
        };
        let group = Self(Path::new(&parent).join(format!("twinrail-lab-{}", lab.id())));
        let limited = fs::create_dir(&group.0).and_then(|()| fs::write(group.0.join(file), format!("{mebibytes}M")));
        limited.with_context(|| format!("cannot limit the memory of {}", group.0.display()))?;
        Ok(group)
    }

    /// Only the memory that the process allocates from now on counts.
    pub fn add(&self, process: Pid) -> Result<()> {
        Ok(fs::write(self.0.join("cgroup.procs"), process.to_string())?)
    }

    /// A command that moves its shell into the group. The lab's machines have their own `/sys`.
    pub fn join_command(&self) -> String {
        format!("echo 0 > /proc/{}/root{}/cgroup.procs", std::process::id(), self.0.display())
    }
}

impl Drop for MemoryLimit {
    fn drop(&mut self) {
        for process in fs::read_to_string(self.0.join("cgroup.procs")).unwrap_or_default().lines() {
            _ = fs::write(self.0.with_file_name("cgroup.procs"), process);
        }
        _ = fs::remove_dir(&self.0);
    }
}
