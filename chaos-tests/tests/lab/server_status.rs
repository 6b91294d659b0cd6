//! Operators see whether a server runs and why an adapter does not work, from a director and on the server itself.

use std::time::Duration;

use anyhow::{Result, ensure};
use serde_json::Value;
use twinrail_lab::cluster::ELECTS_WITHIN;
use twinrail_lab::layout::LAN_HOST;
use twinrail_lab::scenario::{deploy_lines, network_lines, wait_until};
use twinrail_lab::storage::PROFILE;
use twinrail_lab::{Lab, Layout, Segment};
use twinrail_proto::domain::Rail;

use crate::harness::{in_lab, with_cards, with_disk};
use crate::steps::{add_director, all_vote, card_is_back, device_is_up};

const PATIENCE: Duration = Duration::from_secs(10);

#[test]
fn every_view_shows_versions_and_that_a_server_is_off_or_has_lost_a_rail() -> Result<()> {
    with_cards(Layout::with_servers(2).short_timeouts(), &["s1"], |lab, _| {
        let cli = lab.any_cli()?;
        let becomes = |state: &str| {
            cli.wait_until("server show s1", PATIENCE, |it| it["state"] == format!("SERVER_STATE_{state}"))
        };
        let paths = becomes("ONLINE")?["paths"].clone();
        ensure!(paths.as_array().is_some_and(|it| it.len() == 6), "{paths}");
        let version = cli.run("--version")?.trim().trim_start_matches("twinrail ").to_owned();
        ensure!(version.starts_with(env!("CARGO_PKG_VERSION")), "{version}");
        for (line, machines) in [("director list", 3), ("server list", 2)] {
            wait_until(PATIENCE, "every version", || Ok(cli.run(line)?.matches(&version).count() == machines))?;
        }
        lab.cut_cable("s1", Segment::Rail(Rail::B))?;
        let degraded = becomes("DEGRADED")?;
        ensure!(degraded["problemDetails"][0]["reason"] == "REASON_PATH_DOWN", "{degraded}");

        lab.power_cut("s1")?;
        becomes("OFFLINE")?;
        for line in ["server list", "server show s1", "profile list", "profile show web-1", "cluster show"] {
            let (text, json) = (cli.run(line)?, cli.json(line)?.to_string());
            ensure!(text.contains("OFFLINE") && json.contains("SERVER_STATE_OFFLINE"), "`{line}`:\n{text}\n{json}");
        }
        let device = &cli.json("vnic show web-1/eth0")?["device"];
        ensure!(device["state"] == "DEVICE_STATE_PENDING" && device["reason"] == "REASON_SERVER_OFFLINE", "{device}");
        Ok(())
    })
}

#[test]
fn a_nic_that_is_down_or_sends_with_a_wrong_mac_is_reported() -> Result<()> {
    with_cards(Layout::with_servers(1), &["s1"], |lab, cards| {
        let (cli, server) = (lab.any_cli()?, lab.namespace("s1")?);
        let shows = |holds: &dyn Fn(&Value) -> bool| cli.wait_until("vnic show web-1/eth0", PATIENCE, holds).map(drop);
        let is_down =
            |it: &Value, reason: &str| it["device"]["state"] == "DEVICE_STATE_DOWN" && it["device"]["reason"] == reason;
        server.script("ip link set eth0 down")?;
        shows(&|it| is_down(it, "REASON_LINK_DOWN"))?;
        server.script("ip link set eth0 address 02:00:00:00:00:99 up")?;
        shows(&|it| is_down(it, "REASON_WRONG_MAC"))?;
        ensure!(server.script(&format!("ping -c 1 -W 1 -I eth0 {LAN_HOST}")).is_err(), "a wrong MAC was forwarded");
        for director in lab.layout.director_names() {
            ensure!(lab.cli(&director)?.run("vnic show web-1/eth0")?.contains("DROPPED"), "{director} shows no drops");
        }
        server.script(&format!("ip link set eth0 address {}", cards[0].vnic.mac))?;
        shows(&device_is_up)
    })
}

#[test]
fn a_server_reports_what_is_ready_without_a_director() -> Result<()> {
    let layout =
        Layout { server_extra: "[vhba]\ndevice_nodes = true".parse()?, ..Layout::one_director(1).short_timeouts() };
    with_disk(layout, |storage| {
        let (cli, lab) = (storage.cli()?, &mut storage.lab);
        let local = lab.cli("s1")?;
        let status = local.json(&format!("server wait --profile {PROFILE} --timeout 30s"))?;
        let device = status["adapters"][0]["luns"][0]["device"].as_str().unwrap_or_default();
        ensure!(status["ready"] == true && device.starts_with("/dev/loop"), "{status}");
        local.must_fail("server wait --profile other --timeout 0s", "exit status: 3")?;

        cli.run(&format!("vhba update {PROFILE}/hba0 --luns 1,2"))?;
        local.wait_until("server status", PATIENCE, |it| {
            it["adapters"][0]["problem"]["reason"] == "REASON_LUN_MISSING"
        })?;
        local.must_fail("server wait --timeout 0s", "db-1/hba0: the SAN does not present LUN 2")?;

        lab.layout.director_names().iter().try_for_each(|name| lab.kill(name))?;
        lab.kill("s1")?;
        local.must_fail("server status", "no agent is running")?;
        lab.start("s1")?;
        local
            .wait_until("server status", PATIENCE, |it| it["ready"] == false && it["adapters"][0]["name"] == "hba0")?;
        local.must_fail("server wait --timeout 0s", "no director has sent an assignment").map(drop)
    })
}

#[test]
fn a_rebooted_server_calls_the_directors_that_it_has_learnt() -> Result<()> {
    let start_knowing_only_d1 = |lab: &mut Lab, machine: &str| {
        lab.start_with(machine, |file| file["directors"].as_array_mut().into_iter().for_each(|it| it.truncate(1)))
    };
    in_lab(Layout::with_servers(1).short_timeouts(), |lab| {
        ["d1", "s1"].iter().try_for_each(|it| start_knowing_only_d1(lab, it))?;
        let cli = lab.cli("d1")?;
        cli.wait_for_cluster(ELECTS_WITHIN, |cluster| cluster.leader() == "d1")?;
        for (id, name) in [(2, "d2"), (3, "d3")] {
            add_director(lab, &cli, name, id)?;
            lab.start_with(name, |file| drop(file.insert("join".to_owned(), true.into())))?;
        }
        all_vote(&cli)?;
        cli.wait_until("server show s1", PATIENCE, |it| !it["machineId"].is_null())?;
        cli.run_all(network_lines().iter().chain(&deploy_lines("web-1", "s1")))?;
        let cards = lab.address_cards("web-1", "s1")?;

        lab.power_cut("d1")?;
        lab.power_cut("s1")?;
        lab.boot("s1")?;
        lab.reconnect("s1")?;
        start_knowing_only_d1(lab, "s1")?;
        card_is_back(lab, &cards[0])
    })
}
