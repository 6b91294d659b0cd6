//! A director returns with a different store: an older copy (a reverted virtual machine) or a new one (a reinstalled
//! machine). Nothing is lost, the others continue, and `cluster show` reports whether its vote counts.

use std::net::{Ipv4Addr, UdpSocket};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use serde_json::Value;
use twinrail_lab::cluster::ELECTS_WITHIN;
use twinrail_lab::scenario::{RETURNS_WITHIN, wait_until};
use twinrail_lab::{Cli, Lab, Layout};
use twinrail_proto::domain::Rail;
use twinrail_proto::rail::{Header, Hello, Incarnation, Message, UDP_RAIL_PORT, parse};

use crate::harness::with_traffic;
use crate::steps::{copy_store, director_in, everything_is_there, lose_store, same_state, says, set_back, write_pools};

/// Some changes, one after another.
const WRITES_FOR: Duration = Duration::from_millis(500);

/// A leader looks at the homes every second.
const LOOKS_WITHIN: Duration = Duration::from_millis(2_500);

#[test]
fn a_director_that_was_set_back_is_caught_up_and_may_lead() -> Result<()> {
    with_traffic(Layout::with_servers(1), &["s1"], |scenario| {
        let lab = &mut scenario.lab;
        let (cli, victim) = bystander(lab)?;
        let mut written = write_pools(&cli, "before")?;
        lab.stop(&victim)?;
        let older = copy_store(lab, &victim)?;
        lab.start(&victim)?;
        cli.wait_for_cluster(RETURNS_WITHIN, |cluster| cluster.is_alive(&victim))?;
        written.extend(write_pools(&cli, "meanwhile")?);
        same_state(&cli, &lab.cli(&victim)?)?;

        lab.kill(&victim)?;
        set_back(lab, &victim, &older)?;
        lab.start(&victim)?;
        cli.wait_for_cluster(RETURNS_WITHIN, |cluster| cluster.is_alive(&victim))?;
        same_state(&cli, &lab.cli(&victim)?)?;
        says(lab, &victim, "lacks entries that it had acknowledged")?;
        cli.run(&format!("director transfer-leadership {victim}"))?;
        cli.wait_for_cluster(ELECTS_WITHIN, |cluster| cluster.leader() == victim)?;
        everything_is_there(&lab.cli(&victim)?, &written)?;
        scenario.check_traffic()
    })
}

/// The machine goes on as it was then, and its process does. Here it is a peer that remembers more than was said to it.
#[test]
#[ignore = "a variant of a recovery procedure: `make test-long` runs it"]
fn a_director_whose_memory_was_set_back_starts_anew() -> Result<()> {
    // Open, because the test forges a hello.
    with_traffic(Layout { secure: false, ..Layout::with_servers(1).short_timeouts() }, &["s1"], |scenario| {
        let lab = &mut scenario.lab;
        let (cli, victim) = bystander(lab)?;
        let (leader, names) = (cli.leader()?, lab.layout.director_names());
        let peer = names.iter().find(|it| **it != leader && **it != victim).context("two directors only")?;
        let (own, director) = (lab.rail_address(peer, Rail::A)?, lab.rail_address(&victim, Rail::A)?);
        lab.kill(peer)?;
        lab.namespace(peer)?.run(|| remember_more(own, director))?;
        says(lab, &victim, "was rolled back to a memory snapshot")?;
        lab.start(peer)?;
        cli.wait_for_cluster(RETURNS_WITHIN, |cluster| cluster.is_alive(&victim) && cluster.is_alive(peer))?;
        same_state(&cli, &lab.cli(&victim)?)?;
        scenario.check_traffic()
    })
}

/// Answers a director's hello as one that heard it ten seconds later.
fn remember_more(own: Ipv4Addr, director: Ipv4Addr) -> Result<()> {
    let socket = UdpSocket::bind((own, UDP_RAIL_PORT))?;
    socket.set_read_timeout(Some(ELECTS_WITHIN))?;
    let mut room = [0; 2048];
    loop {
        let (length, from) = socket.recv_from(&mut room)?;
        let (header, Message::Hello(hello)) = parse(&room[..length])? else { continue };
        if from.ip() == director {
            let answer = Hello { hears: Some(header.incarnation), echo: hello.sent + 10_000_000_000, ..hello };
            let header = Header { incarnation: Incarnation::from_random(7), ..header };
            socket.send_to(&[&header.encode()[..], &answer.encode()].concat(), (director, UDP_RAIL_PORT))?;
            return Ok(());
        }
    }
}

/// Uncommitted entries do not indicate an older copy. That mistake would refuse the director as a leader for seconds.
#[test]
#[ignore = "five partitions in a row: `make test-long` runs it"]
fn a_leader_that_was_cut_off_is_not_taken_for_an_older_copy() -> Result<()> {
    with_traffic(Layout::with_servers(1).short_timeouts(), &["s1"], |scenario| {
        // It takes chance: the former leader has to be heard before its successor.
        for round in 0..5 {
            cut_the_leader_off(&scenario.lab, round)?;
        }
        for name in scenario.lab.layout.director_names() {
            ensure!(
                !scenario.lab.log(&name)?.contains("has diverged from this director's log"),
                "{name} took a leader for an older copy"
            );
        }
        scenario.check_traffic()
    })
}

