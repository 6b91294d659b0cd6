//! LUNs as SCSI disks of the server's kernel. Each vHBA is one SCSI host.
//!
//! ```text
//!   /dev/sdX ── tcm_loop ── LIO ── TCMU ring ── Handler ──▶ ScsiDevice
//! ```
//!
//! LIO answers only REPORT LUNS. The objects in configfs outlive the process, and other programs share that tree, so all
//! names begin with the caller's prefix.

mod handler;
mod ring;

use std::ffi::OsStr;
use std::fs::File;
use std::io::{self, ErrorKind};
use std::mem::ManuallyDrop;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant};

use crate::disks::ScsiDevice;
use crate::translate::UnitFacts;
use handler::Handler;

const CONFIGFS: &str = "/sys/kernel/config";
const BACKSTORES: &str = "/sys/kernel/config/target/core/user_7405";
const HOSTS: &str = "/sys/kernel/config/target/loopback";
/// The data of one disk's outstanding commands. Further commands wait in the kernel.
const DATA_MIB: u32 = 32;
const RESET_WITH_BUSY: &str = "1";
const RESET_WITH_ERROR: &str = "2";
const PROBED_WITHIN: Duration = Duration::from_secs(30);
/// A killed predecessor has closed its files by then.
const CLOSED_WITHIN: Duration = Duration::from_secs(2);
const POLL: Duration = Duration::from_millis(5);
const NO_MODULES: &str = "`scsi_disks` needs the kernel modules target_core_user, tcm_loop and sd_mod; load them with \
                          modprobe, or turn the setting off";

/// Dropping it removes the disk, after its outstanding commands have ended.
pub struct ScsiDisk {
    host: String,
    lun: u16,
    handler: Option<Handler>,
}

impl ScsiDisk {
    /// Also returns its block device. The kernel aborts commands after `timeout`.
    pub fn create(
        (host, lun): (&str, u16),
        facts: &UnitFacts,
        timeout: Duration,
        device: ScsiDevice,
    ) -> io::Result<(Self, PathBuf)> {
        load()?;
        let mut disk = Self { host: host.to_owned(), lun, handler: None };
        disk.create_backstore(facts)?;
        let (uio, size) = disk.open()?;
        disk.handler = Some(Handler::start(uio, size, facts.block_length, device)?);
        std::fs::create_dir_all(disk.port())?;
        if std::fs::read(disk.group().join("nexus")).is_err() {
            set(&disk.group().join("nexus"), &format!("iqn.{host}"))?;
        }
        run("ln", &["-s".as_ref(), disk.backstore().as_ref(), disk.port().join("disk").as_ref()])?;
        set(&disk.sysfs()?.join("timeout"), &timeout.as_secs().to_string())?;
        let node = disk.wait_for_node()?;
        Ok((disk, node))
    }

    /// Continues the disk of a process that was killed, if its block device is still `node`. The kernel sends the
    /// unanswered commands again.
    pub fn adopt((host, lun): (&str, u16), node: &Path, block_length: u32, device: ScsiDevice) -> io::Result<Self> {
        // After a failure, only `remove_abandoned` can remove the disk without waiting for its commands.
        let mut disk = ManuallyDrop::new(Self { host: host.to_owned(), lun, handler: None });
        if disk.node().as_deref() != Some(node) {
            return Err(io::Error::other("the kernel no longer has it"));
        }
        let (uio, size) = disk.open()?;
        handler::finish_predecessor(&uio, size)?;
        set(&disk.backstore().join("action/reset_ring"), RESET_WITH_BUSY)?;
        disk.handler = Some(Handler::start(uio, size, block_length, device)?);
        Ok(ManuallyDrop::into_inner(disk))
    }

    /// None: the kernel has no block device for it, for example because an administrator has deleted that.
    pub fn node(&self) -> Option<PathBuf> {
        Some(Path::new("/dev").join(entries(&self.sysfs().ok()?.join("block")).next()?))
    }

