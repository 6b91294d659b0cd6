//! A director that is cut off from the others, but not from the servers and the LAN, stops carrying when its lease ends
//! and reports that in its health. Nothing of an older epoch passes. A director that wakes from a hang does not act on
//! stale state.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use tonic_health::pb::HealthCheckRequest;
use tonic_health::pb::health_check_response::ServingStatus;
use tonic_health::pb::health_client::HealthClient;
use twinrail_lab::measure::clock;
use twinrail_lab::scenario::{AFTERMATH, eventually, flowed_on, wait_until};
use twinrail_lab::{Lab, Layout};

use crate::harness::with_traffic;

/// The lease is 1.5 s, and its end is to be seen and told.
const LEASE_ENDS_WITHIN: Duration = Duration::from_secs(6);
const CARRYING: &str = "twinrail.carrying";
/// A director is asked each second, and does without a leader for a while before it says so.
const COUNTED_WITHIN: Duration = Duration::from_secs(15);
/// So long no director has to call a leader before that gives way.
const CALLS_MISSED_WITHIN: Duration = Duration::from_secs(10);

#[test]
fn it_stops_when_its_lease_ends_and_says_so() -> Result<()> {
    with_traffic(Layout::with_servers(3).short_timeouts(), &["s1", "s2", "s3"], |scenario| {
        let cut_off = scenario.first_home()?;
        let names = scenario.lab.layout.director_names();
        let others: Vec<&str> = names.iter().filter(|name| **name != cut_off).map(String::as_str).collect();
        ensure!(health(&scenario.lab, &cut_off)? == ServingStatus::Serving, "{cut_off} is not well to begin with");

        scenario.lab.partition(&[&cut_off], &others)?;
        wait_until(LEASE_ENDS_WITHIN, "the health of a director without a lease", || {
            Ok(health(&scenario.lab, &cut_off)? == ServingStatus::NotServing)
        })?;
        scenario.wait_for_answers()?;
        let cli = scenario.lab.cli(others[0])?;
        wait_until(Duration::from_secs(5), "other homes", || {
            Ok(cli.vnics()?.iter().all(|vnic| others.contains(&vnic.home())))
        })?;
        scenario.lab.check_flights()?;

        scenario.lab.heal()?;
        wait_until(Duration::from_secs(5), "the health of a director that is back", || {
            Ok(health(&scenario.lab, &cut_off)? == ServingStatus::Serving)
        })?;
        std::thread::sleep(AFTERMATH);
        scenario.finish_unbroken()?;
        scenario.lab.check_flights().map(drop)
    })
}

#[test]
fn one_that_hangs_and_wakes_up_sends_nothing_old() -> Result<()> {
    with_traffic(Layout::with_servers(3).short_timeouts(), &["s1", "s2", "s3"], |scenario| {
        for _ in 0..3 {
            let hangs = scenario.first_home()?;
            let at = clock::now();
            scenario.lab.pause(&hangs)?;
            scenario.wait_for_answers()?;
            std::thread::sleep(Duration::from_secs(2));
            scenario.lab.resume(&hangs)?;
            std::thread::sleep(2 * AFTERMATH);
            let windows = scenario.windows(at)?;
            flowed_on(&format!("{hangs} hung"), &windows)?;
            scenario.lab.check_flights()?;
        }
        Ok(())
    })
}

/// It stays in sight, and gets no changes, so that no lease of its counts.
#[test]
fn one_whose_firewall_drops_calls_gives_its_adapters_away() -> Result<()> {
    behind_a_firewall(&["input"])
}

/// It stays in sight, and gets no lease.
#[test]
fn one_whose_firewall_drops_all_connections_gives_its_adapters_away() -> Result<()> {
    behind_a_firewall(&["input", "output"])
}

