//! The device nodes of one vHBA: a SCSI disk for each LUN ([`twinrail_storage::tcmu`]), or a file with a loop device.
//!
//! ```text
//!   /dev/loopN ── loop driver, direct I/O ──▶ FOLDER/disks/twinrail-MACHINE-ADAPTER-lunM ── FUSE ──▶ BlockDevice
//! ```
//!
//! A link beside the sockets has the same name each time: `FOLDER/lunM` to `/dev/loopN`. The link exists only while the
//! device is pinned ([`super::pin`]), so it never leads to another disk. A device is flushed before it is removed.
//!
//! Devices outlive the process through the [keeper](super::keeper). Names of files and mounts carry this machine's
//! ID, so that exactly the leftovers which nobody has adopted are found.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::{Duration, Instant};

use twinrail_proto::domain::AdapterId;
use twinrail_storage::disks::{DiskState, ReservationMemory, Unit, Vhba};
use twinrail_storage::fuse::DiskFile;
use twinrail_storage::tcmu::ScsiDisk;

use super::closes::Closes;
use super::files::{FileId, Files};
use super::inheritance::{Device, Inheritance, Owner, Record, Volume};
use super::keeper::{Keeper, Kept};
use super::links::{self, link_of};
use super::pin::Pin;
use super::procfs::is_mount_point;
use super::{Assigned, Common, FLUSH_WITHOUT_DIRECTOR, loops, usage};

/// How often a flush checks whether a director still serves the vHBA.
const CHECK_INTERVAL: Duration = Duration::from_millis(100);

/// The largest block of a loop device: a page.
const LARGEST_BLOCK: u32 = 4096;

/// The kernel must not give up on a SCSI disk's command before the vHBA does. Its timers end at 24 days.
const SCSI_TIMEOUT: Duration = Duration::from_secs(20 * 86_400);

/// What names of this machine begin with.
pub fn prefix(machine_id: &str) -> String {
    format!("twinrail-{machine_id}-")
}

pub fn owner(common: &Common, adapter: AdapterId, assigned: &Assigned) -> Owner {
    Owner {
        name: format!("{}{}", prefix(&common.machine_id), adapter.0),
        folder: assigned.folder(&common.settings.run_dir),
        bound_since: assigned.bound_since,
    }
}

struct Node {
    generation: u64,
    size: u64,
    read_only: bool,
    device: PathBuf,
    driver: Driver,
    /// The record for the next daemon.
    kept: Option<Kept>,
}

enum Driver {
    Loop { file: PathBuf, inode: u64, pin: Pin },
    Scsi { disk: ScsiDisk, key: ReservationMemory },
}

impl Node {
    /// A loop device that was made to be read is never written to: a unit that may be written to now needs another one.
    fn serves(&self, state: Option<&DiskState>) -> bool {
        let writable = |state: &DiskState| state.unit.as_ref().is_some_and(|it| !it.facts.write_protected);
        let is_fixed = self.read_only && matches!(self.driver, Driver::Loop { .. });
        state.is_some_and(|it| it.generation == self.generation && !(is_fixed && writable(it)))
    }
}

pub struct Nodes {
    owner: Owner,
    keeper: Keeper,
    scsi_disks: bool,
    files: Files,
    closes: Option<Closes>,
    devices: BTreeMap<u16, Node>,
    /// Why a LUN has no device node.
    pub problems: BTreeMap<u16, String>,
}

impl Nodes {
    pub fn new(common: &Common, owner: Owner) -> Self {
        Self {
            files: Files::new(owner.clone(), common.keeper.clone()),
            owner,
            keeper: common.keeper.clone(),
            scsi_disks: common.settings.scsi_disks,
            closes: None,
            devices: BTreeMap::new(),
            problems: BTreeMap::new(),
        }
    }

