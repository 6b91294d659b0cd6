//! Queries to the fabric's name server. Drivers differ in how they accept them:
//!
//! | Driver | Message | bsg device |
//! |---|---|---|
//! | `qla2xxx`, `libfc` | `FC_BSG_HST_CT` | The HBA's |
//! | `lpfc` | `FC_BSG_RPT_CT` | That of the name server's remote port |

use std::io;

use twinrail_datapath_sys::ask_fc_service;
use twinrail_proto::domain::Wwn;

use super::hba::Hba;
use super::problem::{Problem, failed};
use super::sysfs::Node;

const FC_BSG_HST_CT: u32 = 0x8000_0004;
const FC_BSG_RPT_CT: u32 = 0x4000_0002;
const DIRECTORY_SERVICE: u32 = 0xff_fffc;
/// The Common Transport preamble of GID_PN (FC-GS), which asks for the FC ID of a WWPN.
const GID_PN: [u32; 4] = [0x0100_0000, 0xfc02_0000, 0x0121_0001, 0];

/// The FC ID at which a WWPN is logged in. `None` if it is logged out, or if the zoning hides it from the HBA.
pub fn look_up(hba: Hba, wwpn: Wwn) -> Result<Option<u32>, Problem> {
    query(&hba.node(), wwpn, ask_fc_service).map_err(failed("query the fabric's name server"))
}

/// `send` is [`ask_fc_service`], or a fake driver.
fn query(hba: &Node, wwpn: Wwn, send: impl Fn(&str, &[u8], &[u8]) -> io::Result<[u8; 64]>) -> io::Result<Option<u32>> {
    let request = [GID_PN.map(u32::to_be_bytes).as_flattened(), &wwpn.to_u64().to_be_bytes()].concat();
    // The message repeats the first three words of the request, in the host's byte order.
    let words = GID_PN.map(u32::to_ne_bytes);
    let preamble = words[..3].as_flattened();
    let message = [&FC_BSG_HST_CT.to_ne_bytes(), &DIRECTORY_SERVICE.to_be_bytes(), preamble].concat();
    let response = match send(&format!("fc_{}", hba.name()), &message, &request) {
        Err(error) if error.kind() == io::ErrorKind::InvalidInput => {
            let port = remote_port(hba).ok_or_else(|| io::Error::other("the HBA is not logged in to it"))?;
            send(port.name(), &[&FC_BSG_RPT_CT.to_ne_bytes(), preamble].concat(), &request)?
        }
        response => response?,
    };
    parse_address(&response)
}

fn remote_port(hba: &Node) -> Option<Node> {
    hba.join("device").children("rport-").find(|port| {
        let attributes = port.class("fc_remote_ports");
        attributes.number("port_id") == Some(DIRECTORY_SERVICE.into()) && attributes.text("port_state") == "Online"
    })
}

/// Only "unable to perform: port identifier or port name not registered" means that a port is not listed.
fn parse_address(response: &[u8; 64]) -> io::Result<Option<u32>> {
    match response[8..20] {
        [0x80, 0x02, .., domain, area, port] => Ok(Some(u32::from_be_bytes([0, domain, area, port]))),
        [0x80, 0x01, _, _, _, 9, 1 | 2, ..] => Ok(None),
        _ => Err(io::Error::other(format!("unexpected response {:02x?}", &response[8..16]))),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::san::fc::sysfs::fake_tree;

    const LISTED: u64 = 0x5001_4380_0000_0001;
    const ADDRESS: u32 = 0x01_0203;

    type Driver = fn(&str, &[u8], &[u8]) -> io::Result<[u8; 64]>;

    fn word(message: &[u8], index: usize) -> u32 {
        u32::from_ne_bytes(message.as_chunks().0[index])
    }

    fn switch(is_accepted: bool, request: &[u8]) -> io::Result<[u8; 64]> {
        if !is_accepted {
            return Err(io::ErrorKind::InvalidInput.into());
        }
        assert_eq!(request[..10], [1, 0, 0, 0, 0xfc, 2, 0, 0, 0x01, 0x21]);
        let mut response = [0; 64];
        if request[16..] == LISTED.to_be_bytes() {
            response[8..10].copy_from_slice(&[0x80, 2]);
            response[16..20].copy_from_slice(&ADDRESS.to_be_bytes());
        } else {
            response[8..15].copy_from_slice(&[0x80, 1, 0, 0, 0, 9, 2]);
        }
        Ok(response)
    }

    /// As `qla2x00_process_ct` in Linux 6.1, which takes the service from the top byte of `preamble_word1`.
    fn qla2xxx(device: &str, message: &[u8], request: &[u8]) -> io::Result<[u8; 64]> {
        switch(device == "fc_host3" && word(message, 0) == 0x8000_0004 && word(message, 3) >> 24 == 0xfc, request)
    }

    /// As `lpfc_bsg_request`, which sends the request to the remote port of the bsg device.
    fn lpfc(device: &str, message: &[u8], request: &[u8]) -> io::Result<[u8; 64]> {
        switch(device == "rport-3:0-2" && word(message, 0) == 0x4000_0002 && message.len() >= 16, request)
    }

    #[test]
    fn each_driver_gets_the_message_that_it_accepts() {
        let tree = fake_tree(&[
            ("host3/device/rport-3:0-0/fc_remote_ports/rport-3:0-0/port_id", "0xfffffe"),
            ("host3/device/rport-3:0-0/fc_remote_ports/rport-3:0-0/port_state", "Online"),
            ("host3/device/rport-3:0-1/fc_remote_ports/rport-3:0-1/port_id", "0xfffffc"),
            ("host3/device/rport-3:0-1/fc_remote_ports/rport-3:0-1/port_state", "Blocked"),
            ("host3/device/rport-3:0-2/fc_remote_ports/rport-3:0-2/port_id", "0xfffffc"),
            ("host3/device/rport-3:0-2/fc_remote_ports/rport-3:0-2/port_state", "Online"),
        ]);
        let hba = Node(tree.path().join("host3"));
        for driver in [qla2xxx as Driver, lpfc] {
            assert_eq!(query(&hba, Wwn::new(LISTED).unwrap(), driver).unwrap(), Some(ADDRESS));
            assert_eq!(query(&hba, Wwn::new(LISTED + 1).unwrap(), driver).unwrap(), None);
        }
        assert!(query(&Node(tree.path().join("host4")), Wwn::new(LISTED).unwrap(), lpfc).is_err());
    }

    #[test]
    fn a_busy_or_silent_name_server_proves_nothing() {
        let mut response = [0; 64];
        assert!(parse_address(&response).is_err());
        response[8..15].copy_from_slice(&[0x80, 1, 0, 0, 0, 5, 0]);
        assert!(parse_address(&response).is_err());
    }
}