/// While it writes, so that something is left that the others do not have.
fn cut_the_leader_off(lab: &Lab, round: usize) -> Result<()> {
    let (former, names) = (lab.cli("d1")?.leader()?, lab.layout.director_names());
    let others: Vec<&str> = names.iter().filter(|it| **it != former).map(String::as_str).collect();
    let (at_former, cli, stop) = (lab.cli(&former)?, lab.cli(others[0])?, AtomicBool::new(false));
    std::thread::scope(|scope| {
        for writer in ["a", "b", "c", "d"] {
            let (stop, at_former) = (&stop, &at_former);
            scope.spawn(move || {
                let _there = at_former.run(&format!("qos create {writer} --max-mbps 1"));
                for mbps in (1..).take_while(|_| !stop.load(Ordering::Relaxed)) {
                    let _unknown = at_former.run(&format!("qos update {writer} --max-mbps {mbps}"));
                }
            });
        }
        let cut_off = || {
            std::thread::sleep(WRITES_FOR);
            lab.partition(&[&former], &others)?;
            cli.wait_for_cluster(ELECTS_WITHIN, |cluster| cluster.leader() != former)?;
            // It leads nobody, and says so.
            at_former.wait_for_cluster(ELECTS_WITHIN, |cluster| cluster.leader().is_empty())?;
            (0..4).try_for_each(|it| cli.run(&format!("qos create other-{round}-{it} --max-mbps 1")).map(drop))?;
            lab.heal()?;
            cli.wait_for_cluster(RETURNS_WITHIN, |cluster| cluster.is_alive(&former))
        };
        let result = cut_off();
        stop.store(true, Ordering::Relaxed);
        result.map(drop)
    })
}

#[test]
#[ignore = "waits for a transfer to time out: `make test-long` runs it"]
fn a_leader_whose_successor_does_not_take_over_leads_on() -> Result<()> {
    // So that the successor is asked before anybody notices that it hangs.
    let slow: toml::Table =
        "timing = { hello_interval_ms = 250, missed_hellos = 10, director_lost_after_ms = 2500, lease_ms = 25000 }"
            .parse()?;
    let layout =
        Layout { director_extra: slow.clone(), server_extra: slow, ..Layout::with_servers(1).short_timeouts() };
    with_traffic(layout, &["s1"], |scenario| {
        let (cli, successor) = bystander(&scenario.lab)?;
        let leader = cli.leader()?;
        scenario.lab.pause(&successor)?;
        cli.must_fail(&format!("director transfer-leadership {successor}"), "did not become the leader")?;
        write_pools(&cli, "before")?;
        let leads = cli.leader()?;
        ensure!(leads == leader, "{leads} leads, not {leader}");
        scenario.lab.resume(&successor)?;
        cli.wait_for_cluster(RETURNS_WITHIN, |cluster| cluster.is_alive(&successor))?;
        scenario.check_traffic()
    })
}

#[test]
#[ignore = "a variant of a recovery procedure: `make test-long` runs it"]
fn a_vote_that_does_not_count_is_not_shown_as_one() -> Result<()> {
    with_traffic(Layout::with_servers(1).short_timeouts(), &["s1"], |scenario| {
        let lab = &mut scenario.lab;
        let (cli, anew) = bystander(lab)?;
        cli.wait_until("cluster show", ELECTS_WITHIN, |cluster| cluster["lossesTolerated"] == 1)?;
        lose_store(lab, &anew)?;
        lab.start(&anew)?;
        let cluster = cli.wait_until("cluster show", RETURNS_WITHIN, |it| is_refused(director_in(it, &anew)))?;
        ensure!(
            cluster["lossesTolerated"].as_u64().unwrap_or(0) == 0,
            "with one vote of three lost another one may go: {cluster}"
        );
        wait_until(RETURNS_WITHIN, "the refused vote and its remedy", || {
            let text = cli.run("cluster show")?;
            Ok(text.contains("VOTE_REFUSED") && text.contains("director remove"))
        })?;

        // Nor does it get adapters, though nobody else may have more: it has no lease.
        for name in lab.layout.other_directors(&anew) {
            // The last one does not get empty, and the command says so.
            let _ = cli.run(&format!("director drain {name}"));
        }
        std::thread::sleep(LOOKS_WITHIN);
        let lost = cli.vnics()?.into_iter().find(|vnic| vnic.home() == anew);
        ensure!(lost.is_none(), "{anew} has lost its store, and got {lost:?}");
        scenario.wait_for_answers()
    })
}

fn is_refused(director: &Value) -> bool {
    director["alive"] == true && director["voter"] != true && director["vote"] == "VOTE_REFUSED"
}

/// A director that does not lead, and the command line on the one that does.
fn bystander(lab: &Lab) -> Result<(Cli, String)> {
    let leader = lab.cli("d1")?.leader()?;
    Ok((lab.cli(&leader)?, lab.layout.another_director(&leader)?))
}
