//! Power cuts of a home director, leader and follower in turn, with checks of gaps, connections, MACs, homes and
//! epochs. Also a leader whose process ends.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use twinrail_lab::cluster::ELECTS_WITHIN;
use twinrail_lab::scenario::{Scenario, flowed_on, longest_gap_ms, wait_until};
use twinrail_lab::{Lab, Layout};

use crate::harness::{in_lab, with_traffic};

/// Each of the leader and of another one, twice.
const CUTS: usize = 4;
const MANY_CUTS: usize = 20;
const COMMITTED_WITHIN: Duration = Duration::from_secs(5);

#[test]
fn servers_keep_their_traffic_through_power_cuts() -> Result<()> {
    live_through(CUTS)
}

#[test]
#[ignore = "takes minutes: `make test-long` runs it"]
fn servers_keep_their_traffic_through_twenty_power_cuts() -> Result<()> {
    live_through(MANY_CUTS)
}

/// It leads no more, and nobody misses it: the others must not wait for that.
#[test]
fn a_leader_that_is_back_before_it_is_missed_is_replaced() -> Result<()> {
    replaced_after(|lab, leader| lab.kill(leader))
}

/// Nobody was refused: its paths had gone down by themselves.
#[test]
fn a_leader_that_hung_before_its_end_is_replaced() -> Result<()> {
    replaced_after(|lab, leader| {
        lab.pause(leader)?;
        let others = lab.layout.other_directors(leader);
        wait_until(ELECTS_WITHIN, "nobody hears the leader", || {
            let silent =
                |name: &String| Ok(lab.log(name)?.contains(&format!("peer=director {leader} rail=B cause=Silent")));
            Ok(others.iter().map(silent).collect::<Result<Vec<bool>>>()?.into_iter().all(|it| it))
        })?;
        lab.kill(leader)
    })
}

fn replaced_after(end: impl FnOnce(&mut Lab, &str) -> Result<()>) -> Result<()> {
    let patient = "timing = { director_lost_after_ms = 5000, lease_ms = 50000 }".parse()?;
    let layout = Layout { director_extra: patient, ..Layout::with_servers(0).short_timeouts() };
    in_lab(layout, |lab| {
        let leader = lab.start_directors()?.leader()?;
        end(lab, &leader)?;
        lab.start(&leader)?;
        let others = lab.layout.other_directors(&leader);
        wait_until(ELECTS_WITHIN, "another director stands for election", || {
            let logs = others.iter().map(|name| lab.log(name)).collect::<Result<Vec<_>>>()?;
            Ok(logs.iter().any(|log| log.contains("leader lost; standing for election")))
        })?;
        lab.cli(&others[0])?
            .wait_for_cluster(ELECTS_WITHIN, |cluster| others.iter().any(|it| *it == cluster.leader()))
            .map(drop)
    })
}

fn live_through(cuts: usize) -> Result<()> {
    with_traffic(Layout::with_servers(3).short_timeouts(), &["s1", "s2", "s3"], |scenario| {
        let before = scenario.cli()?.vnics()?;
        let mut gaps = (0..cuts).map(|number| cut(scenario, number % 2 == 0)).collect::<Result<Vec<u64>>>()?;
        gaps.sort_unstable();
        println!("longest gap of each of {cuts} power cuts, ms: {gaps:?}");

        let after = scenario.cli()?.vnics()?;
        for (before, after) in before.iter().zip(&after) {
            ensure!(before.mac == after.mac, "{} had MAC {} and has {}", before.name, before.mac, after.mac);
            ensure!(after.epoch()? >= before.epoch()?, "the epoch of {} went back", after.name);
        }
        for seen in scenario.finish_unbroken()? {
            scenario.lab.check_mac(&seen.card.server, &seen.card.vnic)?;
        }
        let flights = scenario.lab.check_flights()?;
        println!("{} frames recorded, {} successions of epochs", flights.frames, flights.successions);
        ensure!(flights.successions >= cuts as u64, "too few changes of homes were recorded: {flights:?}");
        Ok(())
    })
}

/// Cuts the power of a director that is a home: the leader, or one that is not. Gives the longest gap of its vNICs.
fn cut(scenario: &mut Scenario, leader: bool) -> Result<u64> {
    let cli = scenario.cli()?;
    let cluster = cli.cluster()?;
    let homes = scenario.homes()?;
    let fits = |home: &&String| (home.as_str() == cluster.leader()) == leader;
    // Sticky homes: after some cuts nobody, or everybody, may live with the leader.
    let lost = homes.iter().find(fits).or(homes.first()).context("nothing is watched")?.clone();
    let windows = scenario.lose_director(&lost)?;
    scenario.wait_for_failover(&lost, COMMITTED_WITHIN)?;
    scenario.lab.return_director(&lost)?;
    let moved: Vec<_> = windows.into_iter().zip(&homes).filter(|(_, home)| **home == lost).map(|it| it.0).collect();
    flowed_on(&format!("{lost} lost"), &moved)?;
    Ok(longest_gap_ms(&moved))
}