/// It calls the others, which follow it, and none of them can call it: they would get no lease, and bring it no changes.
#[test]
fn a_leader_whose_firewall_drops_calls_gives_the_leadership_away() -> Result<()> {
    with_traffic(Layout::with_servers(1).short_timeouts(), &["s1"], |scenario| {
        let names = scenario.lab.layout.director_names();
        let (walled, other) = (&names[0], &names[1]);
        let cli = scenario.lab.cli(other)?;
        cli.run(&format!("director transfer-leadership {walled}"))?;
        scenario.lab.drop_connections(walled, &["input"])?;
        eventually(Duration::from_secs(40), "a change through another director", || {
            Ok(cli.run("lan create later --port lan0 --request-id later").ok())
        })?;
        scenario.wait_for_answers()?;
        scenario.lab.admit_connections(walled)?;
        scenario.lab.check_flights().map(drop)
    })
}

/// Nobody calls the leader there either, and whoever led in its place would reach nobody.
#[test]
fn a_leader_of_directors_that_can_call_nobody_leads_on() -> Result<()> {
    with_traffic(Layout::with_servers(1), &["s1"], |scenario| {
        let names = scenario.lab.layout.director_names();
        let (leader, others) = (&names[0], &names[1..]);
        let cli = scenario.lab.cli(leader)?;
        cli.run(&format!("director transfer-leadership {leader}"))?;
        let term = cli.json("cluster show")?["term"].clone();
        others.iter().try_for_each(|it| scenario.lab.drop_connections(it, &["output"]))?;
        std::thread::sleep(CALLS_MISSED_WITHIN);
        cli.run("lan create later --port lan0")?;
        let now = cli.json("cluster show")?["term"].clone();
        ensure!(now == term, "the leadership went from term {term} to {now}");
        others.iter().try_for_each(|it| scenario.lab.admit_connections(it))?;
        scenario.check_traffic()
    })
}

/// It hears everybody, and gets no changes: whoever believed that its vote counts would stop the cluster by stopping another one.
#[test]
fn one_that_its_leader_cannot_call_does_not_count() -> Result<()> {
    with_traffic(Layout::with_servers(1).short_timeouts(), &["s1"], |scenario| {
        let names = scenario.lab.layout.director_names();
        let (leader, cli) = (&names[0], scenario.lab.cli(&names[1])?);
        let may_be_lost = |count: u64| {
            wait_until(COUNTED_WITHIN, &format!("{leader} leads, and {count} may be lost"), || {
                let Ok(cluster) = cli.json("cluster show") else { return Ok(false) };
                // A busy machine may elect another leader, which can call everybody.
                let leads = cluster["leader"].as_str().is_some_and(|it| it.ends_with(leader));
                if !leads && let Err(error) = cli.run(&format!("director transfer-leadership {leader}")) {
                    println!("{error:#}");
                }
                Ok(leads && cluster["lossesTolerated"].as_u64().unwrap_or(0) == count)
            })
        };
        may_be_lost(1)?;
        scenario.lab.drop_connections_to(leader, &names[2])?;
        may_be_lost(0)?;
        scenario.lab.admit_connections(leader)?;
        may_be_lost(1)?;
        scenario.lab.check_flights().map(drop)
    })
}

/// Hellos pass.
fn behind_a_firewall(hooks: &[&str]) -> Result<()> {
    with_traffic(Layout::with_servers(1).short_timeouts(), &["s1"], |scenario| {
        let walled = scenario.first_home()?;
        let other = scenario.lab.layout.another_director(&walled)?;
        let cli = scenario.lab.cli(&other)?;
        cli.run(&format!("director transfer-leadership {other}"))?;
        scenario.lab.drop_connections(&walled, hooks)?;
        cli.run("lan create later --port lan0")?;
        wait_until(LEASE_ENDS_WITHIN, "other homes", || Ok(cli.vnics()?.iter().all(|vnic| vnic.home() != walled)))?;
        scenario.wait_for_answers()?;
        scenario.lab.admit_connections(&walled)?;
        // It carries again.
        cli.run(&format!("director drain {other}"))?;
        scenario.check_traffic()
    })
}

fn health(lab: &Lab, director: &str) -> Result<ServingStatus> {
    lab.api(director)?.run(async |channel| {
        let request = HealthCheckRequest { service: CARRYING.to_owned() };
        let answer = HealthClient::new(channel).check(request).await.context("grpc.health.v1 does not answer")?;
        Ok(answer.into_inner().status())
    })
}
