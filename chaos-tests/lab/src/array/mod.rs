//! The arrays of the lab's SAN: real iSCSI targets, on a machine of their own.
//!
//! Most tests use tgt ([`Array`]). Any [`Make`] can show one disk, for the tests that compare arrays.

mod control;
mod istgt;
mod lio;
mod slowness;
mod tcm_fc;
mod tgt;

use std::any::Any;
use std::fs::File;
use std::net::Ipv4Addr;
use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context, Result};

use super::Lab;
use super::layout::{ARRAY, ARRAY_NAME};
pub use control::{ArrayControl, Operation};
pub use istgt::Istgt;
pub use lio::{Access, Lio};
pub use slowness::{Slowness, compile_shim};
pub use tcm_fc::FcArray;
pub use tgt::Array;

/// The IANA port of iSCSI.
const PORT: u16 = 3_260;
const STARTS_WITHIN: Duration = Duration::from_secs(10);
/// Every target's name is this and a word.
const NAME_PREFIX: &str = "iqn.2026-11.example.twinrail:";

/// The target whose volumes a driver manages, and its SAN.
pub const MANAGED: &str = "managed";

/// Which software the array is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub enum Make {
    Tgt,
    Istgt,
    /// The Linux kernel target. Runs only in the QEMU guest.
    Lio,
}

impl Make {
    /// The array runs until the value is dropped.
    pub fn start(self, lab: &Lab, disk: &Disk) -> Result<Box<dyn Any>> {
        Ok(match self {
            Self::Tgt => Box::new(Array::with_disk(lab, disk)?),
            Self::Istgt => Box::new(Istgt::start(lab, disk)?),
            Self::Lio => Box::new(Lio::start(lab, disk)?),
        })
    }
}

/// The one disk of an array, and who gets it.
pub struct Disk {
    pub target: &'static str,
    pub lun: u16,
    pub bytes: u64,
    pub wwpns: Vec<String>,
    pub slowness: Option<Slowness>,
}

impl Disk {
    /// Makes the array's folder, and in it the empty file of this disk.
    fn make_medium(&self, lab: &Lab) -> Result<(PathBuf, PathBuf)> {
        let folder = lab.run_dir().join(ARRAY_NAME);
        let medium = folder.join(format!("{}-{}", self.target, self.lun));
        let made = std::fs::create_dir_all(&folder).and_then(|()| File::create(&medium)?.set_len(self.bytes));
        made.with_context(|| format!("could not create the disk {}", medium.display()))?;
        Ok((folder, medium))
    }
}

/// The directors share one directory of definitions.
pub fn define_driver(lab: &Lab, name: &str, command: &[&str]) -> Result<()> {
    let directory = lab.run_dir().join("drivers.d");
    let definition = format!("command = {}\n", toml::Value::from(command.to_vec()));
    let written = std::fs::create_dir_all(&directory)
        .and_then(|()| std::fs::write(directory.join(format!("{name}.toml")), definition));
    written.with_context(|| format!("could not write to {}", directory.display()))
}

/// The command that creates the SAN [`MANAGED`].
pub fn managed_san_line(driver: &str) -> String {
    format!("san create {MANAGED} --port iscsi://{ARRAY}:{PORT}/{NAME_PREFIX}{MANAGED} --driver {driver}")
}

/// The array's addresses, from 1 on. It has the first one from the start.
pub fn address(number: u8) -> Ipv4Addr {
    Ipv4Addr::from_bits(ARRAY.to_bits() + u32::from(number) - 1)
}

/// Gives the array a further address, or takes it away: a portal there falls silent.
pub fn set_address(lab: &Lab, address: Ipv4Addr, has: bool) -> Result<()> {
    let verb = if has { "replace" } else { "delete" };
    lab.namespace(ARRAY_NAME).context("this lab has no SAN")?.ip(&format!("address {verb} {address}/24 dev san0\n"))
}

/// The initiator name that goes with a WWPN (`50:01:…` or 16 hex digits).
pub fn initiator(wwpn: &str) -> String {
    format!("naa.{}", wwpn.replace(':', "").to_lowercase())
}
