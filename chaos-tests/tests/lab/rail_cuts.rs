//! Cutting and restoring a rail, or one machine's cable to it, hardly affects traffic and changes no home. With both
//! cut, no adapter is carried; afterwards every adapter is at its former home.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use twinrail_lab::scenario::{flowed_on, wait_until};
use twinrail_lab::{Lab, Layout, Segment};
use twinrail_proto::domain::Rail;

use crate::harness::with_traffic;

const SETTLES_WITHIN: Duration = Duration::from_secs(1);
/// By then a calm cluster has given a silent director up.
const MISSED_WITHIN: Duration = Duration::from_millis(1_600);

#[test]
fn a_rail_may_go_and_come_back() -> Result<()> {
    each_rail(Layout::with_servers(2), |lab, rail| lab.cut_rail(rail).map(drop), Lab::restore_rail)
}

#[test]
fn a_rail_may_go_where_packets_are_of_ordinary_size() -> Result<()> {
    let layout = Layout { full_size_probes: 1, ..Layout::with_servers(2).plain() };
    each_rail(layout, |lab, rail| lab.cut_rail(rail).map(drop), Lab::restore_rail)
}

#[test]
fn one_cable_of_a_server_may_go() -> Result<()> {
    let cut = |lab: &Lab, rail| lab.cut_cable("s1", Segment::Rail(rail)).map(drop);
    each_rail(Layout::with_servers(2), cut, |lab, rail| lab.restore_cable("s1", Segment::Rail(rail)))
}

#[test]
fn one_cable_of_a_director_may_go() -> Result<()> {
    let cut = |lab: &Lab, rail| lab.cut_cable("d1", Segment::Rail(rail)).map(drop);
    each_rail(Layout::with_servers(2), cut, |lab, rail| lab.restore_cable("d1", Segment::Rail(rail)))
}

#[test]
fn both_cables_of_a_director_may_go() -> Result<()> {
    with_traffic(Layout::with_servers(2).short_timeouts(), &["s1", "s2"], |scenario| {
        scenario.lose_cables_of_a_home()?;
        scenario.finish_unbroken()?;
        scenario.lab.check_flights().map(drop)
    })
}

/// The one that leads is not told by the server itself: the others tell it.
#[test]
fn a_server_and_the_leader_may_lose_each_other() -> Result<()> {
    with_traffic(Layout::with_servers(3), &["s1", "s2", "s3"], |scenario| {
        let leader = scenario.cli()?.leader()?;
        let homes = scenario.homes()?;
        let at_leader = scenario.watched.iter().zip(&homes).find(|(_, home)| **home == leader);
        let server = at_leader.context("the leader carries nothing")?.0.card.server.clone();
        scenario.lab.partition(&[&leader], &[&server])?;
        scenario.wait_for_answers()?;
        // Traffic may flow by a successor before the commit.
        wait_until(10 * SETTLES_WITHIN, "the commit", || Ok(scenario.homes()? != homes))?;
        let cut = scenario.homes()?;
        for ((watched, before), now) in scenario.watched.iter().zip(&homes).zip(&cut) {
            let moves = watched.card.server == server && *before == leader;
            let name = watched.card.short_name();
            ensure!(moves != (before == now), "{name} of {server} and {leader}: home was {before}, is {now}");
        }
        ensure!(scenario.cli()?.leader()? == leader, "the leader has changed, which was not meant");
        scenario.lab.heal()?;
        std::thread::sleep(SETTLES_WITHIN);
        scenario.wait_for_answers()?;
        ensure!(scenario.homes()? == cut, "homes changed when the paths came back");
        scenario.lab.check_flights().map(drop)
    })
}

#[test]
fn after_the_loss_of_both_rails_homes_are_spread_as_before() -> Result<()> {
    with_traffic(Layout::with_servers(3).short_timeouts(), &["s1", "s2", "s3"], |scenario| {
        let homes = scenario.homes()?;
        for _ in 0..3 {
            Rail::ALL.into_iter().try_for_each(|rail| scenario.lab.cut_rail(rail).map(drop))?;
            // Longer than a lease: all directors have lost each other, and nobody carries.
            std::thread::sleep(3 * SETTLES_WITHIN);
            Rail::ALL.into_iter().try_for_each(|rail| scenario.lab.restore_rail(rail))?;
            scenario.wait_for_answers()?;
            std::thread::sleep(3 * SETTLES_WITHIN);
            let after = scenario.homes()?;
            println!("homes before {homes:?}, after {after:?}");
            ensure!(after == homes, "after an outage of both rails homes were {after:?}, before it {homes:?}");
        }
        scenario.lab.check_flights().map(drop)
    })
}

fn each_rail(
    layout: Layout,
    cut: impl Fn(&Lab, Rail) -> Result<()>,
    restore: impl Fn(&Lab, Rail) -> Result<()>,
) -> Result<()> {
    with_traffic(layout, &["s1", "s2"], |scenario| {
        for rail in Rail::ALL {
            let cut = |lab: &Lab| cut(lab, rail).map(|()| std::thread::sleep(MISSED_WITHIN));
            let windows = scenario.without(cut, |lab| restore(lab, rail))?;
            flowed_on(&format!("rail {rail} cut"), &windows)?;
        }
        scenario.finish_unbroken()?;
        scenario.lab.check_flights().map(drop)
    })
}
