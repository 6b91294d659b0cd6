//! What a kind of array must be able to do.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::process::{Command, Stdio};

use anyhow::{Context, Result, ensure};
use serde::{Deserialize, Serialize};
use twinrail_proto::domain::DriverRefusal;

#[derive(Clone, Debug)]
pub struct Volume {
    pub name: String,
    pub bytes: u64,
    pub is_snapshot: bool,
    pub mapping: Option<Mapping>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Mapping {
    pub initiator: String,
    pub lun: u16,
}

/// The process may end at any point. So a volume appears whole or not at all, and each method can be repeated.
pub trait Array {
    /// Whether the target shows each LUN to all initiators that it admits.
    const SHOWS_TO_ALL: bool;
    const FIRST_LUN: u16;

    fn lock_directory(&self) -> PathBuf;
    fn volumes(&self) -> Result<Vec<Volume>>;
    /// Fails with [`full`] unless the array can spare this much. `is_snapshot`: nothing will write to it.
    fn check_room(&self, bytes: u64, is_snapshot: bool) -> Result<()>;
    fn create(&self, name: &str, bytes: u64) -> Result<()>;
    fn copy(&self, name: &str, source: &Volume, is_snapshot: bool) -> Result<()>;
    fn extend(&self, volume: &Volume, bytes: u64) -> Result<()>;
    /// Also removes what an interrupted call has left under this name.
    fn delete(&self, name: &str) -> Result<()>;

    /// Stores the mapping, so that it outlasts a restart of the array.
    fn record(&self, volume: &Volume, mapping: Option<&Mapping>) -> Result<()>;
    /// Creates the target, unless it exists. It admits only the initiators that have had a mapping.
    fn ensure_target(&self) -> Result<()>;
    /// The LUNs that the target has now, including those of other programs.
    fn luns(&self) -> Result<BTreeSet<u16>>;
    fn export(&self, volume: &Volume, mapping: &Mapping) -> Result<()>;
    fn withdraw(&self, volume: &Volume, mapping: &Mapping) -> Result<()>;
    /// Lets initiators see the size that an exported volume has now.
    fn announce_size(&self, volume: &Volume, mapping: &Mapping) -> Result<()>;
}

pub fn refused(code: &str, message: String) -> anyhow::Error {
    DriverRefusal { code: code.to_owned(), message }.into()
}

pub fn full(message: String) -> anyhow::Error {
    refused(DriverRefusal::FULL, message)
}

/// Returns the program's output.
pub fn run(command: &mut Command) -> Result<String> {
    let program = command.get_program().display().to_string();
    let output =
        command.env("LC_ALL", "C").stdin(Stdio::null()).output().with_context(|| format!("cannot run {program}"))?;
    ensure!(output.status.success(), "{program} has failed: {}", String::from_utf8_lossy(&output.stderr).trim());
    Ok(String::from_utf8(output.stdout)?)
}
