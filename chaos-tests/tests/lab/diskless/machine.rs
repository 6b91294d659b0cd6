//! A blank machine: QEMU with UEFI firmware, a NIC on each rail, and no disk.

use std::fmt::Write as _;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result};
use twinrail_lab::scenario::eventually;
use twinrail_lab::{Lab, Process, Segment};

use super::BOOTS_WITHIN;

const FIRMWARE: &str = "/usr/share/OVMF/OVMF_CODE_4M.fd";
const BLANK_VARIABLES: &str = "/usr/share/OVMF/OVMF_VARS_4M.fd";

pub struct Machine {
    pub name: String,
    number: u8,
    variables: PathBuf,
    /// Its log is the machine's console.
    pub qemu: Process,
}

impl Machine {
    pub fn install(lab: &Lab, number: u8) -> Result<Self> {
        let name = format!("m{number}");
        let variables = lab.run_dir().join(format!("{name}.variables"));
        std::fs::copy(BLANK_VARIABLES, &variables)
            .context("OVMF is missing: run `chaos-tests/scripts/deps diskless`")?;
        for bridge in Segment::RAILS.map(Segment::bridge) {
            let port = format!("{name}-{bridge}");
            lab.fabric.ip(&format!("tuntap add {port} mode tap\nlink set {port} master {bridge} up\n"))?;
        }
        let qemu = start_qemu(lab, &name, number, &variables)?;
        Ok(Self { name, number, variables, qemu })
    }

    pub fn power_on(&mut self, lab: &Lab) -> Result<()> {
        self.qemu = start_qemu(lab, &self.name, self.number, &self.variables)?;
        Ok(())
    }

    pub fn console(&self) -> Result<String> {
        Ok(String::from_utf8_lossy(&std::fs::read(self.qemu.log())?).into_owned())
    }

    /// The fingerprint on its console, once it shows another than `former`.
    pub fn new_key(&self, former: &str) -> Result<String> {
        eventually(BOOTS_WITHIN, &format!("{} to show its key", self.name), || {
            let console = self.console()?;
            let key = console.rsplit_once("--key ").and_then(|(_, rest)| rest.get(..32));
            Ok(key.filter(|key| *key != former).map(str::to_owned))
        })
    }

    /// How often the boot image has joined the cluster.
    pub fn joins(&self) -> Result<usize> {
        Ok(self.console()?.matches("this machine is server").count())
    }
}

fn start_qemu(lab: &Lab, name: &str, number: u8, variables: &Path) -> Result<Process> {
    // Without ERMS, the emulated kernel copies words instead of bytes.
    let mut line = format!(
        "-machine q35 -accel tcg -cpu max,-erms -m 2G -nodefaults -no-user-config -display none -serial stdio \
         -drive if=pflash,format=raw,readonly=on,file={FIRMWARE} -drive if=pflash,format=raw,file={}",
        variables.display()
    );
    for (index, bridge) in (1..).zip(Segment::RAILS.map(Segment::bridge)) {
        write!(line, " -netdev tap,id={bridge},ifname={name}-{bridge},script=no,downscript=no")?;
        let mac = format!("52:54:00:00:0{number}:0{index}");
        write!(line, " -device virtio-net-pci,netdev={bridge},mac={mac},romfile=,bootindex={index}")?;
    }
    let arguments: Vec<&str> = line.split_whitespace().collect();
    Process::spawn(name, lab.fabric.command(Path::new("qemu-system-x86_64"), &arguments), lab.run_dir())
}
