//! LIO, the target in Linux, set up through configfs. Its settings are the whole machine's, so it runs in the guest only.
//!
//! ```text
//!   10.73.1.200 ── portal group 1, ALUA group 1 ──┐
//!   10.73.1.201 ── portal group 2, ALUA group 2 ──┼── /dev/nbd0 ── qemu-nbd [slow_pwrite.so] ── the medium
//!   10.73.1.202 ── portal group 3, ALUA group 3 ──┘
//! ```

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, ensure};

use super::{Array, ArrayControl, Disk, PORT, STARTS_WITHIN, address, compile_shim, initiator, set_address};
use crate::layout::ARRAY_NAME;
use crate::scenario::wait_until;
use crate::setting::setting;
use crate::{Lab, Process, shell};

const ROOT: &str = "/sys/kernel/config/target";
const UNIT: &str = "core/iblock_0/disk";
const DEVICE: &str = "/dev/nbd0";
const GROUPS: [u8; 3] = [1, 2, 3];

/// The state of an ALUA group, in the numbers of SPC-4.
#[derive(Clone, Copy, Debug)]
pub enum Access {
    Optimized = 0,
    NonOptimized = 1,
    Standby = 2,
    Unavailable = 3,
}

/// Dropping it takes everything out of the kernel again.
pub struct Lio {
    /// Folders and links, in the order in which they were made.
    made: Vec<PathBuf>,
    target: String,
    initiators: Vec<String>,
    _medium: Process,
}

impl Lio {
    pub fn start(lab: &Lab, disk: &Disk) -> Result<Self> {
        ensure!(setting().emulated, "LIO runs in the guest only: see docs/internals/testing.md");
        shell::run(Command::new("modprobe").args(["-a", "nbd", "target_core_iblock", "iscsi_target_mod"]))?;
        if !Path::new(ROOT).exists() {
            shell::run(Command::new("mount").args(["-t", "configfs", "configfs", "/sys/kernel/config"]))?;
        }
        // Without this folder it refuses to register a key.
        let state = std::fs::read_to_string(Path::new(ROOT).join("dbroot"))?;
        std::fs::create_dir_all(Path::new(state.trim()).join("pr"))?;
        let target = format!("iscsi/{}", Array::target_name(disk.target));
        let initiators = disk.wwpns.iter().map(|it| initiator(it)).collect();
        let mut lio = Self { made: Vec::new(), target, initiators, _medium: attach_medium(lab, disk)? };
        lio.make_unit()?;
        let namespace = lab.namespace(ARRAY_NAME).context("this lab has no SAN")?;
        GROUPS[1..].iter().try_for_each(|group| set_address(lab, address(*group), true))?;
        // A portal listens in the namespace of the thread that makes it.
        namespace.run(|| GROUPS.into_iter().try_for_each(|group| lio.make_portal_group(group, disk.lun)))?;
        Ok(lio)
    }

    /// As an array does by itself when a controller fails over.
    pub fn set_access(&self, group: u8, access: Access) -> Result<()> {
        set(&format!("{UNIT}/alua/group{group}/alua_access_state"), &(access as u8).to_string())
    }

    /// From now on the first vHBA's logins need CHAP. Each pair is a user and its secret.
    pub fn require_chap(&self, initiator: (&str, &str), target: (&str, &str)) -> Result<()> {
        for group in GROUPS {
            let at = format!("{}/tpgt_{group}", self.target);
            let (users, secrets) = (["userid", "userid_mutual"], ["password", "password_mutual"]);
            let values = users.into_iter().zip([initiator.0, target.0]);
            for (key, value) in values.chain(secrets.into_iter().zip([initiator.1, target.1])) {
                set(&format!("{at}/acls/{}/auth/{key}", self.initiators[0]), value)?;
            }
            set(&format!("{at}/attrib/authentication"), "1")?;
        }
        Ok(())
    }

    /// LIO then keeps the sessions of the first vHBA however long they are silent.
    pub fn without_pings(self) -> Result<Self> {
        for group in GROUPS {
            set(&format!("{}/tpgt_{group}/acls/{}/attrib/nopin_timeout", self.target, self.initiators[0]), "0")?;
        }
        Ok(self)
    }

