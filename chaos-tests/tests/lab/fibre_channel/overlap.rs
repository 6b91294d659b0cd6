//! Requests overlap on Fibre Channel, and on a loop device of the guest's kernel.

use anyhow::Result;
use twinrail_lab::Lab;
use twinrail_lab::array::{FcArray, Slowness};

use super::{deploy, layout, wait_for_ports};
use crate::vhba_overlap::{flush_follows_writes, overlaps};

#[test]
#[ignore = "runs in the guest"]
fn requests_of_a_loop_device_overlap() -> Result<()> {
    let mut array = FcArray::start()?;
    Lab::with(layout(1, "")?.with_loop_devices(), |lab| {
        let cli = deploy(lab, &mut array, ",first-login-wins", Some(Slowness::NONE))?;
        let device = lab.block_device(&cli, 1)?;
        overlaps(lab, &device)?;
        flush_follows_writes(lab, &device)?;
        cli.run("profile undeploy db-1")?;
        wait_for_ports(0)
    })
}
