//! The rails need no IPv4: directors and servers with IPv6 addresses carry the same traffic and survive the same losses.
//! The rails have an MTU of 1500 and the probes fill their frames, so no probe fits into the tunnel.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use twinrail_lab::Layout;
use twinrail_lab::config::API_PORT;
use twinrail_lab::layout::RailFamily;
use twinrail_lab::scenario::{Scenario, flowed_on, wait_until};
use twinrail_proto::domain::Rail;

use crate::harness::with_traffic;

const SEEN_WITHIN: Duration = Duration::from_secs(5);

#[test]
fn traffic_over_ipv6_rails_survives_a_director_and_a_rail() -> Result<()> {
    let mut layout =
        Layout { rail_family: RailFamily::V6, full_size_probes: 1, ..Layout::default().plain().short_timeouts() };
    layout.director_extra = "[listen]\napi = \"[::]:7400\"\n".parse().context("no TOML")?;
    with_traffic(layout, &["s1", "s2"], |scenario| {
        scenario.lab.wait_for_kernel("web-1")?;
        let kind = scenario.lab.machine("d1")?.kind;
        let address = scenario.lab.layout.rail_address(kind, Rail::A).context("d1 is not on rail A")?;
        let from_afar = scenario.lab.cli("s3")?.with_endpoint(&format!("https://[{address}]:{API_PORT}"));
        ensure!(from_afar.cluster()?.directors.len() == 3, "the API does not answer on {address}");

        let lost = scenario.first_home()?;
        let windows = scenario.lose_director(&lost)?;
        flowed_on(&format!("{lost} lost"), &windows)?;
        scenario.lab.return_director(&lost)?;
        wait_for_both_rails(scenario)?;

        let windows = scenario.without(|lab| lab.cut_rail(Rail::A).map(drop), |lab| lab.restore_rail(Rail::A))?;
        flowed_on("rail A cut", &windows)?;
        wait_for_both_rails(scenario)?;
        scenario.finish_unbroken()?;
        scenario.lab.check_flights().map(drop)
    })
}

/// Every path that a director knows of is up.
fn wait_for_both_rails(scenario: &Scenario) -> Result<()> {
    let cli = scenario.lab.cli("d1")?;
    wait_until(SEEN_WITHIN, "all paths up", || {
        let paths = cli.json("cluster paths")?;
        let paths = paths.as_array().context("no list of paths")?;
        Ok(paths.len() >= 12 && paths.iter().all(|path| path["up"] == true))
    })
}
