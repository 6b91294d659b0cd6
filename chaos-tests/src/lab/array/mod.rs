//! The arrays of the lab's SAN: real iSCSI targets, on a machine of their own.
//!
//! Most tests use tgt ([`Array`]). The others show one disk to one vHBA, for the tests that compare arrays.

mod istgt;
mod lio;
mod slowness;
mod tgt;

use std::fs::File;
use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context, Result};

use super::Lab;
use super::layout::ARRAY_NAME;
pub use istgt::Istgt;
pub use lio::{Access, Lio};
pub use slowness::{Slowness, compile_shim};
pub use tgt::Array;

/// The IANA port of iSCSI.
const PORT: u16 = 3_260;
const STARTS_WITHIN: Duration = Duration::from_secs(10);
/// Every target's name is this and a word.
const NAME_PREFIX: &str = "iqn.2026-11.example.twinrail:";

/// Which software the array is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub enum Make {
    Tgt,
    Istgt,
    /// Linux' own target. It needs the guest.
    Lio,
}

/// The one disk of an array, and who gets it.
pub struct Disk {
    pub target: &'static str,
    pub lun: u16,
    pub octets: u64,
    pub wwpn: String,
    pub slowness: Option<Slowness>,
}

impl Disk {
    /// Makes the array's folder, and in it the empty file of this disk.
    fn make_medium(&self, lab: &Lab) -> Result<(PathBuf, PathBuf)> {
        let folder = lab.run_dir().join(ARRAY_NAME);
        let medium = folder.join(format!("{}-{}", self.target, self.lun));
        let made = std::fs::create_dir_all(&folder).and_then(|()| File::create(&medium)?.set_len(self.octets));
        made.with_context(|| format!("could not make the disk {}", medium.display()))?;
        Ok((folder, medium))
    }
}

/// The initiator name that goes with a WWPN (`50:01:…` or 16 hex digits).
pub fn initiator(wwpn: &str) -> String {
    format!("naa.{}", wwpn.replace(':', "").to_lowercase())
}
