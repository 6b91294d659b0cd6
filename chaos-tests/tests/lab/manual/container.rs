//! A machine of the lab as a Debian container with its own systemd.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, Result};
use twinrail_lab::scenario::wait_until;
use twinrail_lab::{Lab, Process, shell};

use super::{SOURCE, example};

/// Shorter than systemd's default stop timeout, so that a shutdown that hangs fails the test.
const PATIENCE: Duration = Duration::from_secs(60);
/// Loop devices are not namespaced, and a container's /dev has none.
const LOOP_NODES: &str = "c /dev/fuse 0666 - - - 10:229\nc /dev/loop-control 0600 - - - 10:237\n";

/// Removes from a machine's network namespace what a reboot would.
type Forget = fn(&Lab, &str) -> Result<()>;
pub type Containers = BTreeMap<String, Container>;

/// Boots a container for each director and server, and runs the page's blocks in them.
pub fn run_page(lab: &Lab, page: &str) -> Result<()> {
    run_blocks(lab, &mut boot_all(lab, Lab::boot)?, page)
}

pub fn boot_all(lab: &Lab, forget: Forget) -> Result<Containers> {
    let image = shell::run(&mut Command::new(format!("{SOURCE}/chaos-tests/scripts/debian-root")))?;
    let create = |name: String| Ok((name.clone(), Container::create(lab, &name, image.trim().as_ref(), forget)?));
    lab.layout.directors_and_servers().into_iter().map(create).collect()
}

pub fn run_blocks(lab: &Lab, containers: &mut Containers, page: &str) -> Result<()> {
    for example in example::all(page)? {
        for machine in example.machines()? {
            let container = containers.get_mut(machine).context("no such machine")?;
            match example.script.ends_with("\nreboot\n") {
                true => container.reboot(lab)?,
                false => print!("{}", example.run(|script| container.run(script))?),
            }
        }
    }
    Ok(())
}

pub struct Container {
    name: String,
    root: PathBuf,
    nspawn: Process,
    forget: Forget,
}

impl Container {
    /// Commands run in `/share`, which is the directory `share` of the lab in all containers.
    fn create(lab: &Lab, name: &str, image: &Path, forget: Forget) -> Result<Self> {
        let root = lab.run_dir().join(name).join("root");
        std::fs::create_dir_all(&root)?;
        shell::run(Command::new("tar").arg("-xf").arg(image).arg("-C").arg(&root))?;
        let loops: String = (0..64).map(|it| format!("b /dev/loop{it} 0600 - - - 7:{it}\n")).collect();
        std::fs::write(root.join("etc/tmpfiles.d/loop.conf"), loops + LOOP_NODES)?;
        // The janitor finds a server's loop devices by this file.
        std::os::unix::fs::symlink("root/var/lib/twinrail-server/machine-id", root.with_file_name("machine-id"))?;
        Self::boot(lab, name.to_owned(), root, forget)
    }

    fn boot(lab: &Lab, name: String, root: PathBuf, forget: Forget) -> Result<Self> {
        let mut command = Command::new(concat!(env!("CARGO_MANIFEST_DIR"), "/scripts/container"));
        command.arg(lab.namespace(&name)?.name()).arg(&root).arg(lab.run_dir().join("share"));
        let container = Self { nspawn: Process::spawn(&name, command, lab.run_dir())?, name, root, forget };
        wait_until(PATIENCE, "a container to boot", || {
            Ok(container.run("systemctl is-active multi-user.target").is_ok())
        })?;
        Ok(container)
    }

    /// An orderly shutdown, the removal of what the kernel would forget, and a boot.
    pub fn reboot(&mut self, lab: &Lab) -> Result<()> {
        self.power_off()?;
        self.power_on(lab)
    }

    /// The cables fail first, so that the machine sends nothing more.
    pub fn cut_power(&mut self, lab: &Lab) -> Result<()> {
        let init = self.init()?;
        lab.cut_off(&self.name)?;
        shell::run(Command::new("kill").args(["-KILL", &init]))?;
        self.nspawn.wait(PATIENCE).map(drop)
    }

    pub fn power_on(&mut self, lab: &Lab) -> Result<()> {
        (self.forget)(lab, &self.name)?;
        *self = Self::boot(lab, self.name.clone(), self.root.clone(), self.forget)?;
        Ok(())
    }

    pub fn is_on(&mut self) -> Result<bool> {
        self.nspawn.is_running()
    }

    pub fn power_off(&mut self) -> Result<()> {
        self.begin_power_off();
        self.wait_until_off()
    }

    pub fn begin_power_off(&self) {
        // The shutdown may kill the command that requests it.
        _ = self.run("systemctl --no-block poweroff");
    }

    pub fn wait_until_off(&mut self) -> Result<()> {
        self.nspawn.wait(PATIENCE).map(drop)
    }

    /// The process ID of the container's systemd.
    pub fn init(&self) -> Result<String> {
        let child = |pid: &str| shell::run(Command::new("pgrep").args(["--newest", "--parent", pid.trim()]));
        let init = child(&child(&self.nspawn.pid().to_string())?)?.trim().to_owned();
        // Until then, the process may still have the host's root directory.
        anyhow::ensure!(std::fs::read_to_string(format!("/proc/{init}/comm"))? == "systemd\n", "still booting");
        Ok(init)
    }

    pub fn run(&self, script: &str) -> Result<String> {
        let init = self.init()?;
        let mut command = Command::new("timeout");
        command.env_clear().env("PATH", "/usr/sbin:/usr/bin:/sbin:/bin").env("DEBIAN_FRONTEND", "noninteractive");
        command.args(["180", "nsenter", "--mount", "--net", "--pid", "--uts", "--ipc", "--root", "--target", &init]);
        command.args(["bash", "-euxo", "pipefail", "-c", &format!("cd /share; N={}\n{script}", &self.name[1..])]);
        shell::run(&mut command).with_context(|| format!("on {}", self.name))
    }
}

impl Drop for Container {
    fn drop(&mut self) {
        if self.nspawn.is_running().unwrap_or(false) {
            _ = self.run(&format!("journalctl --no-pager > {}.journal", self.name));
            _ = self.power_off();
        }
    }
}
