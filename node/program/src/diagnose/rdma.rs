//! `doctor`'s checks of RDMA ports.

use std::io;
use std::net::{IpAddr, TcpStream};

use twinrail_datapath::rail::RailKind;
use twinrail_datapath::rail::verbs::VerbsConfig;
use twinrail_proto::domain::{Rail, RailAddresses};

use super::findings::{Findings, Status};

/// Describes the port of each rail that uses RDMA.
pub fn examine(findings: &mut Findings, own: RailAddresses, kinds: [RailKind; 2]) {
    for (rail, kind) in Rail::ALL.into_iter().zip(kinds) {
        let (RailKind::RdmaDisks(config) | RailKind::Verbs(config)) = kind else { continue };
        match try_port(own.on(rail), &config, None) {
            Ok(port) => findings.add(Status::Ok, "RDMA", format!("rail {rail} uses {port}")),
            Err(error) => findings.add(Status::Error, "RDMA", format!("rail {rail}: {error}")),
        }
    }
}

/// Returns a description of the port. With a connection to a machine that does the same, data are transferred too.
#[cfg(feature = "verbs")]
pub fn try_port(own: IpAddr, config: &VerbsConfig, peer: Option<&mut TcpStream>) -> io::Result<String> {
    use twinrail_datapath::rail::verbs::{LocalPort, read_from_peer};
    let port = LocalPort::find(own, config)?;
    let description = port.describe()?;
    peer.map_or(Ok(()), |control| read_from_peer(&port, control))?;
    Ok(description)
}

#[cfg(not(feature = "verbs"))]
pub fn try_port(_own: IpAddr, _config: &VerbsConfig, _peer: Option<&mut TcpStream>) -> io::Result<String> {
    Err(io::Error::other("this program was built without the feature `verbs`"))
}
