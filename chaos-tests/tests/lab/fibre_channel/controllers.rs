//! A session follows the active port of an array with two controllers.

use anyhow::{Result, bail, ensure};
use twinrail_lab::Lab;
use twinrail_lab::array::{Access, Disk, FcArray};
use twinrail_lab::fibre_channel::{ARRAY_LINKS, Fabric};
use twinrail_storage::san::{Report, SessionEnd, Tag};
use twinrail_storage::scsi::{Cdb, Command, Lun};

use super::session::{Port, WWPNS};
use super::{layout, wait_for_ports};

#[test]
#[ignore = "runs in the guest"]
fn a_session_uses_the_active_port_and_follows_a_failover() -> Result<()> {
    let mut array = FcArray::with_ports(2)?;
    Lab::with(layout(1, "")?, |lab| {
        array.add(lab, &Disk { target: "fc", lun: 1, bytes: 1 << 20, wwpns: vec![WWPNS[0].into()], slowness: None })?;
        let lun = Lun::new(1)?;
        let read = Command::reading(lun, Cdb::read_16(0, 1), 512);
        let in_use = |index: usize| format!("{} (in use)", Fabric::wwpn(ARRAY_LINKS[index]));

        array.set_access(1, [Access::Standby, Access::Optimized])?;
        let mut port = Port::log_in(1, "", 0)?;
        ensure!(port.next()? == Report::LoggedIn && port.description().contains(&in_use(1)), "{}", port.description());
        ensure!(port.execute(&Command::sending(lun, Cdb::write_16(0, 1, false), vec![7; 512]))?.is_good());

        array.set_access(1, [Access::Optimized, Access::Standby])?;
        let end = read_until_the_end(&mut port, &read)?;
        ensure!(end.to_string().contains("is not active"), "{end}");
        port.log_in_again()?;
        ensure!(port.description().contains(&in_use(0)), "{}", port.description());
        ensure!(port.execute(&read)?.data_in == vec![7; 512]);
        drop(port);
        wait_for_ports(0)
    })
}

/// The first refusal makes the session delete its port. The next read then fails, which must not hide why it was deleted.
fn read_until_the_end(port: &mut Port, read: &Command) -> Result<SessionEnd> {
    for _ in 0..2 {
        port.session.submit(Tag(0), read.clone(), 0).map_err(|refused| refused.why)?;
        match port.next()? {
            Report::Ended(end) => return Ok(end),
            Report::Completed { response, .. } if !response.is_good() => wait_for_ports(0)?,
            other => bail!("a read at the standby port gave {other:?}"),
        }
    }
    bail!("the session outlived its port")
}
