//! LIO as a Fibre Channel target on the software fabric.

use std::process::Command;

use anyhow::Result;

use super::{Access, ArrayControl, Disk, STARTS_WITHIN, compile_shim};
use crate::fibre_channel::{ARRAY_LINKS, Fabric, script};
use crate::scenario::wait_until;
use crate::{Lab, Process};

const ROOT: &str = "/sys/kernel/config/target";

/// A fabric with an array. The fields are in the order of their removal.
pub struct FcArray {
    pub fabric: Fabric,
    target: Target,
    media: Vec<Process>,
}

struct Target {
    ports: usize,
}

impl FcArray {
    pub fn start() -> Result<Self> {
        Self::with_ports(1)
    }

    /// Each of the one or two ports is in its own ALUA group.
    pub fn with_ports(ports: usize) -> Result<Self> {
        let fabric = Fabric::start(ports)?;
        let target = Target { ports };
        target.configure(
            "modprobe -a nbd target_core_iblock
             mountpoint -q /sys/kernel/config || mount -t configfs configfs /sys/kernel/config
             mkdir -p $ports $units $(cat $root/dbroot)/pr",
        )?;
        Ok(Self { fabric, target, media: Vec::new() })
    }

    /// Sets a LUN's access state at each port, as an array does when a controller fails over.
    pub fn set_access(&self, lun: u16, states: [Access; 2]) -> Result<()> {
        (1..).zip(states).try_for_each(|(group, state)| {
            self.target
                .configure(&format!("echo {} > $units/lun_{lun}/alua/group{group}/alua_access_state", state as u8))
        })
    }

    /// Shows a WWPN the volume of LUN `other` in the place of its LUN `lun`. Its session survives.
    pub fn remap(&self, wwpn: &str, lun: u16, other: u16) -> Result<()> {
        self.target.configure(&format!(
            "for port in $ports; do
                 link=$port/acls/{wwpn}/lun_{lun}/link; rm $link; ln -s $port/lun/lun_{other} $link
             done"
        ))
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
            ArrayControl::enable(&mut command, &folder);
        }
        self.media.push(Process::spawn("medium", command, lab.run_dir())?);
        let has_size = || Ok(std::fs::read_to_string(format!("/sys/block/nbd{lun}/size"))?.trim() != "0");
        wait_until(STARTS_WITHIN, "the medium's block device", has_size)?;
        self.target.configure(&format!(
            "lun=lun_{lun}; mkdir $units/$lun; cd $units/$lun
             echo udev_path=/dev/nbd{lun} > control; echo fc0{lun} > wwn/vpd_unit_serial; echo 1 > enable
             group=0
             for port in $ports; do
                 group=$((group + 1)); mkdir alua/group$group $port/lun/$lun
                 echo $group > alua/group$group/tg_pt_gp_id; echo 0 > alua/group$group/nonop_delay_msecs
                 ln -s $units/$lun $port/lun/$lun/link; echo group$group > $port/lun/$lun/alua_tg_pt_gp
                 for it in {wwpns}; do mkdir -p $port/acls/$it/$lun; ln -s $port/lun/$lun $port/acls/$it/$lun/link; done
             done"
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
        let removed = self.configure(
            "set +e
             for port in $ports; do
                 rm $port/acls/*/lun_*/link; rmdir $port/acls/*/lun_* $port/acls/*
                 rm $port/lun/*/link; rmdir $port/lun/* $port ${port%/*}
             done
             rmdir $units/lun_*/alua/group* $units/lun_* $units",
        );
        if let Err(error) = removed {
            eprintln!("could not remove the array: {error:#}");
        }
    }
}

impl Target {
    fn configure(&self, lines: &str) -> Result<()> {
        let port = |link: &usize| format!("{ROOT}/fc/{}/tpgt_1", Fabric::wwpn(*link));
        let ports = Vec::from_iter(ARRAY_LINKS[..self.ports].iter().map(port)).join(" ");
        script(&format!("root={ROOT}; ports='{ports}'; units=$root/core/iblock_1\n{lines}")).map(drop)
    }
}
