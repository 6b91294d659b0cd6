//! Moves of a service that meet a fault.

use std::time::Duration;

use anyhow::{Result, ensure};
use serde_json::Value;
use twinrail_lab::web::Site;
use twinrail_lab::{Cli, Lab, Layout};

use super::applications::is_gone_from;
use super::harness::{for_sites, for_sites_in};

const WITHIN: Duration = Duration::from_secs(20);

#[test]
fn a_move_continues_when_the_leader_loses_power_at_each_step() -> Result<()> {
    for_sites(2, |lab, cli, array| {
        // A release without an acknowledgement waits this long, so the test can hold it.
        cli.run("cluster update --server-lost-after 60s")?;
        let site = Site::create(cli, array, "shop")?.format()?;
        cli.run("profile deploy shop --server s1")?;
        site.wait_for_starts(lab, &["s1"])?;
        moves(lab, cli)?;
        site.wait_for_starts(lab, &["s1", "s2"])?;
        is_gone_from(lab, &site, "s1")?;
        returns(lab, cli)?;
        site.wait_for_starts(lab, &["s1", "s2", "s2"])?;
        is_gone_from(lab, &site, "s1")?;
        cli.run("profile undeploy shop")?;
        site.check_disk()?;
        lab.check_flights().map(drop)
    })
}

#[test]
fn a_return_ends_what_a_failed_start_has_left() -> Result<()> {
    for_sites_in(Layout::one_director(2), |lab, cli, array| {
        // `ip netns exec` hides the control groups.
        lab.script("s2", "mount -t cgroup2 none /sys/fs/cgroup")?;
        let site = Site::create(cli, array, "shop")?.format()?;
        cli.run_all(["profile update shop --on-server-loss stay", "profile deploy shop --server s1"])?;
        create(lab, &["s2/fail-after-start", "s2/fail-stop"])?;
        cli.must_fail("profile move shop --server s2", "cannot start service")?;
        site.wait_for_starts(lab, &["s1", "s2", "s1"])?;
        let listeners = lab.script("s2", "ss --listening --tcp --numeric")?;
        ensure!(!listeners.contains(":80 "), "the service runs on both servers");
        is_gone_from(lab, &site, "s2")
    })
}

fn moves(lab: &mut Lab, cli: &Cli) -> Result<()> {
    // An agent that cannot save its state does not acknowledge a release.
    const HOLD_RELEASE: &str = "s1/epochs.json.new";
    lab.stop("s2")?;
    create(lab, &["s1/hold-stop", "s2/hold-start"])?;
    cli.run("profile move shop --server s2 --no-wait")?;
    cut_leader_at(lab, "pending", |profile| profile["binding"]["pending"] == true && profile["lastMove"].is_null())?;
    lab.start("s2")?;
    cut_leader_at(lab, "stop", |profile| is_at(profile, "s1", "STOPPING", "IN_PROGRESS"))?;
    create(lab, &[HOLD_RELEASE])?;
    remove(lab, "s1/hold-stop")?;
    cut_leader_at(lab, "release", |profile| profile["binding"]["state"] == "BINDING_STATE_RELEASING")?;
    remove(lab, HOLD_RELEASE)?;
    cut_leader_at(lab, "start", |profile| is_at(profile, "s2", "STARTING", "IN_PROGRESS"))?;
    remove(lab, "s2/hold-start")?;
    cli.wait_until("profile show shop", WITHIN, |profile| is_at(profile, "s2", "RUNNING", "DONE")).map(drop)
}

fn returns(lab: &mut Lab, cli: &Cli) -> Result<()> {
    create(lab, &["s1/fail-start", "s1/hold-stop", "s2/hold-start"])?;
    cli.run("profile move shop --server s1 --no-wait")?;
    cut_leader_at(lab, "return", |profile| is_at(profile, "s1", "STOPPING", "RETURNING"))?;
    remove(lab, "s1/hold-stop")?;
    cut_leader_at(lab, "finish", |profile| is_at(profile, "s2", "STARTING", "RETURNING"))?;
    remove(lab, "s2/hold-start")?;
    let profile = cli.wait_until("profile show shop", WITHIN, |profile| is_at(profile, "s2", "RUNNING", "FAILED"))?;
    ensure!(profile["lastMove"]["problem"]["reason"] == "REASON_SERVICE_FAILED", "{profile}");
    Ok(())
}

fn is_at(profile: &Value, server: &str, application: &str, last_move: &str) -> bool {
    profile["binding"]["server"] == format!("servers/{server}")
        && profile["application"]["state"] == format!("APPLICATION_STATE_{application}")
        && profile["lastMove"]["state"] == format!("MOVE_STATE_{last_move}")
}

/// Waits for a step, replaces the leader, and checks that the new leader has the move at the same step.
fn cut_leader_at(lab: &mut Lab, step: &str, is_step: impl Fn(&Value) -> bool) -> Result<()> {
    let leader = lab.cli("d1")?.leader()?;
    let survivor = lab.cli(&lab.layout.another_director(&leader)?)?;
    survivor.wait_until("profile show shop", WITHIN, &is_step)?;
    println!("{step}: {leader} loses power");
    lab.power_cut(&leader)?;
    survivor.wait_for_cluster(WITHIN, |cluster| !["", leader.as_str()].contains(&cluster.leader()))?;
    survivor.wait_until("profile show shop", WITHIN, &is_step)?;
    lab.power_on(&leader)?;
    survivor.wait_for_cluster(WITHIN, |cluster| cluster.is_alive(&leader))?;
    lab.cli(&leader)?.wait_until("profile show shop", WITHIN, &is_step).map(drop)
}

/// Directories, because the agent cannot overwrite one.
fn create(lab: &Lab, markers: &[&str]) -> Result<()> {
    Ok(markers.iter().try_for_each(|marker| std::fs::create_dir(lab.run_dir().join(marker)))?)
}

fn remove(lab: &Lab, marker: &str) -> Result<()> {
    Ok(std::fs::remove_dir(lab.run_dir().join(marker))?)
}