    /// Continues a previous daemon's devices, and submits their unanswered requests again. `vhba` must have started
    /// with the inherited units, and must have no home yet.
    pub fn adopt(&mut self, inheritance: Inheritance, vhba: &Vhba) {
        let disks = vhba.disks();
        for (inherited, kept) in inheritance.devices {
            let Some(state) = disks.get(&inherited.lun) else { continue };
            let Some(driver) = self.adopt_driver(&inherited, &kept, state, vhba) else { continue };
            let (Device { lun, path: device, size, read_only, .. }, generation) = (inherited, state.generation);
            tracing::info!(lun, ?device, "device node adopted");
            self.devices.insert(lun, Node { generation, size, read_only, device, driver, kept: Some(kept) });
        }
        for connection in inheritance.connections {
            if let Err(error) = self.files.adopt(connection) {
                tracing::error!(directory = ?self.owner.folder, %error, "cannot continue a vHBA's FUSE file system");
            }
        }
        if !self.files.is_used() {
            let loops = self.devices.iter().filter(|(_, node)| matches!(node.driver, Driver::Loop { .. }));
            Vec::from_iter(loops.map(|(lun, _)| *lun)).into_iter().for_each(|lun| self.remove(lun, true));
        }
        links::remove(&self.owner.folder, |link| {
            self.devices.keys().all(|lun| link != link_of(&self.owner.folder, *lun))
        });
    }

    fn adopt_driver(&mut self, inherited: &Device, kept: &Kept, state: &DiskState, vhba: &Vhba) -> Option<Driver> {
        let (&Device { lun, ref path, inode, size, read_only, .. }, generation) = (inherited, state.generation);
        let Some(inode) = inode else {
            let key = ReservationMemory(Arc::clone(kept.files()));
            vhba.remember_key(lun, generation, key.clone());
            let block = state.unit.as_ref()?.facts.block_length;
            let disk = ScsiDisk::adopt((&self.owner.name, lun), path, block, vhba.scsi_device(lun, generation))
                .inspect_err(|error| tracing::error!(lun, device = ?path, %error, "cannot continue a SCSI disk"));
            return Some(Driver::Scsi { disk: disk.ok()?, key });
        };
        let name = file_name(&self.owner, lun);
        let file = Some(self.files.folder().join(&name)).filter(|file| loops::is_attached(path, file))?;
        let shown = DiskFile { name, size, read_only, device: vhba.disk(lun, generation) };
        self.files.insert(FileId { generation, inode }, shown);
        self.watch(lun, path);
        Some(Driver::Loop { file, inode, pin: Pin::adopt(Arc::clone(kept.files())) })
    }

    /// The source of its mount and the names of its devices, which the removal of leftovers must leave alone.
    pub fn names(&self) -> Vec<String> {
        let files = self.devices.keys().map(|lun| file_name(&self.owner, *lun));
        files.chain(self.files.is_used().then(|| self.owner.name.clone())).collect()
    }

    /// Makes and removes what it takes. What did not work is tried again by the next call.
    pub fn follow(&mut self, disks: &BTreeMap<u16, DiskState>, vhba: &Vhba) {
        // Existing devices work without the mount, and a LUN that cannot get a device reports that.
        if self.files.is_used()
            && let Err(error) = self.files.mount()
        {
            tracing::debug!(directory = ?self.owner.folder, %error, "cannot mount a vHBA's FUSE file system again");
        }
        self.keeper.restore();
        self.restore_pins();
        let gone: Vec<u16> =
            self.devices.iter().filter(|(lun, it)| !it.serves(disks.get(lun))).map(|(lun, _)| *lun).collect();
        self.flush(|lun| gone.contains(&lun), vhba);
        for lun in gone {
            let remade = |it: &Node| disks.get(&lun).is_some_and(|state| state.generation == it.generation);
            // Readers of the previous device can continue.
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
            self.record(lun, state);
        }
    }

    fn record(&mut self, lun: u16, state: &DiskState) {
        let Some((node, volume)) = self.devices.get_mut(&lun).zip(Volume::of(state)) else { return };
        let (inode, files) = match &node.driver {
            Driver::Loop { inode, pin, .. } => (Some(*inode), &pin.socket),
            Driver::Scsi { key, .. } => (None, &key.0),
        };
        let path = node.device.clone();
        let device = Device { lun, path, inode, size: node.size, read_only: node.read_only, volume };
        let description = Record::describe(&self.owner, Some(device));
        match &mut node.kept {
            Some(kept) => kept.update(description, files),
            None => node.kept = Some(self.keeper.keep(description, Arc::clone(files))),
        }
    }

    pub fn device(&self, lun: u16) -> Option<&Path> {
        self.devices.get(&lun).map(|it| it.device.as_path())
    }

