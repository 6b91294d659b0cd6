//! A cluster with a PXE server, two approved diskless machines, and a profile whose LUN has Debian.

use std::io::{Read, Write};
use std::net::{Shutdown, SocketAddr, TcpStream};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use twinrail_lab::array::Array;
use twinrail_lab::layout::LAN_HOST_NAME;
use twinrail_lab::scenario::{eventually, network_lines, wait_until};
use twinrail_lab::storage::{PROFILE, TARGET, VHBA, add_array};
use twinrail_lab::{Cli, Lab, Layout, Process, shell};

use super::BOOTS_WITHIN;
use super::machine::Machine;
use crate::harness::in_lab;
use crate::manual::read_page;

const INSTALL: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/lab/diskless/install.sh");
const LUN_MEBIBYTES: u64 = 2048;
const ADDRESS: [u8; 4] = [10, 70, 0, 20];
const SHELL_PORT: u16 = 2323;
/// Emulation makes a kernel stall for seconds.
const TIMING: &str =
    "timing = { hello_interval_ms = 250, missed_hellos = 12, director_lost_after_ms = 3000, lease_ms = 30000 }";
/// What an emulated kernel can do without.
const PARAMETERS: &str = "console=ttyS0 mitigations=off no_timer_check cryptomgr.notests norandmaps nokaslr";

pub struct Site<'a> {
    pub lab: &'a mut Lab,
    pub machines: [Machine; 2],
    lun: PathBuf,
}

