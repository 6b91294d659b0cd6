//! Planned changes do not interrupt traffic: drain, rebalance, and the move of one vNIC to another director. Also a
//! profile's move to another server, seen from the LAN.

use anyhow::{Context, Result, ensure};
use twinrail_chaos_tests::lab::Layout;
use twinrail_chaos_tests::lab::planned::move_profile;
use twinrail_chaos_tests::lab::probes::Window;
use twinrail_chaos_tests::lab::remnants;
use twinrail_chaos_tests::lab::scenario::{Scenario, flowed_on};

#[test]
fn traffic_goes_on_through_drain_rebalance_and_a_single_move() -> Result<()> {
    let _place = remnants::place()?;
    Scenario::watched(Layout::with_servers(3), &["s1", "s2", "s3"])?.check(|scenario| {
        let leader = scenario.cli()?.leader()?;
        let drained = scenario.plan(&format!("director drain {leader}"), |homes, cli| {
            Ok(!homes.contains(&leader) && cli.cluster()?.leader() != leader)
        })?;
        moved_on("drain", &drained)?;
        scenario.plan(&format!("director resume {leader}"), |homes, _| Ok(!homes.contains(&leader)))?;
        moved_on("rebalance", &scenario.plan("cluster rebalance", |homes, _| Ok(homes.contains(&leader)))?)?;
        let home = scenario.homes()?.first().context("nothing is watched")?.clone();
        let other =
            scenario.lab.layout.director_names().into_iter().find(|name| *name != home).context("one director")?;
        let vnic = scenario.watched[0].card.short_name();
        let moved = scenario.plan(&format!("vnic move {vnic} --to {other}"), |homes, _| Ok(homes[0] == other))?;
        moved_on("vnic move", &moved)?;
        for seen in scenario.finish()? {
            ensure!(seen.transfer.lived, "{}'s TCP connection died: {:?}", seen.card.short_name(), seen.transfer);
        }
        scenario.lab.check_flights().map(drop)
    })
}

#[test]
fn a_profile_that_moves_to_another_server_answers_there() -> Result<()> {
    let _place = remnants::place()?;
    moved_on("profile move", &[move_profile()?])
}

fn moved_on(what: &str, moved: &[Window]) -> Result<()> {
    ensure!(!moved.is_empty(), "{what}: nothing moved");
    flowed_on(what, moved)
}
