//! The manual's routine procedures page nobody.

use std::time::Duration;

use anyhow::{Result, ensure};
use serde_json::Value;
use twinrail_lab::web::Site;
use twinrail_lab::{Cli, Lab, Layout};

use super::harness::for_sites_in;
use super::problems::problems;
use super::recovery::{WITHIN, signal};

/// Longer than an unplanned interruption may last.
const SLOW_START: Duration = Duration::from_secs(14);

#[test]
fn routine_procedures_raise_nothing_critical() -> Result<()> {
    for_sites_in(Layout { control_groups: true, ..Layout::with_servers(2).short_timeouts() }, |lab, cli, array| {
        let site = Site::create(cli, array, "shop")?;
        cli.run("profile update shop --on-failure restart --on-server-loss stay")?;
        cli.must_fail("profile deploy shop --server s1", "is blank")?;
        is_listed(cli, "WARNING", "NO_FILE_SYSTEM")?;
        site.format()?;
        cli.wait_until("task list", WITHIN, |tasks| tasks[0]["state"] == "TASK_STATE_SUCCEEDED")?;

        maintain_the_service(lab, cli)?;
        maintain_the_servers(lab, cli)?;
        maintain_a_director(lab, cli)?;
        let history = cli.json("problem list --all")?;
        ensure!(problems(&history).all(|problem| problem["severity"] != "SEVERITY_CRITICAL"), "{history:#}");
        Ok(())
    })
}

fn maintain_the_service(lab: &Lab, cli: &Cli) -> Result<()> {
    cli.run("profile update shop --maintenance --wait")?;
    signal(lab, "s1", "TERM")?;
    is_listed(cli, "INFO", "SERVICE_FAILED")?;
    cli.run_all(["profile start shop", "profile update shop --no-maintenance --wait"])
}

fn maintain_the_servers(lab: &mut Lab, cli: &Cli) -> Result<()> {
    let warnings = cli.remarks("server update s1 --maintenance")?;
    ensure!(warnings.contains("profile shop still runs"), "{warnings}");
    let hold = lab.run_dir().join("s2/hold-start");
    std::fs::write(&hold, "")?;
    cli.run("server evacuate s1 --to s2 --no-wait")?;
    std::thread::sleep(SLOW_START);
    std::fs::remove_file(hold)?;
    cli.wait_until("task list --open", WITHIN, |tasks| tasks[0].is_null())?;
    let plan = cli.run("profile move shop --server s1 --dry-run")?;
    ensure!(plan.contains("s1 is in maintenance"), "{plan}");
    let history = cli.json("history profiles/shop/vhbas/hba0")?;
    ensure!(!has_long_stall(&history), "an idle disk has stalled: {history}");
    lab.power_cut("s1")?;
    is_listed(cli, "INFO", "SERVER_OFFLINE")?;

    cli.run("profile stop shop")?;
    lab.power_cut("s2")?;
    is_listed(cli, "WARNING", "SERVER_OFFLINE")?;
    lab.power_on("s2")?;
    cli.wait_until("profile show shop", WITHIN, |shown| shown["application"]["state"] == "APPLICATION_STATE_STOPPED")?;
    cli.run("profile start shop").map(drop)
}

/// The alert rules page for the warning `QUORUM_AT_RISK` too.
fn maintain_a_director(lab: &mut Lab, cli: &Cli) -> Result<()> {
    cli.run("director drain d3")?;
    lab.stop("d3")?;
    is_listed(cli, "INFO", "QUORUM_AT_RISK")?;
    let plan = cli.run("director drain d2 --dry-run")?;
    ensure!(plan.contains("would stop profile shop"), "{plan}");
    lab.start("d3")?;
    cli.wait_for_cluster(WITHIN, |cluster| cluster.is_alive("d3"))?;
    cli.run_all(["director resume d3", "cluster rebalance"])
}

fn has_long_stall(history: &Value) -> bool {
    history["points"].as_array().expect("a list of points").iter().any(|point| point["stallMs"].as_u64() > Some(5_000))
}

fn is_listed(cli: &Cli, severity: &str, reason: &str) -> Result<()> {
    let is_it = |problem: &Value| {
        problem["reason"] == format!("REASON_{reason}") && problem["severity"] == format!("SEVERITY_{severity}")
    };
    cli.wait_until("problem list", WITHIN, |list| problems(list).any(is_it)).map(drop)
}