    /// Flushes the device nodes of the selected LUNs. Returns false if it stopped waiting because no director serves
    /// the vHBA, or the SAN lacks their volumes; the writes are then still pending.
    pub fn flush(&self, selected: impl Fn(u16) -> bool, vhba: &Vhba) -> bool {
        let (running, finished) = mpsc::channel();
        let mut pending: Vec<u16> = self.devices.keys().copied().filter(|lun| selected(*lun)).collect();
        for (&lun, node) in self.devices.iter().filter(|(lun, _)| selected(**lun)) {
            let (device, running) = (node.device.clone(), running.clone());
            let warn = move |error| tracing::warn!(lun, %error, "cannot flush a device node before removing it");
            let flush = move || {
                usage::flush_for_removal(&device).unwrap_or_else(warn);
                _ = running.send(lun);
            };
            std::thread::Builder::new().name("vhba-flush".into()).spawn(flush).map_or_else(warn, drop);
        }
        drop(running);
        let mut last_served = Instant::now();
        while let next @ (Ok(_) | Err(RecvTimeoutError::Timeout)) = finished.recv_timeout(CHECK_INTERVAL) {
            pending.retain(|lun| Ok(*lun) != next);
            let disks = vhba.disks();
            let has_volume = |lun| disks.get(lun).is_none_or(|disk| disk.outage.is_none());
            if pending.is_empty() || vhba.path().attached.is_some() && pending.iter().any(has_volume) {
                last_served = Instant::now();
            } else if last_served.elapsed() >= FLUSH_WITHOUT_DIRECTOR {
                tracing::warn!(directory = ?self.owner.folder, "cannot flush device nodes: no director serves the vHBA, or the LUN is missing");
                return false;
            }
        }
        true
    }

    /// Flushes and removes all device nodes. If no director takes the writes, all I/O of the vHBA fails.
    pub fn close(&mut self, vhba: &Vhba) {
        if !self.flush(|_| true, vhba) {
            vhba.abandon();
        }
        self.remove_all();
    }

    fn remove_all(&mut self) {
        let luns: Vec<u16> = self.devices.keys().copied().collect();
        luns.into_iter().for_each(|lun| self.remove(lun, true));
    }

    /// A unit that has grown keeps its device node; file systems and partitions on it are left as they are.
    fn resize(&mut self, lun: u16, unit: &Unit, vhba: &Vhba) -> Result<(), String> {
        let Some(node) = self.devices.get_mut(&lun) else { return Ok(()) };
        let shown = file(&self.owner, lun, node.generation, unit, vhba);
        let size = shown.size;
        match &node.driver {
            Driver::Scsi { disk, .. } if (size, shown.read_only) != (node.size, node.read_only) => {
                disk.rescan().map_err(|error| format!("cannot rescan {}: {error}", node.device.display()))?;
                node.read_only = shown.read_only;
            }
            Driver::Loop { file, .. } if size != node.size => {
                self.files.show(node.generation, shown);
                loops::resize(&node.device, file).map_err(|it| it.to_string())?;
            }
            _ => {}
        }
        if size != node.size {
            tracing::info!(lun, device = ?node.device, size, was = node.size, "device node resized");
            node.size = size;
        }
        Ok(())
    }

    fn make(&mut self, lun: u16, generation: u64, unit: &Unit, vhba: &Vhba) -> Result<Node, String> {
        let block = unit.facts.block_length;
        if block > LARGEST_BLOCK {
            return Err(format!("block devices do not support {block}-byte blocks; use the NBD export instead"));
        }
        let (driver, device) = match self.scsi_disks {
            true => self
                .make_scsi(lun, generation, unit, vhba)
                .map_err(|error| format!("cannot create a SCSI disk: {error}"))?,
            false => self.make_loop(lun, generation, file(&self.owner, lun, generation, unit, vhba), block)?,
        };
        tracing::info!(lun, ?device, "device node created");
        if let Err(error) = links::create(&self.owner.folder, lun, &device) {
            tracing::warn!(lun, ?device, %error, "cannot create the symlink to a device node");
        }
        let (size, read_only) = (unit.facts.export("").size, unit.facts.write_protected);
        Ok(Node { generation, size, read_only, device, driver, kept: None })
    }

    fn make_scsi(&self, lun: u16, generation: u64, unit: &Unit, vhba: &Vhba) -> std::io::Result<(Driver, PathBuf)> {
        let key = ReservationMemory::new()?;
        vhba.remember_key(lun, generation, key.clone());
        let (disk, device) =
            ScsiDisk::create((&self.owner.name, lun), &unit.facts, SCSI_TIMEOUT, vhba.scsi_device(lun, generation))?;
        Ok((Driver::Scsi { disk, key }, device))
    }

