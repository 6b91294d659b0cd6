//! The lab's usual array: a real tgtd on its own machine. Its LUNs are files in the lab's run folder. Only the initiator
//! name controls access to a target (an additional address ACL would admit everybody).
//!
//! ```text
//!   d1 san0 ──┐
//!   d2 san0 ──┼── bridge san ── san0 array: tgtd ── [slow_pwrite.so] ── array/<target>-<LUN>
//!   d3 san0 ──┘
//! ```
//!
//! tgtd's control socket is a path, so it is in the run folder too: several labs, and a tgtd of the machine's own, do not meet.

use std::collections::BTreeMap;
use std::fs::File;
use std::net::{SocketAddr, SocketAddrV4};
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, ensure};

use super::{
    ArrayControl, Disk, MANAGED, NAME_PREFIX, PORT, STARTS_WITHIN, Slowness, compile_shim, define_driver, initiator,
};
use crate::layout::{ARRAY, ARRAY_NAME};
use crate::requirements::on_path;
use crate::scenario::wait_until;
use crate::{Lab, Namespace, Process, shell};

/// A target and what it shows.
#[derive(Clone, Debug, Default)]
struct Target {
    number: u32,
    /// LUN 0 is tgtd's own controller.
    luns: Vec<u16>,
    initiators: Vec<String>,
    account: Option<(String, String)>,
}

/// The array of a lab. Dropping it ends tgtd; the disks stay as long as the lab.
pub struct Array {
    namespace: Namespace,
    folder: PathBuf,
    port: u16,
    log_folder: PathBuf,
    preload: Option<(PathBuf, Slowness)>,
    process: Option<Process>,
    targets: BTreeMap<String, Target>,
}

impl Array {
    /// Starts tgtd in a lab that has a SAN. It has no targets yet.
    pub fn start(lab: &Lab, slowness: Option<Slowness>) -> Result<Self> {
        ensure!(on_path("tgtd"), "tgtd (Debian package tgt) is missing: run `make deps`");
        let folder = lab.run_dir().join(ARRAY_NAME);
        std::fs::create_dir_all(&folder).with_context(|| format!("could not create {}", folder.display()))?;
        let preload = slowness.map(|it| Ok::<_, anyhow::Error>((compile_shim(&folder)?, it))).transpose()?;
        let namespace = lab.namespace(ARRAY_NAME).context("this lab has no SAN")?.clone();
        let log_folder = lab.run_dir().to_owned();
        let mut array =
            Self { namespace, folder, port: PORT, log_folder, preload, process: None, targets: BTreeMap::new() };
        array.power_on()?;
        Ok(array)
    }

    pub fn with_disk(lab: &Lab, disk: &Disk) -> Result<Self> {
        let mut array = Self::start(lab, disk.slowness)?;
        array.add_target(disk.target, &[(disk.lun, disk.bytes)])?;
        disk.wwpns.iter().try_for_each(|it| array.admit(disk.target, it))?;
        Ok(array)
    }

    /// Starts another tgtd on the same disks. A login at one of the two ends no session at the other.
    pub fn second_controller(&self) -> Result<Self> {
        let mut second = Self {
            namespace: self.namespace.clone(),
            folder: self.folder.clone(),
            port: PORT + 1,
            log_folder: self.folder.clone(),
            preload: None,
            process: None,
            targets: self.targets.clone(),
        };
        second.power_on()?;
        Ok(second)
    }

    pub fn portal(&self) -> SocketAddr {
        SocketAddrV4::new(ARRAY, self.port).into()
    }

    /// A target's iSCSI name.
    pub fn target_name(target: &str) -> String {
        format!("{NAME_PREFIX}{target}")
    }

    /// As a SAN's port is written: `iscsi://10.73.1.200:3260/iqn…`
    pub fn uri(&self, target: &str) -> String {
        format!("iscsi://{}/{}", self.portal(), Self::target_name(target))
    }

    /// Defines the driver `tgt` on all directors, for the target [`MANAGED`]. `wrapper` precedes its command.
    pub fn define_driver(&self, lab: &Lab, wrapper: &[&str]) -> Result<()> {
        std::fs::create_dir_all(self.volumes())?;
        let socket = format!("TGT_IPC_SOCKET={}", self.socket().display());
        let (volumes, target) = (self.volumes().display().to_string(), Self::target_name(MANAGED));
        let program = lab.programs.twinrail()?.display().to_string();
        let driver = ["env", &socket, &program, "driver", "tgt", &volumes, &target];
        shell::run(Command::new(driver[0]).args(&driver[1..]).arg("--present"))?;
        define_driver(lab, "tgt", &[wrapper, &driver].concat())
    }

    /// The directory of the driver's files.
    pub fn volumes(&self) -> PathBuf {
        self.folder.join("volumes")
    }

    /// The medium of a LUN.
    pub fn medium(&self, target: &str, lun: u16) -> PathBuf {
        self.folder.join(format!("{target}-{lun}"))
    }

