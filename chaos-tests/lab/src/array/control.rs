//! Delays, holds and counts the I/O of a running array. The array must have a [`Slowness`](super::Slowness), which
//! preloads the library that shares this file.

use std::fs::File;
use std::net::IpAddr;
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, Result, bail};

use crate::Lab;
use crate::layout::ARRAY_NAME;

const FILE: &str = "io-control";
/// Indexes of the 32-bit words of `struct control`.
const LATENCY: u64 = 0;
const HOLDS: u64 = 1;
const HELD: u64 = 4;
const BUSY_PORTAL: u64 = 7;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Operation {
    Read,
    Write,
    Flush,
}

/// Dropping it releases all held commands, so that a failed test can remove its disks.
pub struct ArrayControl(File);

impl ArrayControl {
    pub(super) fn enable(command: &mut Command, array_directory: &Path) {
        command.env("SLOW_ARRAY_CONTROL", array_directory.join(FILE));
    }

    pub fn open(lab: &Lab) -> Result<Self> {
        open_file(lab).map(Self)
    }

    /// Makes tgt answer BUSY at this IPv4 portal, to each command that returns no data. `None` ends that.
    pub fn answer_busy(lab: &Lab, portal: Option<IpAddr>) -> Result<()> {
        let octets = match portal {
            Some(IpAddr::V4(address)) => address.octets(),
            Some(IpAddr::V6(address)) => bail!("{address} is not an IPv4 address"),
            None => [0; 4],
        };
        Ok(open_file(lab)?.write_all_at(&octets, 4 * BUSY_PORTAL)?)
    }

    /// Adds this time to every read, write and flush.
    pub fn set_latency(&self, latency: Duration) -> Result<()> {
        self.set(LATENCY, latency.as_micros().try_into()?)
    }

    /// Makes these commands wait before they reach the medium.
    pub fn hold(&self, operation: Operation) -> Result<()> {
        self.set(HOLDS + operation as u64, 1)
    }

    pub fn release(&self, operation: Operation) -> Result<()> {
        self.set(HOLDS + operation as u64, 0)
    }

    /// The number of commands that are waiting. The lab's arrays execute at most 16 for each LUN.
    pub fn held(&self, operation: Operation) -> Result<u32> {
        let mut word = [0; 4];
        self.0.read_exact_at(&mut word, 4 * (HELD + operation as u64))?;
        Ok(u32::from_ne_bytes(word))
    }

    fn set(&self, index: u64, value: u32) -> Result<()> {
        Ok(self.0.write_all_at(&value.to_ne_bytes(), 4 * index)?)
    }
}

fn open_file(lab: &Lab) -> Result<File> {
    let file = File::options().read(true).write(true).open(lab.run_dir().join(ARRAY_NAME).join(FILE));
    file.context("the array was started without a slowness")
}

impl Drop for ArrayControl {
    fn drop(&mut self) {
        for operation in [Operation::Read, Operation::Write, Operation::Flush] {
            _ = self.release(operation);
        }
    }
}
