//! A vNIC works for ordinary programs: an address by DHCP, ping, and TCP in both directions.

use anyhow::Result;
use twinrail_chaos_tests::lab::scenario::Scenario;
use twinrail_chaos_tests::lab::traffic::{iperf, ping};
use twinrail_chaos_tests::lab::{Layout, remnants};

#[test]
fn dhcp_ping_and_iperf3_go_through_vnics() -> Result<()> {
    let _place = remnants::place()?;
    // Each card has its address by DHCP when it is deployed.
    let (scenario, cards) = Scenario::deployed(Layout::with_servers(1), &["s1"])?;
    scenario.check(|scenario| {
        for card in &cards {
            ping(&scenario.lab, card)?;
            iperf(&scenario.lab, card, &[])?;
            iperf(&scenario.lab, card, &["--reverse"])?;
        }
        scenario.lab.check_flights().map(drop)
    })
}
