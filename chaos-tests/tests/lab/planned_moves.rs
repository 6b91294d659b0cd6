//! Planned changes do not interrupt traffic: drain, rebalance, and the move of one vNIC to another director. Also a
//! profile's move to another server, seen from the LAN.

use anyhow::{Result, ensure};
use twinrail_lab::planned::move_profile;
use twinrail_lab::probes::Window;
use twinrail_lab::scenario::flowed_on;
use twinrail_lab::{Layout, remnants};

use crate::harness::with_traffic;

#[test]
fn traffic_goes_on_through_drain_rebalance_and_a_single_move() -> Result<()> {
    with_traffic(Layout::with_servers(3), &["s1", "s2", "s3"], |scenario| {
        let leader = scenario.cli()?.leader()?;
        let drained = scenario.plan(&format!("director drain {leader}"), |homes, cli| {
            Ok(!homes.contains(&leader) && cli.cluster()?.leader() != leader)
        })?;
        moved_on("drain", &drained)?;
        scenario.plan(&format!("director resume {leader}"), |homes, _| Ok(!homes.contains(&leader)))?;
        moved_on("rebalance", &scenario.plan("cluster rebalance", |homes, _| Ok(homes.contains(&leader)))?)?;
        let home = scenario.first_home()?;
        let other = scenario.lab.layout.another_director(&home)?;
        let vnic = scenario.watched[0].card.short_name();
        let moved = scenario.plan(&format!("vnic move {vnic} --to {other}"), |homes, _| Ok(homes[0] == other))?;
        moved_on("vnic move", &moved)?;
        scenario.finish_unbroken()?;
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
