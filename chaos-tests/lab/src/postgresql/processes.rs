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

    /// Includes stopped processes. Excludes killed ones, which may still wait for their disk but run no more code.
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
        let pending = u64::from_str_radix(field("SigPnd:")?, 16).ok()?;
        let is_killed = pending & (1 << (Signal::KILL.as_raw() - 1)) != 0;
        let is_exiting = field("VmSize:").is_none();
        if field("Name:")? != "postgres" || is_killed || is_exiting {
            return None;
        }
        let parent = fs::read_to_string(format!("/proc/{}/comm", field("PPid:")?)).unwrap_or_default();
        Some(DatabaseProcess { pid, server, instance: namespace("ipc")?, is_postmaster: parent != "postgres\n" })
    }
}
