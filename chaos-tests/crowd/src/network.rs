//! The addresses of many servers on one lab machine. Directors route to them through that machine's own address,
//! because all namespaces share one neighbour table: three directors with thousands of neighbours each would fill it.

use std::fmt::Write as _;
use std::net::Ipv4Addr;

use anyhow::Result;
use twinrail_lab::{Lab, Segment};
use twinrail_proto::domain::Rail;

/// The machine that has all servers.
pub const MACHINE: &str = "s1";
const PREFIX_LENGTH: u8 = 20;

/// The address of a server; they are counted from 0.
pub fn address(rail: Rail, server: usize) -> Ipv4Addr {
    let first = u32::from(network(rail)) + 1;
    Ipv4Addr::from(first + server as u32)
}

fn network(rail: Rail) -> Ipv4Addr {
    match rail {
        Rail::A => Ipv4Addr::new(10, 71, 16, 0),
        Rail::B => Ipv4Addr::new(10, 72, 16, 0),
    }
}

/// Gives the machine all addresses at once, as a network of its own, and the directors their routes.
pub fn connect(lab: &Lab) -> Result<()> {
    let mut addresses = String::new();
    for rail in Rail::ALL {
        writeln!(addresses, "route add local {}/{PREFIX_LENGTH} dev {}", network(rail), Segment::Rail(rail).device())?;
    }
    lab.namespace(MACHINE)?.ip(&addresses)?;
    lab.layout.director_names().iter().try_for_each(|director| route(lab, director))
}

/// A director needs this again after a power cut.
pub fn route(lab: &Lab, director: &str) -> Result<()> {
    let mut routes = String::new();
    for rail in Rail::ALL {
        let (gateway, device) = (lab.rail_address(MACHINE, rail)?, Segment::Rail(rail).device());
        writeln!(routes, "route replace {}/{PREFIX_LENGTH} via {gateway} dev {device}", network(rail))?;
    }
    lab.namespace(director)?.ip(&routes)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_thousand_servers_have_addresses_in_the_network_that_directors_know() {
        assert_eq!(address(Rail::A, 0), Ipv4Addr::new(10, 71, 16, 1));
        let last = u32::from(address(Rail::B, 999));
        assert_eq!(last >> (32 - PREFIX_LENGTH), u32::from(network(Rail::B)) >> (32 - PREFIX_LENGTH));
    }
}