    /// The portal groups at which the first vHBA has a session.
    pub fn sessions(&self) -> Result<Vec<u8>> {
        let mut groups = Vec::new();
        for group in GROUPS {
            let info = format!("{ROOT}/{}/tpgt_{group}/acls/{}/info", self.target, self.initiators[0]);
            groups.extend(std::fs::read_to_string(info)?.contains("TARG_SESS_STATE_LOGGED_IN").then_some(group));
        }
        Ok(groups)
    }

    fn make_unit(&mut self) -> Result<()> {
        self.make("core/iblock_0")?;
        self.make(UNIT)?;
        set(&format!("{UNIT}/control"), &format!("udev_path={DEVICE}"))?;
        set(&format!("{UNIT}/wwn/vpd_unit_serial"), "7d1e5c3a-0000-4000-8000-000000000001")?;
        set(&format!("{UNIT}/enable"), "1")?;
        // The driver's folder stays: it cannot be removed while its module is in use.
        std::fs::create_dir_all(Path::new(ROOT).join("iscsi"))?;
        self.make(&self.target.clone())
    }

    fn make_portal_group(&mut self, group: u8, lun: u16) -> Result<()> {
        let (alua, at) = (format!("{UNIT}/alua/group{group}"), format!("{}/tpgt_{group}", self.target));
        let (port, portal) = (format!("{at}/lun/lun_{lun}"), format!("{at}/np/{}:{PORT}", address(group)));
        self.make(&alua)?;
        set(&format!("{alua}/tg_pt_gp_id"), &group.to_string())?;
        set(&format!("{alua}/nonop_delay_msecs"), "0")?;
        self.make(&at)?;
        self.make(&port)?;
        self.link(UNIT, &port)?;
        set(&format!("{port}/alua_tg_pt_gp"), &format!("group{group}"))?;
        for initiator in self.initiators.clone() {
            let acl = format!("{at}/acls/{initiator}");
            let mapped = format!("{acl}/lun_{lun}");
            self.make(&acl)?;
            self.make(&mapped)?;
            self.link(&port, &mapped)?;
        }
        self.make(&portal)?;
        set(&format!("{at}/attrib/authentication"), "0")?;
        set(&format!("{at}/enable"), "1")
    }

    fn make(&mut self, folder: &str) -> Result<()> {
        let path = Path::new(ROOT).join(folder);
        std::fs::create_dir(&path).with_context(|| format!("could not create {}", path.display()))?;
        self.made.push(path);
        Ok(())
    }

    fn link(&mut self, what: &str, into: &str) -> Result<()> {
        let path = Path::new(ROOT).join(into).join("link");
        let linked = std::os::unix::fs::symlink(Path::new(ROOT).join(what), &path);
        linked.with_context(|| format!("could not create {}", path.display()))?;
        self.made.push(path);
        Ok(())
    }
}

impl Drop for Lio {
    fn drop(&mut self) {
        for group in GROUPS {
            // It ends the sessions. A group that was never made has nothing to end.
            set(&format!("{}/tpgt_{group}/enable", self.target), "0").ok();
        }
        for path in self.made.iter().rev() {
            let removed = if path.is_symlink() { std::fs::remove_file(path) } else { std::fs::remove_dir(path) };
            if let Err(error) = removed {
                eprintln!("could not remove {}: {error}", path.display());
            }
        }
    }
}

/// The kernel writes through a program, so that some of its writes can be slow.
fn attach_medium(lab: &Lab, disk: &Disk) -> Result<Process> {
    let has_size = || Ok(std::fs::read_to_string("/sys/block/nbd0/size")?.trim() != "0");
    wait_until(STARTS_WITHIN, "the previous medium to detach", || has_size().map(|it: bool| !it))?;
    let (folder, medium) = disk.make_medium(lab)?;
    let mut command = Command::new("qemu-nbd");
    // Without --verbose it would go into the background.
    command.args(["--verbose", "--format=raw", "--aio=threads", "--connect", DEVICE, "--socket"]);
    command.arg(folder.join("medium.sock")).arg(medium);
    if let Some(slowness) = disk.slowness {
        slowness.apply(&mut command, &compile_shim(&folder)?);
        ArrayControl::enable(&mut command, &folder);
    }
    let process = Process::spawn("medium", command, lab.run_dir())?;
    wait_until(STARTS_WITHIN, "the medium's block device", has_size)?;
    Ok(process)
}

fn set(file: &str, value: &str) -> Result<()> {
    std::fs::write(Path::new(ROOT).join(file), value).with_context(|| format!("could not set {file}"))
}
