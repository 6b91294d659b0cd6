//! The Pacemaker guide with Debian's OCF agents and LVM, followed by the failures in `failures.md`.
//!
//! It needs the device mapper, so it runs in the guest. Booting containers and installing packages would take too long
//! there, so each machine is a set of namespaces that uses the host's programs.

use std::collections::BTreeMap;
use std::path::Path;
use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use twinrail_lab::scenario::wait_until;
use twinrail_lab::storage::TARGET;
use twinrail_lab::{Lab, Layout, Process, setting, shell};

use crate::harness::in_lab;
use crate::manual::{SOURCE, array_for, example, read_page};

const BOOTS_WITHIN: Duration = Duration::from_secs(120);
/// Ends a block that polls for something that does not happen.
const BLOCK_TIMEOUT: &str = "900s";
/// The vHBA of the second profile in `failures.md`.
const INTRUDER: &str = "naa.5001438000010000";

#[test]
#[ignore = "it needs the device mapper: `make test-guest` runs it"]
fn a_database_on_lvm_moves_with_its_ocf_agents_and_has_one_writer() -> Result<()> {
    ensure!(setting::setting().emulated, "this test would change the host's LVM devices; run it in the guest");
    shell::run(Command::new("modprobe").args(["--all", "dm_mod", "ext4"]))?;
    let page = include_str!("failures.md").replace("<!-- guide -->", &read_page("how-to/pacemaker.md")?);
    in_lab(Layout { san: true, ..Layout::one_director(2) }, |lab| {
        let mut array = array_for(lab, &page, 128)?;
        array.admit_initiator(TARGET, INTRUDER)?;
        let mut machines = BTreeMap::new();
        for name in lab.layout.directors_and_servers() {
            machines.insert(name.clone(), Machine::boot(lab, &name)?);
        }
        let start = Instant::now();
        for example in example::all(&page)? {
            for name in example.machines()? {
                let machine = machines.get(name).context("no such machine")?;
                println!("{} s, {name}: {}", start.elapsed().as_secs(), example.script.lines().nth(1).unwrap_or(""));
                print!("{}", example.run(|script| machine.run(script))?);
            }
        }
        Ok(())
    })
}

/// A process that keeps the machine's namespaces.
struct Machine(Process);

impl Machine {
    fn boot(lab: &Lab, name: &str) -> Result<Self> {
        let arguments = ["--uts", "--ipc", "bash", "-euc", include_str!("machine.sh"), name, SOURCE];
        let mut command = lab.namespace(name)?.command(Path::new("unshare"), &arguments);
        command.arg(lab.programs.twinrail()?).current_dir(lab.run_dir());
        let process = Process::spawn(name, command, lab.run_dir())?;
        let program = format!("/proc/{}/comm", process.pid());
        wait_until(BOOTS_WITHIN, "a machine to boot", || Ok(std::fs::read_to_string(&program)? == "sleep\n"))?;
        Ok(Self(process))
    }

    fn run(&self, script: &str) -> Result<String> {
        let mut command = Command::new("timeout");
        command.env_clear().env("PATH", "/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin");
        // The guest has no udev, so LVM must create the device nodes itself.
        command.env("DM_DISABLE_UDEV", "1");
        command.args([BLOCK_TIMEOUT, "nsenter", "--mount", "--net", "--uts", "--ipc", "--wd"]);
        command.arg(format!("--target={}", self.0.pid())).args(["bash", "-euxo", "pipefail", "-c", script]);
        shell::run(&mut command).with_context(|| format!("on {}", self.0.label()))
    }
}