    /// Makes the kernel read the size and the write protection again.
    pub fn rescan(&self) -> io::Result<()> {
        run("sh", &["-c".as_ref(), r#"echo 1 > "$0/rescan""#.as_ref(), self.sysfs()?.as_ref()])
    }

    fn create_backstore(&self, facts: &UnitFacts) -> io::Result<()> {
        let (size, block) = (facts.export("").size, facts.block_length);
        let control = format!(
            "dev_config=twinrail/,dev_size={size},hw_block_size={block},max_data_area_mb={DATA_MIB},nl_reply_supported=-1"
        );
        std::fs::create_dir(self.backstore())?;
        set(&self.backstore().join("control"), &control)?;
        // Reservations and timeouts are not left to LIO.
        for attribute in ["cmd_time_out", "pgr_support", "alua_support"] {
            set(&self.backstore().join("attrib").join(attribute), "0")?;
        }
        set(&self.backstore().join("enable"), "1")
    }

    /// Returns the UIO device and the size of its memory. Only one process can have it open.
    fn open(&self) -> io::Result<(File, usize)> {
        let (class, name) = (Path::new("/sys/class/uio"), format!("/{}-lun{}/", self.host, self.lun));
        let read = |uio: &str, file| std::fs::read_to_string(class.join(uio).join(file));
        let uio = entries(class).find(|it| read(it, "name").is_ok_and(|it| it.contains(&name)));
        let uio = uio.ok_or_else(|| io::Error::other("the kernel has no UIO device for it"))?;
        let size = usize::from_str_radix(read(&uio, "maps/map0/size")?.trim().trim_start_matches("0x"), 16);
        let size = size.map_err(io::Error::other)?;
        let deadline = Instant::now() + CLOSED_WITHIN;
        loop {
            match File::options().read(true).write(true).open(Path::new("/dev").join(&uio)) {
                Err(error) if error.kind() == ErrorKind::ResourceBusy && Instant::now() < deadline => {
                    std::thread::sleep(POLL);
                }
                opened => return Ok((opened?, size)),
            }
        }
    }

    /// The kernel probes a disk in the background. A rescan waits for the end of that, including the partitions.
    fn wait_for_node(&self) -> io::Result<PathBuf> {
        let deadline = Instant::now() + PROBED_WITHIN;
        while Instant::now() < deadline {
            if let Some(node) = self.node() {
                return self.rescan().map(|()| node);
            }
            std::thread::sleep(POLL);
        }
        Err(io::Error::other("the kernel created no block device; check `dmesg`, and that the module sd_mod is loaded"))
    }

    fn backstore(&self) -> PathBuf {
        Path::new(BACKSTORES).join(format!("{}-lun{}", self.host, self.lun))
    }

    fn group(&self) -> PathBuf {
        Path::new(HOSTS).join(format!("iqn.{}/tpgt_1", self.host))
    }

    fn port(&self) -> PathBuf {
        self.group().join(format!("lun/lun_{}", self.lun))
    }

    fn sysfs(&self) -> io::Result<PathBuf> {
        let address = std::fs::read_to_string(self.group().join("address"))?;
        Ok(format!("/sys/bus/scsi/devices/{}:{}", address.trim(), self.lun).into())
    }
}

impl Drop for ScsiDisk {
    /// Any step may find nothing to remove, because the creation may have failed or been interrupted.
    fn drop(&mut self) {
        if let Ok(device) = self.sysfs() {
            // The owner has flushed the disk. The kernel's own last flush would fail, and log an alarming error.
            let disks = device.join("scsi_disk");
            entries(&disks).for_each(|it| _ = set(&disks.join(it).join("cache_type"), "temporary write through\n"));
            _ = set(&device.join("state"), "offline\n");
        }
        _ = run("rm", &[self.port().join("disk").as_ref()]);
        _ = std::fs::remove_dir(self.port());
        self.handler = None;
        // These stay while they have other LUNs.
        _ = self.group().ancestors().take(2).try_for_each(std::fs::remove_dir);
        if let Some(error) = std::fs::remove_dir(self.backstore()).err().filter(|_| self.backstore().exists()) {
            tracing::warn!(path = ?self.backstore(), %error, "cannot remove a SCSI disk");
        }
    }
}

/// Removes the selected disks (`HOST-lunN`) of a process that was killed. Their commands fail: they may be from before
/// a move of the profile.
pub fn remove_abandoned(selected: impl Fn(&str) -> bool) {
    mount_configfs();
    for name in entries(Path::new(BACKSTORES)).filter(|name| selected(name)) {
        let Some((host, Ok(lun))) = name.rsplit_once("-lun").map(|it| (it.0.to_owned(), it.1.parse())) else {
            continue;
        };
        let mut disk = ScsiDisk { host, lun, handler: None };
        _ = set(&disk.backstore().join("action/reset_ring"), RESET_WITH_ERROR);
        disk.handler = disk.open().and_then(|(uio, size)| Handler::start(uio, size, 512, Box::new(|_, _| ()))).ok();
    }
}

/// Creating these directories makes the kernel load the other modules, if it has `target_core_mod`.
fn load() -> io::Result<()> {
    mount_configfs();
    [BACKSTORES, HOSTS].iter().try_for_each(std::fs::create_dir_all).map_err(|_| io::Error::other(NO_MODULES))
}

fn mount_configfs() {
    if Path::new("/sys/module/target_core_mod").exists() && entries(Path::new(CONFIGFS)).next().is_none() {
        _ = run("mount", &["-t", "configfs", "configfs", CONFIGFS].map(OsStr::new));
    }
}

fn set(file: &Path, value: &str) -> io::Result<()> {
    std::fs::write(file, value).map_err(|error| io::Error::other(format!("cannot write {}: {error}", file.display())))
}

/// For steps that wait for the disk's commands. If this process were killed during such a step, it could never exit.
fn run(program: &str, arguments: &[&OsStr]) -> io::Result<()> {
    let output = Command::new(program).args(arguments).output()?;
    output
        .status
        .success()
        .then_some(())
        .ok_or_else(|| io::Error::other(String::from_utf8_lossy(&output.stderr).trim()))
}

fn entries(directory: &Path) -> impl Iterator<Item = String> + use<> {
    std::fs::read_dir(directory).into_iter().flatten().flatten().filter_map(|it| it.file_name().into_string().ok())
}