    /// A new target with empty disks of these sizes in bytes. Nobody may log in to it.
    pub fn add_target(&mut self, target: &str, luns: &[(u16, u64)]) -> Result<()> {
        ensure!(!self.targets.contains_key(target), "target {target} already exists");
        for (lun, bytes) in luns {
            let path = self.medium(target, *lun);
            let made = File::create(&path).and_then(|it| it.set_len(*bytes));
            made.with_context(|| format!("could not create the disk {}", path.display()))?;
        }
        let number = self.targets.len() as u32 + 1;
        let entry = Target { number, luns: luns.iter().map(|it| it.0).collect(), ..Target::default() };
        self.show(target, &entry)?;
        self.targets.insert(target.to_owned(), entry);
        Ok(())
    }

    /// Deletes a target and ends its sessions. The portal still answers, and the disks keep their contents.
    pub fn withdraw_target(&mut self, target: &str) -> Result<()> {
        let Target { number, initiators, .. } = self.target(target)?.clone();
        for initiator in initiators {
            self.admin(&format!("--op unbind --mode target --tid {number} --initiator-name {initiator}"))?;
        }
        // tgt refuses to delete a LUN while it executes a command, so the connections must end first.
        let connections = self.admin_output(&format!("--op show --mode conn --tid {number}"))?;
        let values = |label| connections.lines().filter_map(move |line| line.trim().strip_prefix(label));
        for (session, connection) in values("Session: ").zip(values("Connection: ")) {
            self.admin(&format!("--op delete --mode conn --tid {number} --sid {session} --cid {connection}"))?;
        }
        let delete = format!("--op delete --mode target --tid {number} --force");
        wait_until(STARTS_WITHIN, "the end of the target's commands", || Ok(self.admin(&delete).is_ok()))
    }

    /// Undoes [`Self::withdraw_target`].
    pub fn restore_target(&mut self, target: &str) -> Result<()> {
        let entry = self.target(target)?.clone();
        self.show(target, &entry)
    }

    /// Ends the target's sessions, and admits new ones before it presents this LUN. With `other`, that file is the LUN.
    pub fn restart_without(&mut self, target: &str, lun: u16, other: Option<&Path>) -> Result<()> {
        self.withdraw_target(target)?;
        let mut entry = self.target(target)?.clone();
        entry.luns.retain(|number| *number != lun);
        let initiators = std::mem::take(&mut entry.initiators);
        self.show(target, &entry)?;
        let number = entry.number;
        if let Some(path) = other {
            let unit = format!("--mode logicalunit --tid {number} --lun {lun}");
            self.admin(&format!("--op new {unit} --backing-store {}", path.display()))?;
            self.admin(&format!("--op update {unit} --params scsi_id=feed"))?;
        }
        let bind = |name| self.admin(&format!("--op bind --mode target --tid {number} --initiator-name {name}"));
        initiators.iter().try_for_each(bind)
    }

    /// Deletes a LUN within the current sessions. [`Self::present`] undoes it.
    pub fn remove_lun(&mut self, target: &str, lun: u16) -> Result<()> {
        let delete = format!("--op delete --mode logicalunit --tid {} --lun {lun}", self.target(target)?.number);
        // The deletion fails while the LUN executes a command.
        wait_until(STARTS_WITHIN, "the deletion of the LUN", || Ok(self.admin(&delete).is_ok()))
    }

    /// Presents this file as a LUN that was removed. It has the identity of the volume that it replaces.
    pub fn present_other(&mut self, target: &str, lun: u16, other: &Path) -> Result<()> {
        let unit = format!("--mode logicalunit --tid {} --lun {lun}", self.target(target)?.number);
        self.admin(&format!("--op new {unit} --backing-store {}", other.display()))
    }

    /// Undoes [`Self::restart_without`], within the current sessions.
    pub fn present(&mut self, target: &str, lun: u16) -> Result<()> {
        let number = self.target(target)?.number;
        // The deletion fails if there is no other volume, or while that executes a command.
        wait_until(STARTS_WITHIN, "the LUN to be presented", || {
            _ = self.admin(&format!("--op delete --mode logicalunit --tid {number} --lun {lun}"));
            Ok(self.show_lun(target, number, lun).is_ok())
        })
    }

    /// Enlarges a LUN to this number of bytes. tgt reads the size only when it creates a LUN, so the LUN is created again.
    pub fn grow(&mut self, target: &str, lun: u16, size: u64) -> Result<()> {
        let (path, number) = (self.medium(target, lun), self.target(target)?.number);
        let grown = File::options().write(true).open(&path).and_then(|it| it.set_len(size));
        grown.with_context(|| format!("could not enlarge the disk {}", path.display()))?;
        self.admin(&format!("--op delete --mode logicalunit --tid {number} --lun {lun}"))?;
        self.show_lun(target, number, lun)
    }

    /// Makes a LUN read-only, until the array restarts.
    pub fn protect(&mut self, target: &str, lun: u16) -> Result<()> {
        let number = self.target(target)?.number;
        self.admin(&format!("--op update --mode logicalunit --tid {number} --lun {lun} --params readonly=1"))
    }

