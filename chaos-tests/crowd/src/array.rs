//! The disk array: an iSCSI target that gives every initiator its own disk, created at the first login.

use std::collections::BTreeMap;
use std::net::{SocketAddr, TcpListener};
use std::path::PathBuf;
use std::sync::{Arc, Mutex, PoisonError};

use anyhow::{Context, Result};
use clap::Args;
use twinrail_chaos_tests::target::Target;
use twinrail_datapath::Nanos;
use twinrail_lab::measure::usage::raise_descriptor_limit;
use twinrail_proto::domain::Wwn;
use twinrail_storage::san::file::{DiskConfig, FileSan, FileSanConfig};
use twinrail_storage::san::{Character, Identity, San, Session, SessionEnd};

pub const TARGET: &str = "iqn.2026-11.example.twinrail:crowd";
/// Enough for ext4 with a journal. The files are sparse.
const BYTES: u64 = 16 << 20;
const BLOCK_LENGTH: u32 = 512;

#[derive(Debug, Args)]
pub struct ArrayOptions {
    /// Address and port for iSCSI connections.
    #[arg(long)]
    listen: SocketAddr,
    /// Directory for the disk files.
    #[arg(long)]
    folder: PathBuf,
}

pub fn run(options: &ArrayOptions) -> Result<()> {
    raise_descriptor_limit()?;
    let disks = Disks { folder: options.folder.clone(), open: Mutex::default() };
    let listener = TcpListener::bind(options.listen).with_context(|| format!("cannot listen on {}", options.listen))?;
    Target::new(TARGET, Arc::new(disks)).serve(&listener).context("could not accept iSCSI connections")
}

/// Of each initiator its own SAN of files, so that no login waits for the disks of others.
struct Disks {
    folder: PathBuf,
    open: Mutex<BTreeMap<Wwn, FileSan>>,
}

impl Disks {
    fn of(&self, wwpn: Wwn) -> Result<FileSan, SessionEnd> {
        let mut open = self.open.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(known) = open.get(&wwpn) {
            return Ok(known.clone());
        }
        let name = format!("{:016x}", wwpn.to_u64());
        let disk =
            DiskConfig { path: self.folder.join(&name), name: name.clone(), bytes: BYTES, block_length: BLOCK_LENGTH };
        let config = FileSanConfig { disks: vec![disk], masks: [(wwpn, [(0, name)].into())].into() };
        let made = FileSan::open(&config).map_err(|error| SessionEnd::Unavailable(error.to_string()))?;
        open.insert(wwpn, made.clone());
        Ok(made)
    }
}

impl San for Disks {
    fn character(&self) -> Character {
        let description = "one disk per initiator".to_owned();
        Character { shared_between_machines: true, login_fences: true, description }
    }

    fn log_in(&self, identity: Identity, since: Nanos, now: Nanos) -> Result<Box<dyn Session>, SessionEnd> {
        self.of(identity.wwpn)?.log_in(identity, since, now)
    }

    fn array(&self, _wwpn: Wwn) -> u32 {
        1
    }
}
