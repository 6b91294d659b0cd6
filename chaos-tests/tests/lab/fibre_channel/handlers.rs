//! A device handler consumes unit attentions in the director's kernel.

use std::process::Command as Program;

use anyhow::{Result, bail, ensure};
use twinrail_lab::array::{Disk, FcArray};
use twinrail_lab::{Lab, shell};
use twinrail_storage::san::{Report, Tag};
use twinrail_storage::scsi::{Cdb, Command, Lun, SenseCode};

use super::session::{Port, WWPNS};
use super::{layout, wait_for_ports};

#[test]
#[ignore = "runs in the guest"]
fn a_write_does_not_reach_another_volume_behind_the_alua_handler() -> Result<()> {
    let mut array = FcArray::start()?;
    let result = Lab::with(layout(1, "")?, |lab| {
        script("modprobe scsi_dh_alua")?;
        for (lun, wwpns) in [(1, vec![WWPNS[0].to_owned()]), (2, Vec::new())] {
            array.add(lab, &Disk { target: "fc", lun, bytes: 1 << 20, wwpns, slowness: None })?;
        }
        let mut port = Port::log_in(1, "", 0)?;
        ensure!(port.next()? == Report::LoggedIn);
        let lun = Lun::new(1)?;
        let write = Command::sending(lun, Cdb::write_16(0, 1, false), vec![0x5a; 512]);
        ensure!(port.execute(&write)?.is_good());
        script("grep -x alua /sys/class/scsi_device/*/device/dh_state")?;

        array.remap(WWPNS[0], 1, 2)?;
        port.session.submit(Tag(0), write, 0).map_err(|refused| refused.why)?;
        let Report::Completed { response, .. } = port.next()? else { bail!("the write did not complete") };
        ensure!(response.sense_code() == Some(SenseCode::REPORTED_LUNS_CHANGED), "{response:?}");
        let read = port.execute(&Command::reading(lun, Cdb::read_16(0, 1), 512))?;
        ensure!(read.data_in == [0; 512].as_slice(), "the other volume was written");
        drop(port);
        wait_for_ports(0)
    });
    // The tests that follow in this guest run without the handler.
    drop(array);
    result.and(script("modprobe --remove --wait 10000 scsi_dh_alua"))
}

fn script(line: &str) -> Result<()> {
    shell::run(Program::new("sh").args(["-ec", line])).map(drop)
}