    /// Lets the initiator of this WWPN log in.
    pub fn admit(&mut self, target: &str, wwpn: &str) -> Result<()> {
        self.admit_initiator(target, &initiator(wwpn))
    }

    /// The same by its whole iSCSI name.
    pub fn admit_initiator(&mut self, target: &str, initiator: &str) -> Result<()> {
        let entry = self.target(target)?;
        entry.initiators.push(initiator.to_owned());
        let number = entry.number;
        self.admin(&format!("--op bind --mode target --tid {number} --initiator-name {initiator}"))
    }

    /// Replaces the target's access list with these addresses, until the array restarts.
    pub fn admit_only(&mut self, target: &str, addresses: &[String]) -> Result<()> {
        let number = self.target(target)?.number;
        for address in addresses {
            self.admin(&format!("--op bind --mode target --tid {number} --initiator-address {address}"))?;
        }
        for initiator in self.target(target)?.initiators.clone() {
            self.admin(&format!("--op unbind --mode target --tid {number} --initiator-name {initiator}"))?;
        }
        Ok(())
    }

    /// From now on a login to the target needs CHAP with this user and secret.
    pub fn require_chap(&mut self, target: &str, user: &str, secret: &str) -> Result<()> {
        let entry = self.target(target)?;
        entry.account = Some((user.to_owned(), secret.to_owned()));
        let number = entry.number;
        self.account(number, user, secret)
    }

    /// The target answers a challenge as this user, until its next power cut.
    pub fn prove_by_chap(&mut self, target: &str, user: &str, secret: &str) -> Result<()> {
        let number = self.target(target)?.number;
        self.admin(&format!("--op new --mode account --user {user} --password {secret}"))?;
        self.admin(&format!("--op bind --mode account --tid {number} --user {user} --outgoing"))
    }

    fn target(&mut self, name: &str) -> Result<&mut Target> {
        self.targets.get_mut(name).with_context(|| format!("the array has no target {name}"))
    }

    /// SIGKILL: the array is gone, its disks stay.
    pub fn power_cut(&mut self) -> Result<()> {
        self.process.take().context("the array is powered off")?.kill()
    }

    /// Starts it with the targets that it had.
    pub fn power_on(&mut self) -> Result<()> {
        ensure!(self.process.is_none(), "the array is already running");
        let socket = self.socket();
        for left in [socket.with_extension("0"), socket.with_extension("0.lock")] {
            // There is none at the first start.
            std::fs::remove_file(left).ok();
        }
        self.process = Some(Process::spawn("tgtd", self.daemon(), &self.log_folder)?);
        wait_until(STARTS_WITHIN, "tgtd to accept commands", || Ok(self.admin("--op show --mode target").is_ok()))?;
        self.targets.clone().iter().try_for_each(|(name, target)| self.show(name, target))
    }

    fn show(&self, name: &str, target: &Target) -> Result<()> {
        let Target { number, luns, initiators, account } = target;
        self.admin(&format!("--op new --mode target --tid {number} --targetname {}", Self::target_name(name)))?;
        luns.iter().try_for_each(|lun| self.show_lun(name, *number, *lun))?;
        for initiator in initiators {
            self.admin(&format!("--op bind --mode target --tid {number} --initiator-name {initiator}"))?;
        }
        account.as_ref().map_or(Ok(()), |(user, secret)| self.account(*number, user, secret))
    }

    fn show_lun(&self, name: &str, number: u32, lun: u16) -> Result<()> {
        let path = self.medium(name, lun);
        let path = path.display();
        self.admin(&format!("--op new --mode logicalunit --tid {number} --lun {lun} --backing-store {path}"))
    }

    fn account(&self, number: u32, user: &str, secret: &str) -> Result<()> {
        self.admin(&format!("--op new --mode account --user {user} --password {secret}"))?;
        self.admin(&format!("--op bind --mode account --tid {number} --user {user}"))
    }

    fn admin(&self, line: &str) -> Result<()> {
        self.admin_output(line).map(drop)
    }

    fn admin_output(&self, line: &str) -> Result<String> {
        let words: Vec<&str> = ["--lld", "iscsi"].into_iter().chain(line.split_whitespace()).collect();
        let mut command = self.namespace.command(Path::new("tgtadm"), &words);
        shell::run(command.env("TGT_IPC_SOCKET", self.socket()))
    }

    fn daemon(&self) -> Command {
        let mut command = self.namespace.command(Path::new("tgtd"), &["--foreground"]);
        command.env("TGT_IPC_SOCKET", self.socket());
        if self.port != PORT {
            command.args(["--iscsi", &format!("portal={}", self.portal())]);
        }
        if let Some((shim, slowness)) = &self.preload {
            slowness.apply(&mut command, shim);
            ArrayControl::enable(&mut command, &self.folder);
        }
        command
    }

    /// tgtd adds `.0`, its control number.
    fn socket(&self) -> PathBuf {
        self.folder.join(if self.port == PORT { "control" } else { "second-control" })
    }
}
