//! When a home director's port on a LAN fails, its vNICs of that LAN move to directors with working ports. They do not
//! move back by themselves, and every director reports the reason.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use twinrail_lab::measure::clock;
use twinrail_lab::scenario::{AFTERMATH, Scenario, flowed_on, wait_until};
use twinrail_lab::{Lab, Layout, Segment};

use crate::harness::with_traffic;
use crate::steps::director_in;

const DONE_WITHIN: Duration = Duration::from_secs(5);
/// `failover::uplinks::UP_AFTER`, and the time in which it is told.
const UP_WITHIN: Duration = Duration::from_secs(6);

#[test]
fn vnics_leave_a_director_whose_lan_port_is_down() -> Result<()> {
    with_traffic(Layout::with_servers(3).short_timeouts(), &["s1", "s2", "s3"], |scenario| {
        // Down at the director itself, and unplugged at the switch.
        let home = scenario.first_home()?;
        let namespace = scenario.lab.namespace(&home)?.clone();
        goes_and_returns(
            scenario,
            &home,
            "down",
            |_| namespace.ip("link set lan0 down\n"),
            |_| namespace.ip("link set lan0 up\n"),
        )?;
        let home = scenario.first_home()?;
        goes_and_returns(
            scenario,
            &home,
            "no carrier",
            |scenario| scenario.lab.cut_cable(&home, Segment::Lan).map(drop),
            |scenario| scenario.lab.restore_cable(&home, Segment::Lan),
        )?;
        scenario.finish_unbroken()?;
        a_server_is_not_ready_without_the_lan(&scenario.lab)?;
        scenario.lab.check_flights().map(drop)
    })
}

fn a_server_is_not_ready_without_the_lan(lab: &Lab) -> Result<()> {
    let server = lab.cli("s1")?;
    for director in lab.layout.director_names() {
        lab.cut_cable(&director, Segment::Lan)?;
    }
    wait_until(DONE_WITHIN, "the server to notice", || Ok(server.run("server wait --timeout 200ms").is_err()))?;
    server.must_fail("server wait --timeout 2s", "does not reach the LAN")?;
    lab.restore_cable("d1", Segment::Lan)?;
    server.run("server wait --timeout 30s").map(drop)
}

/// One director is drained, another's port was bad a moment ago, and the home dies: the port is used before it is relied upon.
#[test]
fn a_port_that_only_just_came_back_is_better_than_none() -> Result<()> {
    with_traffic(Layout::with_servers(2).short_timeouts(), &["s1", "s2"], |scenario| {
        let [drained, flapping, home] = ["d1", "d2", "d3"];
        scenario.cli()?.run(&format!("director drain {drained}"))?;
        scenario.lab.cut_cable(flapping, Segment::Lan)?;
        wait_until(DONE_WITHIN, "one home", || Ok(scenario.homes()?.iter().all(|it| it == home)))?;
        scenario.lab.restore_cable(flapping, Segment::Lan)?;
        wait_until(DONE_WITHIN, "a port that settles", || {
            let state = uplink_seen_by(scenario, flapping, flapping)?;
            if state == "UP" {
                // It had settled before it was looked at.
                scenario.lab.cut_cable(flapping, Segment::Lan)?;
                wait_until(DONE_WITHIN, "the cut", || Ok(uplink_seen_by(scenario, flapping, flapping)? != "UP"))?;
                scenario.lab.restore_cable(flapping, Segment::Lan)?;
            }
            Ok(state == "SETTLING")
        })?;
        let windows = scenario.lose_director(home)?;
        flowed_on("the last port but one that settles", &windows)?;
        scenario.wait_for_failover(home, DONE_WITHIN)?;
        ensure!(scenario.homes()?.iter().all(|it| it == flapping), "homes are {:?}", scenario.homes()?);
        scenario.lab.check_flights().map(drop)
    })
}

fn goes_and_returns(
    scenario: &mut Scenario,
    home: &str,
    why: &str,
    cut: impl Fn(&Scenario) -> Result<()>,
    restore: impl Fn(&Scenario) -> Result<()>,
) -> Result<()> {
    ensure!(uplink(scenario, home)? == "UP", "{home}'s uplink does not work to begin with");
    let at = clock::now();
    cut(scenario)?;
    wait_until(DONE_WITHIN, "other homes", || Ok(scenario.homes()?.iter().all(|it| it != home)))?;
    scenario.wait_for_answers()?;
    std::thread::sleep(AFTERMATH);
    let windows = scenario.windows(at)?;
    flowed_on(&format!("{home}'s LAN port {why}"), &windows)?;
    ensure!(uplink(scenario, home)? == why.to_uppercase().replace(' ', "_"), "{}", uplink(scenario, home)?);
    let shown = scenario.cli()?.run(&format!("director show {home}"))?;
    ensure!(shown.contains(&why.to_uppercase()), "`director show` does not say why: {shown}");
    let receipts = scenario.cli()?.run("failover list --limit 1")?;
    ensure!(receipts.contains(&format!("uplink lost: {home} to prod")), "the receipt does not say why: {receipts}");
    let audit = scenario.cli()?.run("cluster audit")?;
    ensure!(audit.contains("uplink lost"), "the audit trail does not say why: {audit}");

    let homes = scenario.homes()?;
    restore(scenario)?;
    wait_until(UP_WITHIN, "an uplink that works again", || Ok(uplink(scenario, home)? == "UP"))?;
    std::thread::sleep(2 * AFTERMATH);
    ensure!(scenario.homes()? == homes, "homes went back by themselves");
    Ok(())
}

/// Every director is asked: all must know.
fn uplink(scenario: &Scenario, director: &str) -> Result<String> {
    let mut said = Vec::new();
    for asked in scenario.lab.layout.director_names() {
        said.push(uplink_seen_by(scenario, &asked, director)?);
    }
    said.dedup();
    Ok(said.join(" and "))
}

/// The state of the director's uplink to the LAN, as `cluster show` has it, without its prefix.
fn uplink_seen_by(scenario: &Scenario, asked: &str, director: &str) -> Result<String> {
    let cluster = scenario.lab.cli(asked)?.json("cluster show")?;
    let state = director_in(&cluster, director)["uplinks"][0]["state"].as_str().context("no uplink is shown")?;
    Ok(state.trim_start_matches("UPLINK_STATE_").to_owned())
}
