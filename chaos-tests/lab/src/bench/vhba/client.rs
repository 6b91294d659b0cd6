//! `qemu-img bench`, which is one client for iSCSI, NBD and block devices.

use std::fmt;
use std::path::Path;
use std::time::Duration;

use anyhow::{Context, Result};

use super::{DIRECT, LUN};
use crate::Lab;
use crate::bench::Sides;
use crate::peer::{SanPeer, nbd};
use crate::storage::{Storage, TARGET};

pub const BLOCK_DEVICE: &str = "block device";

#[derive(Clone, Copy)]
pub struct Job {
    pub kibibytes: u32,
    pub depth: u32,
    pub count: u32,
    pub writes: bool,
    /// Of the array.
    pub latency: Duration,
}

impl Job {
    pub const fn reads(kibibytes: u32, depth: u32, count: u32, latency: Duration) -> Self {
        Self { kibibytes, depth, count, writes: false, latency }
    }

    pub fn in_both_directions(self) -> [Self; 2] {
        [self, Self { writes: true, ..self }]
    }

    pub fn gigabits(&self) -> f64 {
        f64::from(self.count) * f64::from(self.kibibytes) * 8192e-9
    }
}

impl fmt::Display for Job {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let direction = if self.writes { "writes" } else { "reads" };
        write!(f, "{} KiB {direction}, depth {}, {} ms", self.kibibytes, self.depth, self.latency.as_millis())
    }
}

pub struct Client {
    pub name: &'static str,
    /// QEMU's name for the disk.
    pub disk: String,
    machine: &'static str,
}

impl Client {
    pub fn of_device(name: &'static str, device: &Path) -> Self {
        Self { name, disk: device.display().to_string(), machine: "s1" }
    }

    /// The direct client comes first.
    pub fn all(storage: &mut Storage, sides: Sides) -> Result<Vec<Self>> {
        let mut clients = Vec::new();
        if sides.others {
            storage.array.admit(TARGET, DIRECT)?;
            let peer = SanPeer::new(&storage.lab, &storage.array, TARGET, LUN, DIRECT)?;
            clients.push(Self { name: "direct iSCSI", disk: peer.disk().to_owned(), machine: "d1" });
        }
        if sides.twinrail {
            let cli = storage.cli()?;
            clients.push(Self::of_device(BLOCK_DEVICE, &storage.lab.block_device(&cli, LUN)?));
            clients.push(Self { name: "NBD socket", disk: nbd(&storage.lab.export(&cli, LUN)?), machine: "s1" });
        }
        Ok(clients)
    }

    /// Returns the requests per second. `launcher` is a prefix for the command, such as `taskset`.
    pub fn run(&self, lab: &Lab, job: Job, launcher: &str) -> Result<f64> {
        let Job { kibibytes, depth, count, .. } = job;
        // The gaps keep the kernel from merging requests.
        let step = 2 * kibibytes;
        let direction = if job.writes { "-w" } else { "" };
        let options = format!("-f raw -t none -i native -s {kibibytes}k -S {step}k -d {depth} -c {count} {direction}");
        let output = lab.script(self.machine, &format!("{launcher} qemu-img bench {options} '{}'", self.disk))?;
        let seconds = output.split_whitespace().rev().find_map(|word| word.parse::<f64>().ok());
        Ok(f64::from(count) / seconds.with_context(|| format!("qemu-img printed no time: {output}"))?)
    }
}
