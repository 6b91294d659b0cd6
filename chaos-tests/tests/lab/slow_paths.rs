//! In a large cluster, directors and servers exchange few hellos, and beacons reveal a failed path.

use std::time::Duration;

use anyhow::{Result, ensure};
use serde_json::Value;
use twinrail_lab::counters::Counter;
use twinrail_lab::{Lab, Layout, Segment, setting};
use twinrail_proto::domain::Rail;
use twinrail_proto::rail::UDP_RAIL_PORT;

use crate::harness::with_cards;

/// Missing hellos alone would end a path only after 50 s, while an unanswered question ends it after 1 s.
const TIMING: &str = "cluster update --hello-interval 20ms --missed-hellos 50 --director-lost-after 1s --lease 10s";
const WELL_BEFORE_THE_HELLOS: Duration = Duration::from_secs(4);
const COUNTED_FOR: Duration = Duration::from_secs(4);

#[test]
fn a_failed_rail_is_noticed_without_fast_hellos() -> Result<()> {
    let layout = Layout { assumed_servers: Some(400), ..Layout::one_director(1).short_timeouts() };
    with_cards(layout, &["s1"], |lab, _| {
        lab.any_cli()?.run(TIMING)?;
        lab.wait_for_kernel("web-1")?;
        let packets = Counter::start(lab, "s1", "hellos", &format!("iifname railB udp dport {UDP_RAIL_PORT}"))?;
        std::thread::sleep(COUNTED_FOR);
        let packets = packets.packets()?;
        ensure!((2..40).contains(&packets), "{packets} hellos and probes came in {COUNTED_FOR:?}, in place of 200");

        lab.cut_cable("s1", Segment::Rail(Rail::A))?;
        wait_for_paths(lab, 1)?;
        lab.restore_cable("s1", Segment::Rail(Rail::A))?;
        wait_for_paths(lab, 2)?;

        // The server still receives beacons, so only the director can notice this.
        let chain = "type filter hook prerouting priority raw; iifname railB drop;";
        lab.namespace("d1")?.output("nft", &[&format!("table inet deaf {{ chain deaf {{ {chain} }}; }}")])?;
        wait_for_paths(lab, 1)
    })
}

/// Waits until the director has this number of paths to the server.
fn wait_for_paths(lab: &Lab, expected: usize) -> Result<()> {
    assert!(setting::patience(WELL_BEFORE_THE_HELLOS) < Duration::from_secs(30));
    let has_them = |list: &Value| list.to_string().matches(r#""up":true"#).count() == expected;
    lab.any_cli()?.wait_until("cluster paths", WELL_BEFORE_THE_HELLOS, has_them).map(drop)
}
