//! The exports of one vHBA: exactly one for each LUN that is currently known.

use std::collections::BTreeMap;
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use twinrail_common::telemetry::error_text;
use twinrail_storage::disks::{DiskState, Unit, Vhba};
use twinrail_storage::nbd::{self, Offer, Server, ServerConfig};

use super::paths;

/// Clients of one export at one time: a virtual machine has one connection, or one for each of a few queues.
const CLIENTS: usize = 16;

#[derive(Default)]
pub struct Exports {
    open: BTreeMap<u16, Export>,
    /// Why a LUN has no export.
    pub problems: BTreeMap<u16, String>,
}

/// Who may connect.
pub struct Access {
    pub mode: u32,
    pub admits: Arc<Admits>,
}

type Admits = dyn Fn(&UnixStream, &Unit) -> bool + Send + Sync;

struct Export {
    generation: u64,
    shown: nbd::Export,
    server: Server,
}

/// What of a LUN is reported.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Place {
    pub socket: Option<PathBuf>,
    /// The device node.
    pub device: Option<PathBuf>,
    pub problem: String,
}

impl Exports {
    /// Opens and closes what it takes. What did not work is tried again by the next call.
    pub fn follow(&mut self, disks: &BTreeMap<u16, DiskState>, vhba: &Vhba, folder: &Path, access: &Access) {
        let stays = |lun: &u16, export: &Export| disks.get(lun).is_some_and(|it| it.generation == export.generation);
        for (lun, export) in self.open.extract_if(.., |lun, export| !stays(lun, export)) {
            tracing::info!(lun, socket = ?export.server.path(), "closing an NBD export");
        }
        self.problems.clear();
        for (&lun, state) in disks {
            let Some(unit) = &state.unit else { continue };
            let result = match self.open.get_mut(&lun) {
                Some(export) => export.update(shown(lun, unit)),
                None => open(lun, state.generation, unit, vhba, folder, access).map(|it| _ = self.open.insert(lun, it)),
            };
            if let Err(problem) = result {
                self.problems.insert(lun, problem);
            }
        }
    }

    pub fn hand_to(&mut self, user: u32) {
        for (&lun, export) in &self.open {
            if let Err(error) = std::os::unix::fs::lchown(export.server.path(), Some(user), None) {
                self.problems.insert(lun, format!("cannot make user {user} the owner of the socket: {error}"));
            }
        }
    }

    /// Closes all: clients are hung up on.
    pub fn close(&mut self) {
        self.open.clear();
    }

    pub fn socket(&self, lun: u16) -> Option<&Path> {
        self.open.get(&lun).map(|it| it.server.path())
    }
}

impl Export {
    /// The unit has grown, or says otherwise of itself now.
    fn update(&mut self, shown: nbd::Export) -> Result<(), String> {
        if shown != self.shown {
            self.server.update(vec![shown.clone()]).map_err(|it| error_text(&it))?;
            tracing::info!(
                socket = ?self.server.path(), size = shown.size, was = self.shown.size,
                "NBD export updated"
            );
            self.shown = shown;
        }
        Ok(())
    }
}

fn shown(lun: u16, unit: &Unit) -> nbd::Export {
    let description = format!("LUN {lun}: {} {}", unit.product, unit.identity).trim().to_owned();
    nbd::Export { description, ..unit.facts.export(format!("lun{lun}")) }
}

fn open(lun: u16, generation: u64, unit: &Unit, vhba: &Vhba, folder: &Path, access: &Access) -> Result<Export, String> {
    let path = paths::socket(folder, lun).map_err(|it| it.to_string())?;
    let shown = shown(lun, unit);
    let offer = Offer { export: shown.clone(), device: vhba.disk(lun, generation) };
    let admits = Arc::clone(&access.admits);
    let unit = unit.clone();
    let config = ServerConfig { path, mode: access.mode, owner: None, clients: CLIENTS };
    let server =
        Server::start_for(&config, vec![offer], move |client| admits(client, &unit)).map_err(|it| error_text(&it))?;
    tracing::info!(lun, socket = ?server.path(), size = shown.size, "NBD export opened");
    Ok(Export { generation, shown, server })
}
