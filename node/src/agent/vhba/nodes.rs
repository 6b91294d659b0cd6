//! The device nodes of one vHBA: a file for each LUN, and a loop device on it.
//!
//! ```text
//!   /dev/loopN ── loop driver, direct I/O ──▶ FOLDER/disks/twinrail-MACHINE-ADAPTER-lunM ── FUSE ──▶ BlockDevice
//! ```
//!
//! A link beside the sockets has the same name each time: `FOLDER/lunM` to `/dev/loopN`.
//!
//! Names of files and mounts carry this machine's id, so that exactly the leftovers of a killed agent are found.

use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use twinrail_proto::domain::AdapterId;
use twinrail_storage::disks::{DiskState, Unit, Vhba};

use super::files::{DiskFile, Files};
use super::loops;

/// The largest block of a loop device: a page.
const LARGEST_BLOCK: u32 = 4096;

/// What names of this machine begin with.
pub fn prefix(machine_id: &str) -> String {
    format!("twinrail-{machine_id}-")
}

struct Node {
    generation: u64,
    size: u64,
    read_only: bool,
    /// What the loop device is on.
    file: PathBuf,
    device: PathBuf,
}

impl Node {
    /// A loop device that was made to be read is never written to: a unit that may be written to now needs another one.
    fn serves(&self, state: Option<&DiskState>) -> bool {
        let writable = |state: &DiskState| state.unit.as_ref().is_some_and(|it| !it.facts.write_protected);
        state.is_some_and(|it| it.generation == self.generation && !(self.read_only && writable(it)))
    }
}

pub struct Nodes {
    /// Of names, with the adapter.
    prefix: String,
    /// Of the vHBA.
    folder: PathBuf,
    files: Option<Files>,
    devices: BTreeMap<u16, Node>,
    /// Why a LUN has no device node.
    pub problems: BTreeMap<u16, String>,
}

impl Nodes {
    pub fn new(machine_id: &str, adapter: AdapterId, folder: &Path) -> Self {
        let prefix = format!("{}{}", prefix(machine_id), adapter.0);
        let (devices, problems) = (BTreeMap::new(), BTreeMap::new());
        Self { prefix, folder: folder.to_owned(), files: None, devices, problems }
    }

    /// Makes and removes what it takes. What did not work is tried again by the next call.
    pub fn follow(&mut self, disks: &BTreeMap<u16, DiskState>, vhba: &Vhba) {
        let gone: Vec<u16> =
            self.devices.iter().filter(|(lun, it)| !it.serves(disks.get(lun))).map(|(lun, _)| *lun).collect();
        for lun in gone {
            let remade = |it: &Node| disks.get(&lun).is_some_and(|state| state.generation == it.generation);
            // Whoever still reads by the former device goes on.
            let hide = !self.devices.get(&lun).is_some_and(remade);
            self.remove(lun, hide);
        }
        self.problems.clear();
        for (&lun, state) in disks {
            let Some(unit) = &state.unit else { continue };
            let result = match self.devices.contains_key(&lun) {
                true => self.resize(lun, unit, vhba),
                // The kernel would wait for the partition table, and this thread with it.
                false if !state.confirmed => Ok(()),
                false => self.make(lun, state.generation, unit, vhba).map(|it| _ = self.devices.insert(lun, it)),
            };
            if let Err(problem) = result {
                self.problems.insert(lun, problem);
            }
        }
    }

    pub fn device(&self, lun: u16) -> Option<&Path> {
        self.devices.get(&lun).map(|it| it.device.as_path())
    }

    /// Lets all devices go. What the kernel still has for them is written first.
    pub fn close(&mut self) {
        let luns: Vec<u16> = self.devices.keys().copied().collect();
        luns.into_iter().for_each(|lun| self.remove(lun, true));
    }

    /// A unit that has grown keeps its device node; file systems and partitions on it are left as they are.
    fn resize(&mut self, lun: u16, unit: &Unit, vhba: &Vhba) -> Result<(), String> {
        let (Some(node), Some(files)) = (self.devices.get_mut(&lun), &self.files) else { return Ok(()) };
        let shown = file(&self.prefix, lun, node.generation, unit, vhba);
        if shown.size != node.size {
            let size = shown.size;
            files.show(lun, shown);
            loops::resize(&node.device, &node.file).map_err(|it| it.to_string())?;
            tracing::info!(lun, device = ?node.device, size, was = node.size, "a device node has another size");
            node.size = size;
        }
        Ok(())
    }

    fn make(&mut self, lun: u16, generation: u64, unit: &Unit, vhba: &Vhba) -> Result<Node, String> {
        let block = unit.facts.block_length;
        if block > LARGEST_BLOCK {
            return Err(format!("no loop device has blocks of {block} octets; attach the export instead"));
        }
        if self.files.is_none() {
            let folder = self.folder.join("disks");
            let mounted = Files::mount(&folder, &self.prefix);
            self.files = Some(mounted.map_err(|error| format!("cannot mount {folder:?}: {error}"))?);
        }
        let Some(files) = &self.files else { unreachable!("it was mounted just now") };
        let shown = file(&self.prefix, lun, generation, unit, vhba);
        let (size, read_only) = (shown.size, shown.read_only);
        let file = files.show(lun, shown);
        match loops::attach(&file, block, read_only) {
            Ok(device) => {
                tracing::info!(lun, ?device, "a device node is there");
                if let Err(error) = link(&self.folder, lun, &device) {
                    tracing::warn!(lun, ?device, %error, "a device node has no link");
                }
                Ok(Node { generation, size, read_only, file, device })
            }
            Err(error) => {
                files.hide(lun, generation);
                Err(error.to_string())
            }
        }
    }

    fn remove(&mut self, lun: u16, hide: bool) {
        let Some(Node { generation, device, .. }) = self.devices.remove(&lun) else { return };
        // Before another disk can have the number.
        let _gone = std::fs::remove_file(link_of(&self.folder, lun));
        match loops::detach(&device) {
            Ok(()) => tracing::info!(lun, ?device, "a device node goes"),
            Err(error) => tracing::warn!(lun, ?device, %error, "a device node does not go"),
        }
        if let Some(files) = self.files.as_ref().filter(|_| hide) {
            files.hide(lun, generation);
        }
    }
}

/// Removes links that a killed agent left: their loop devices may be other disks now. Returns whether there were any.
pub fn clear(folder: &Path) -> bool {
    let mut found = false;
    for entry in std::fs::read_dir(folder).into_iter().flatten().flatten() {
        if entry.file_type().is_ok_and(|it| it.is_symlink()) {
            let _gone = std::fs::remove_file(entry.path());
            found = true;
        }
    }
    found
}

fn link_of(folder: &Path, lun: u16) -> PathBuf {
    folder.join(format!("lun{lun}"))
}

/// A killed agent has left its own.
fn link(folder: &Path, lun: u16, device: &Path) -> std::io::Result<()> {
    let link = link_of(folder, lun);
    match std::fs::remove_file(&link) {
        Err(error) if error.kind() != ErrorKind::NotFound => Err(error),
        _ => std::os::unix::fs::symlink(device, link),
    }
}

fn file(prefix: &str, lun: u16, generation: u64, unit: &Unit, vhba: &Vhba) -> DiskFile {
    let export = unit.facts.export("");
    let (name, device) = (format!("{prefix}-lun{lun}"), vhba.disk(lun, generation));
    DiskFile { generation, name, size: export.size, read_only: export.read_only, device }
}