    fn make_loop(
        &mut self,
        lun: u16,
        generation: u64,
        shown: DiskFile,
        block: u32,
    ) -> Result<(Driver, PathBuf), String> {
        let folder = self.files.folder();
        self.files.mount().map_err(|error| format!("cannot mount {folder:?}: {error}"))?;
        let (file, read_only) = (folder.join(&shown.name), shown.read_only);
        let inode = self.files.show(generation, shown);
        let (device, pin) = attach(&file, block, read_only, &link_of(&self.owner.folder, lun))
            .inspect_err(|_| self.files.hide(&file_name(&self.owner, lun)))?;
        if let Err(error) = loops::tune_queue(&device) {
            tracing::info!(lun, ?device, %error, "cannot tune a loop device's queue; its writes need more memory, and its reads are slower");
        }
        self.watch(lun, &device);
        Ok((Driver::Loop { file, inode, pin }, device))
    }

    fn watch(&mut self, lun: u16, device: &Path) {
        let closes = self.closes.take().map_or_else(Closes::start, Ok);
        if let Err(error) = closes.and_then(|closes| self.closes.insert(closes).watch(device)) {
            tracing::warn!(lun, ?device, %error, "cannot watch a device node; closing it will not flush its cache");
        }
    }

    /// Replaces pins whose process was killed. A device that was detached meanwhile is removed, to be created again.
    fn restore_pins(&mut self) {
        let mut detached = Vec::new();
        for (&lun, Node { device, driver, .. }) in &mut self.devices {
            match driver {
                Driver::Scsi { disk, .. } => detached.extend((disk.node().as_ref() != Some(device)).then_some(lun)),
                Driver::Loop { file, pin, .. } => {
                    match (!pin.holds()).then(|| Pin::new(device, file, &link_of(&self.owner.folder, lun))) {
                        None => {}
                        Some(Ok(new)) => *pin = new,
                        Some(Err(_)) if !loops::is_attached(device, file) => detached.push(lun),
                        Some(Err(error)) => tracing::warn!(lun, ?device, %error, "cannot pin a device node"),
                    }
                }
            }
        }
        detached.into_iter().for_each(|lun| self.remove(lun, false));
    }

    fn remove(&mut self, lun: u16, hide: bool) {
        let Some(Node { device, driver, kept, .. }) = self.devices.remove(&lun) else { return };
        drop(kept);
        // Before another disk can have the number.
        let _gone = std::fs::remove_file(link_of(&self.owner.folder, lun));
        self.closes.iter().for_each(|it| it.forget(&device));
        if let Driver::Loop { file, .. } = &driver {
            detach(&device, file);
        }
        drop(driver);
        tracing::info!(lun, ?device, "device node removed");
        if hide {
            self.files.hide(&file_name(&self.owner, lun));
        }
    }
}

fn attach(file: &Path, block: u32, read_only: bool, link: &Path) -> Result<(PathBuf, Pin), String> {
    let device = loops::attach(file, block, read_only).map_err(|it| it.to_string())?;
    match Pin::new(&device, file, link) {
        Ok(pin) => Ok((device, pin)),
        Err(error) => {
            detach(&device, file);
            Err(format!("cannot pin loop device {}: {error}", device.display()))
        }
    }
}

/// Leaves the device alone if its number belongs to another file by now.
fn detach(device: &Path, file: &Path) {
    if loops::is_attached(device, file)
        && let Err(error) = loops::detach(device)
    {
        tracing::warn!(?device, %error, "cannot detach a loop device");
    }
}

/// Removes links that a killed agent left: their loop devices may be other disks now. Returns whether anything
/// was left.
pub fn clear(folder: &Path) -> bool {
    // The pins of a killed process remove their links, but its dead FUSE mount stays.
    links::remove(folder, |_| true) || is_mount_point(&folder.join("disks"))
}

fn file_name(owner: &Owner, lun: u16) -> String {
    format!("{}-lun{lun}", owner.name)
}

fn file(owner: &Owner, lun: u16, generation: u64, unit: &Unit, vhba: &Vhba) -> DiskFile {
    let export = unit.facts.export("");
    let (name, device) = (file_name(owner, lun), vhba.disk(lun, generation));
    DiskFile { name, size: export.size, read_only: export.read_only, device }
}
