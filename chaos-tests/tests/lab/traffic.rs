//! A vNIC works for ordinary programs: an address by DHCP, ping, and TCP in both directions.

use anyhow::Result;
use twinrail_lab::Layout;
use twinrail_lab::traffic::{iperf, ping};

use crate::harness::with_cards;

#[test]
fn dhcp_ping_and_iperf3_go_through_vnics() -> Result<()> {
    with_cards(Layout::one_director(1), &["s1"], |lab, cards| {
        for card in cards {
            ping(lab, card)?;
            iperf(lab, card, &[])?;
            iperf(lab, card, &["--reverse"])?;
        }
        lab.check_flights().map(drop)
    })
}
