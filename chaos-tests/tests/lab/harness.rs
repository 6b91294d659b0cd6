//! How a test gets its lab. Each function takes a place beside other tests, builds the lab, runs the test in it, and
//! keeps the logs when the test fails.

use anyhow::Result;
use twinrail_lab::array::Array;
use twinrail_lab::card::Card;
use twinrail_lab::scenario::{Scenario, network_lines};
use twinrail_lab::storage::{self, Storage};
use twinrail_lab::{Cli, Lab, Layout, remnants, web};

/// Nothing runs on directors and servers yet.
pub fn in_lab(layout: Layout, test: impl FnOnce(&mut Lab) -> Result<()>) -> Result<()> {
    let _place = remnants::place()?;
    Lab::with(layout, test)
}

/// A cluster with a profile on each of these servers. The test gets their vNICs, which have their addresses by DHCP.
pub fn with_cards(layout: Layout, servers: &[&str], test: impl FnOnce(&mut Lab, &[Card]) -> Result<()>) -> Result<()> {
    let _place = remnants::place()?;
    let (scenario, cards) = Scenario::deployed(layout, servers)?;
    scenario.check(|scenario| test(&mut scenario.lab, &cards))
}

/// The same, with a prober and a TCP transfer on every vNIC.
pub fn with_traffic(layout: Layout, servers: &[&str], test: impl FnOnce(&mut Scenario) -> Result<()>) -> Result<()> {
    let _place = remnants::place()?;
    Scenario::watched(layout, servers)?.check(test)
}

/// A cluster with an array, and a vHBA on s1 that has LUN 1 of 16 MiB.
pub fn with_disk(layout: Layout, test: impl FnOnce(&mut Storage) -> Result<()>) -> Result<()> {
    let _place = remnants::place()?;
    Storage::deployed(layout, None, &[(1, 16)])?.check(test)
}

/// A cluster with this number of servers, an array and short timeouts, ready for [`web::Site::create`].
pub fn for_sites(servers: u8, test: impl FnOnce(&mut Lab, &Cli, &mut Array) -> Result<()>) -> Result<()> {
    let servers = Layout::of(&[], servers).servers;
    for_sites_in(Layout { servers, ..Layout::default().short_timeouts() }, test)
}

/// The same with the directors and servers of a layout.
pub fn for_sites_in(layout: Layout, test: impl FnOnce(&mut Lab, &Cli, &mut Array) -> Result<()>) -> Result<()> {
    in_lab(Layout { san: true, applications: true, ..layout }, |lab| {
        let cli = lab.start_cluster()?;
        cli.run_all(network_lines())?;
        cli.run_all([storage::POOL_LINE, web::POOL_LINE])?;
        let mut array = Array::start(lab, None)?;
        test(lab, &cli, &mut array)
    })
}