pub fn in_site(test: impl FnOnce(&mut Site<'_>) -> Result<()>) -> Result<()> {
    let layout = Layout {
        san: true,
        rail_mtu: 1_500,
        secure: true,
        director_extra: TIMING.parse()?,
        ..Layout::with_servers(1).short_timeouts()
    };
    in_lab(layout, |lab| {
        let cli = lab.start_directors()?;
        let array = create_profile(lab, &cli)?;
        let lun = array.medium(TARGET, 1);
        let mut install = Command::new(INSTALL);
        shell::run(install.arg(lab.programs.twinrail()?).arg(&lun).current_dir(lab.run_dir()))?;
        let _pxe = serve_image(lab, &cli)?;
        let machines = [Machine::install(lab, 1)?, Machine::install(lab, 2)?];
        let mut site = Site { lab, machines, lun };
        (0..2).try_for_each(|index| site.approve(index, ""))?;
        test(&mut site)
    })
}

fn create_profile(lab: &Lab, cli: &Cli) -> Result<Array> {
    let array = add_array(lab, cli, None, &[(1, LUN_MEBIBYTES)])?;
    cli.run_all(network_lines())?;
    cli.run(&format!("vhba update {VHBA} --boot-lun 1"))?;
    cli.run(&format!("vnic create {PROFILE}/eth0 --lan prod --mac-pool macs --address 10.70.0.20/24"))?;
    Ok(array)
}

/// dnsmasq runs on s1, with the manual's configuration.
fn serve_image(lab: &Lab, cli: &Cli) -> Result<Process> {
    let directory = lab.run_dir().display();
    let mut build = lab.command("d1", cli.program(), &["server", "build-image", "twinrail.efi"])?;
    build.args(["--scripts", "builder/usr/share/twinrail/boot", "--kernel", "system/vmlinuz", "--append", PARAMETERS]);
    shell::run(build.current_dir(lab.run_dir()))?;
    let page = read_page("how-to/diskless.md")?;
    let configuration = page.split("```").find_map(|block| block.strip_prefix("ini\n")).context("no configuration")?;
    std::fs::write(lab.run_dir().join("pxe.conf"), configuration.replace("/srv/tftp", &directory.to_string()))?;
    let line = format!(
        "--keep-in-foreground --user=root --log-facility=- --pid-file= --conf-file={directory}/pxe.conf \
         --dhcp-leasefile={directory}/pxe.leases"
    );
    lab.spawn("s1", "pxe", Path::new("dnsmasq"), &line.split_whitespace().collect::<Vec<_>>())
}

impl Site<'_> {
    pub fn run(&self, line: &str) -> Result<String> {
        self.lab.any_cli()?.run(line)
    }

    /// Approves a machine when its key differs from `former`.
    pub fn approve(&self, index: usize, former: &str) -> Result<()> {
        let machine = &self.machines[index];
        let key = machine.new_key(former)?;
        let waiting = self.run("server list-waiting")?;
        ensure!(waiting.lines().any(|line| line.contains(&key) && line.contains("QEMU")), "{waiting}");
        self.run(&format!("server approve {} --key {key}", machine.name))?;
        self.await_waiting(index, machine.joins()?.max(1))
    }

    /// Waits until the machine's boot image has joined this many times, and its agent is attached.
    pub fn await_waiting(&self, index: usize, joins: usize) -> Result<()> {
        let machine = &self.machines[index];
        wait_until(BOOTS_WITHIN, "the boot image to join", || Ok(machine.joins()? >= joins))?;
        let show = format!("server show {}", machine.name);
        self.lab.any_cli()?.wait_until(&show, BOOTS_WITHIN, |server| server["applications"][0] == "os").map(drop)
    }

    /// Runs a command that boots the system, and prints how long that took.
    pub fn boot_by(&self, line: &str) -> Result<()> {
        let start = Instant::now();
        self.run(&format!("{line} --timeout 15m"))?;
        println!("`{line}` took {:.1?}", start.elapsed());
        Ok(())
    }

    pub fn await_running(&self, index: usize) -> Result<()> {
        let server = format!("servers/{}", self.machines[index].name);
        let is_running = |profile: &serde_json::Value| {
            profile["binding"]["server"] == server && profile.to_string().contains("APPLICATION_STATE_RUNNING")
        };
        self.lab.any_cli()?.wait_until(&format!("profile show {PROFILE}"), BOOTS_WITHIN, is_running).map(drop)
    }

    /// Runs a script in the system, from the LAN. It fails unless the script reaches its end.
    pub fn shell(&self, script: &str) -> Result<String> {
        let output = self.lab.namespace(LAN_HOST_NAME)?.run(|| {
            let address = SocketAddr::from((ADDRESS, SHELL_PORT));
            let mut stream = TcpStream::connect_timeout(&address, Duration::from_secs(5))?;
            stream.set_read_timeout(Some(BOOTS_WITHIN))?;
            stream.write_all(format!("{script}\necho done\n").as_bytes())?;
            stream.shutdown(Shutdown::Write)?;
            let mut output = String::new();
            stream.read_to_string(&mut output)?;
            Ok(output)
        })?;
        let result = output.strip_suffix("done\n").with_context(|| format!("`{script}` failed: {output}"))?;
        Ok(result.trim().to_owned())
    }

    /// The writer's last synced line: the boot's ID and a number.
    pub fn synced(&self) -> Result<String> {
        self.shell("cat /run/synced")
    }

    /// Waits for a synced line of another boot than that of `former`.
    pub fn await_new_boot(&self, former: &str) -> Result<String> {
        let is_new = |line: &String| line.split(' ').next() != former.split(' ').next();
        eventually(BOOTS_WITHIN, "the system to boot", || Ok(self.synced().ok().filter(is_new)))
    }

    /// Fails unless the same boot keeps writing, without an I/O error.
    pub fn check_writer(&self, former: &str) -> Result<()> {
        let first = eventually(BOOTS_WITHIN, "the system to answer", || Ok(self.synced().ok()))?;
        ensure!(first.split(' ').next() == former.split(' ').next(), "the system has rebooted");
        wait_until(BOOTS_WITHIN, "another synced write", || Ok(self.synced()? != first))?;
        let errors = self.shell("dmesg > /run/dmesg; sed -nE '/(I.O|EXT4-fs) error/p' /run/dmesg")?;
        ensure!(errors.is_empty(), "{errors}");
        Ok(())
    }

    /// Stops the system. Its file system must then be clean, have these lines, and have no line of a boot after one of
    /// a later boot.
    pub fn check_disk(&self, synced: &[&str]) -> Result<()> {
        self.run(&format!("profile stop {PROFILE} --timeout 15m"))?;
        let report = shell::run(Command::new("e2fsck").arg("-fn").arg(&self.lun))?;
        ensure!(!report.contains("journal") && !report.contains("Fix?"), "{report}");
        let written = shell::run(Command::new("debugfs").args(["-R", "cat /var/written"]).arg(&self.lun))?;
        for line in synced {
            ensure!(written.lines().any(|written| written == *line), "the synced line `{line}` is lost");
        }
        let mut boots: Vec<&str> = written.lines().filter_map(|line| line.split(' ').next()).collect();
        boots.dedup();
        let is_stale = |(index, boot)| boots[..index].contains(boot);
        ensure!(!boots.iter().enumerate().any(is_stale), "a former boot has written: {boots:?}");
        Ok(())
    }
}
