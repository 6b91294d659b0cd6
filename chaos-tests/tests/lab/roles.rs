//! Directors of other roles: a witness votes and never carries; a hot spare carries only when no active director can.

use std::time::Duration;

use anyhow::{Result, ensure};
use twinrail_lab::Layout;
use twinrail_lab::scenario::{flowed_on, wait_until};
use twinrail_proto::domain::DirectorRole::{Active, Spare, Witness};

use crate::harness::with_traffic;

const DONE_WITHIN: Duration = Duration::from_secs(5);

#[test]
fn two_actives_and_a_witness() -> Result<()> {
    let layout = Layout::of(&[("d1", Active), ("d2", Active), ("d3", Witness)], 2).short_timeouts();
    with_traffic(layout, &["s1", "s2"], |scenario| {
        ensure!(scenario.homes()?.iter().all(|home| home != "d3"), "the witness carries");
        for (lost, other) in [("d1", "d2"), ("d2", "d1")] {
            let windows = scenario.lose_director(lost)?;
            flowed_on(&format!("{lost} lost"), &windows)?;
            // Traffic switches ahead of the commit.
            let moved = || Ok(scenario.homes()?.iter().all(|home| home == other));
            wait_until(DONE_WITHIN, &format!("everything on {other}"), moved)?;
            scenario.lab.return_director(lost)?;
        }
        scenario.lab.check_flights().map(drop)
    })
}

#[test]
fn two_actives_and_a_hot_spare() -> Result<()> {
    let layout = Layout::of(&[("d1", Active), ("d2", Active), ("d3", Spare)], 2).short_timeouts();
    with_traffic(layout, &["s1", "s2"], |scenario| {
        let homes = scenario.homes()?;
        ensure!(homes.iter().all(|home| home != "d3"), "the spare carries though nothing was lost: {homes:?}");
        scenario.cli()?.run("director drain d1")?;
        wait_until(DONE_WITHIN, "everything on d2", || Ok(scenario.homes()?.iter().all(|home| home == "d2")))?;

        let windows = scenario.lose_director("d2")?;
        flowed_on("the last active lost", &windows)?;
        wait_until(DONE_WITHIN, "everything on the spare", || Ok(scenario.homes()?.iter().all(|home| home == "d3")))?;
        let homes = scenario.homes()?;
        scenario.lab.return_director("d2")?;
        ensure!(scenario.homes()? == homes, "homes went back by themselves");
        scenario.lab.check_flights().map(drop)
    })
}
