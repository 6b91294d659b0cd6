//! LIO as a Fibre Channel target on the software fabric.

use std::process::Command;

use anyhow::Result;

use super::{Disk, STARTS_WITHIN, compile_shim};
use crate::lab::fibre_channel::{ARRAY_LINK, Fabric, script};
use crate::lab::scenario::wait_until;
use crate::lab::{Lab, Process};

const ROOT: &str = "/sys/kernel/config/target";

/// A fabric with an array. The fields are in the order of their removal.
pub struct FcArray {
    pub fabric: Fabric,
    _target: Target,
    media: Vec<Process>,
}

struct Target;

impl FcArray {
    pub fn start() -> Result<Self> {
        let fabric = Fabric::start()?;
        configure(
            "modprobe -a nbd target_core_iblock
             mountpoint -q /sys/kernel/config || mount -t configfs configfs /sys/kernel/config
             mkdir -p $port $units $(cat $root/dbroot)/pr",
        )?;
        Ok(Self { fabric, _target: Target, media: Vec::new() })
    }

    /// Creates a LUN from 1 to 15, and masks it to the disk's WWPNs.
    pub fn add(&mut self, lab: &Lab, disk: &Disk) -> Result<()> {
        let (lun, wwpns) = (disk.lun, disk.wwpns.join(" "));
        let (folder, medium) = disk.make_medium(lab)?;
        let mut command = Command::new("qemu-nbd");
        command.args(["--verbose", "--format=raw", "--aio=threads", &format!("--connect=/dev/nbd{lun}"), "--socket"]);
        command.arg(medium.with_extension("sock")).arg(medium);
        if let Some(slowness) = disk.slowness {
            slowness.apply(&mut command, &compile_shim(&folder)?);
        }
        self.media.push(Process::spawn("medium", command, lab.run_dir())?);
        let has_size = || Ok(std::fs::read_to_string(format!("/sys/block/nbd{lun}/size"))?.trim() != "0");
        wait_until(STARTS_WITHIN, "the medium's block device", has_size)?;
        configure(&format!(
            "lun=lun_{lun}; mkdir $units/$lun $port/lun/$lun; cd $units/$lun
             echo udev_path=/dev/nbd{lun} > control; echo fc0{lun} > wwn/vpd_unit_serial; echo 1 > enable
             ln -s $units/$lun $port/lun/$lun/link
             for it in {wwpns}; do mkdir -p $port/acls/$it/$lun; ln -s $port/lun/$lun $port/acls/$it/$lun/link; done"
        ))
    }
}

/// Removing the target's HBA hangs if a write is still in progress.
impl Drop for FcArray {
    fn drop(&mut self) {
        let is_idle = || Ok(script("cat /sys/block/nbd*/inflight")?.split_whitespace().all(|it| it == "0"));
        if let Err(error) = wait_until(STARTS_WITHIN, "the array's slow writes", is_idle) {
            eprintln!("{error:#}");
        }
    }
}

impl Drop for Target {
    fn drop(&mut self) {
        let removed = configure(
            "set +e; rm $port/acls/*/lun_*/link; rmdir $port/acls/*/lun_* $port/acls/*
             rm $port/lun/*/link; rmdir $port/lun/* $port ${port%/*} $units/lun_* $units",
        );
        if let Err(error) = removed {
            eprintln!("could not remove the array: {error:#}");
        }
    }
}

fn configure(lines: &str) -> Result<()> {
    let wwpn = Fabric::wwpn(ARRAY_LINK);
    script(&format!("root={ROOT}; port=$root/fc/{wwpn}/tpgt_1; units=$root/core/iblock_1\n{lines}")).map(drop)
}
