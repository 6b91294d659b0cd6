//! Finds the PostgreSQL processes on a lab's servers in /proc, independently of what Twinrail reports.

use std::collections::BTreeMap;
use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use anyhow::Result;
use rustix::process::{Pid, Signal};

use super::SERVERS;
use crate::{Lab, namespace};

pub struct DatabaseProcess {
    pub pid: Pid,
    pub server: &'static str,
    /// The inode of the IPC namespace, which the processes of one start share. The kernel reuses these numbers.
    pub instance: u64,
    pub is_postmaster: bool,
}

pub struct ProcessFinder {
    /// By the inode of the network namespace.
    servers: BTreeMap<u64, &'static str>,
}

impl ProcessFinder {
    pub fn new(lab: &Lab) -> Result<Self> {
        let mut servers = BTreeMap::new();
        for server in SERVERS {
            let path = Path::new(namespace::FOLDER).join(lab.namespace(server)?.name());
            servers.insert(path.metadata()?.ino(), server);
        }
        Ok(Self { servers })
    }

    /// Includes stopped processes. Excludes killed ones: see [`runs_code`].
    pub fn find(&self) -> Result<Vec<DatabaseProcess>> {
        let entries = fs::read_dir("/proc")?.flatten();
        let pids = entries.filter_map(|entry| Pid::from_raw(entry.file_name().to_str()?.parse().ok()?));
        Ok(pids.filter_map(|pid| self.inspect(pid)).collect())
    }

    fn inspect(&self, pid: Pid) -> Option<DatabaseProcess> {
        let namespace = |kind| Some(fs::metadata(format!("/proc/{pid}/ns/{kind}")).ok()?.ino());
        let server = self.servers.get(&namespace("net")?)?;
        let status = fs::read_to_string(format!("/proc/{pid}/status")).ok()?;
        let field = |name| status.lines().find_map(|line| line.strip_prefix(name)).map(str::trim);
        if field("Name:")? != "postgres" || !runs_code(&status) {
            return None;
        }
        let parent = fs::read_to_string(format!("/proc/{}/comm", field("PPid:")?)).unwrap_or_default();
        Some(DatabaseProcess { pid, server, instance: namespace("ipc")?, is_postmaster: parent != "postgres\n" })
    }
}

/// Reads `/proc/PID/status`. A killed process may still wait for its disk, but runs no more code.
pub fn runs_code(status: &str) -> bool {
    let field = |name| status.lines().find_map(|line| line.strip_prefix(name)).map(str::trim);
    let pending = field("SigPnd:").and_then(|mask| u64::from_str_radix(mask, 16).ok());
    let is_exiting = field("VmSize:").is_none();
    pending.is_some_and(|mask| mask & (1 << (Signal::KILL.as_raw() - 1)) == 0) && !is_exiting
}
