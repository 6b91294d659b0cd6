//! The driver for LIO with thin LVM.

use std::path::Path;
use std::process::Command;

use anyhow::{Result, ensure};
use twinrail_lab::array::{Array, MANAGED, define_driver, managed_san_line};
use twinrail_lab::layout::ARRAY_NAME;
use twinrail_lab::scenario::{network_lines, wait_until};
use twinrail_lab::web::{self, Site};
use twinrail_lab::{Layout, setting, shell, storage};

use super::grows_restores_and_clones;
use crate::harness::in_lab;
use crate::recovery::{WITHIN, monitored};

/// `$0` is the lab's directory. The guest ends after the test, so nothing is removed.
const CREATE_POOL: &str = r#"
modprobe --all loop dm_thin_pool target_core_iblock iscsi_target_mod
mount -t configfs configfs /sys/kernel/config
truncate --size=2G "$0/pool"
vgcreate lab "$(losetup --find --show "$0/pool")"
lvcreate --type thin-pool --size 1800M --zero y --name thin lab
"#;

#[test]
#[ignore = "needs LIO and LVM: `make test-guest` runs it"]
fn thin_volumes_are_created_grown_restored_and_cloned() -> Result<()> {
    ensure!(setting::setting().emulated, "this test would change the host's LVM devices; run it in the guest");
    in_lab(Layout { san: true, applications: true, ..monitored(1) }, |lab| {
        let cli = lab.start_cluster()?;
        cli.run_all(network_lines())?;
        cli.run_all([storage::POOL_LINE, web::POOL_LINE])?;

        // This process keeps the array's mounts. `nsenter` stands for ssh.
        let array = lab.spawn(ARRAY_NAME, "array", Path::new("sleep"), &["infinity"])?;
        wait_until(WITHIN, "the array", || Ok(std::fs::read(format!("/proc/{}/comm", array.pid()))? == b"sleep\n"))?;
        let (target, program) = (format!("--target={}", array.pid()), cli.program().display().to_string());
        // The guest has no udev, so LVM must create the device nodes itself.
        let enter = ["nsenter", "--mount", "--net", &target, "env", "DM_DISABLE_UDEV=1"];
        let on_array = |arguments: &[&str]| shell::run(Command::new(enter[0]).args(&enter[1..]).args(arguments));
        on_array(&["sh", "-euc", CREATE_POOL, &lab.run_dir().display().to_string()])?;
        let driver = [&program, "driver", "lio", "lab/thin", &Array::target_name(MANAGED)];
        on_array(&[&driver[..], &["--present"]].concat())?;
        define_driver(lab, "lio", &[&enter[..], &driver].concat())?;

        cli.run_all([
            managed_san_line("lio"),
            format!("san qualify {MANAGED}"),
            Site::managed_line("shop", "size=24MiB"),
        ])?;
        let site = Site::managed(&cli, lab.run_dir(), "shop")?;
        cli.run("profile deploy shop --server s1 --no-wait")?;
        cli.wait_until("profile show shop", 4 * WITHIN, |shop| shop["status"]["state"] == "PROFILE_STATE_READY")?;
        grows_restores_and_clones(lab, &cli, &site, 96)?;
        cli.must_fail("profile update shop --mount data,size=2GiB", "lab/thin is full")?;
        on_array(&[&driver[..], &["--present"]].concat())?;
        site.wait_for_starts(lab, &["s1", "s1"])?;
        cli.run("profile undeploy shop").map(drop)
    })
}
