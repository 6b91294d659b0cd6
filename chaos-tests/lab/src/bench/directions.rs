//! One TCP stream from the LAN to a server, and between two servers, beside kernel VXLAN.

use std::net::Ipv4Addr;
use std::path::Path;

use anyhow::Result;

use super::lan::iperf;
use super::table::{in_turns, median, ratio, table};
use crate::baseline::vxlan;
use crate::layout::{IPERF_PORT, LAN_HOST};
use crate::scenario::Scenario;
use crate::{Lab, Layout, Process};

const ROUNDS: usize = 3;

struct Network {
    name: &'static str,
    /// The addresses of s1 and s2.
    servers: [Ipv4Addr; 2],
    _receiver: Process,
    lab: Lab,
}

impl Network {
    fn vxlan(layout: Layout) -> Result<Self> {
        let lab = Lab::build(layout)?;
        let servers = [vxlan::tunnel(&lab)?.source, vxlan::add_second_server(&lab)?];
        Self::new(vxlan::NAME, lab, servers)
    }

    fn twinrail(name: &'static str, layout: Layout) -> Result<Self> {
        let mut lab = Lab::build(layout)?;
        // Each server has two vNICs.
        let vnics = Scenario::deploy_in(&mut lab, &["s1", "s2"])?;
        Self::new(name, lab, [vnics[0].address, vnics[2].address])
    }

    fn new(name: &'static str, lab: Lab, servers: [Ipv4Addr; 2]) -> Result<Self> {
        let _receiver = lab.spawn("s2", "receiver", Path::new("iperf3"), &["-s", "-p", &IPERF_PORT.to_string()])?;
        Ok(Self { name, servers, _receiver, lab })
    }

    fn measure(&self) -> Result<[f64; 2]> {
        let [first, second] = self.servers;
        let from_lan = iperf(&self.lab, &format!("-B {first} -c {LAN_HOST} --reverse"))?;
        Ok([from_lan, iperf(&self.lab, &format!("-B {first} -c {second}"))?])
    }
}

pub fn run() -> Result<()> {
    let jumbo = Layout { flight_recorder: false, ..Layout::one_director(2) };
    for layout in [jumbo.clone(), jumbo.plain()] {
        println!("One TCP stream in Gbit/s over {}, median of {ROUNDS} rounds", layout.describe_rails());
        let networks = [
            Network::vxlan(layout.clone())?,
            Network::twinrail("twinrail", layout.clone())?,
            Network::twinrail("twinrail, user space", layout.in_user_space())?,
        ];
        let results = in_turns(ROUNDS, &networks, Network::measure)?;
        let mut out = table(&["", "LAN to server", "server to server"]);
        for (network, rounds) in networks.iter().zip(&results) {
            let cell = |column: usize| {
                let [own, baseline] =
                    [rounds, &results[0]].map(|rounds| median(rounds.iter().map(|round| round[column])));
                format!("{own:.1} ({})", ratio(own, baseline))
            };
            out.add_row([network.name.to_owned(), cell(0), cell(1)]);
        }
        println!("{out}\nIn brackets: ratio to VXLAN, whose traffic between servers does not pass the gateway.");
    }
    Ok(())
}
