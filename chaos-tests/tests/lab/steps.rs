//! Steps and checks that tests of several files share.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use serde_json::Value;
use tokio::task::JoinSet;
use twinrail_lab::card::Card;
use twinrail_lab::cluster::{ELECTS_WITHIN, Vnic};
use twinrail_lab::config::API_PORT;
use twinrail_lab::scenario::{RETURNS_WITHIN, wait_until};
use twinrail_lab::{Cli, Lab, shell};
use twinrail_proto::domain::Rail;
use twinrail_proto::grpc::v1;

const DONE_WITHIN: Duration = Duration::from_secs(10);

/// Waits for these words in a machine's log.
pub fn says(lab: &Lab, machine: &str, words: &str) -> Result<()> {
    says_in_one_line(lab, machine, &[words])
}

pub fn says_in_one_line(lab: &Lab, machine: &str, parts: &[&str]) -> Result<()> {
    wait_until(DONE_WITHIN, &format!("{machine} says {parts:?}"), || {
        Ok(lab.log(machine)?.lines().any(|line| parts.iter().all(|part| line.contains(part))))
    })
}

pub fn everybody_lives(lab: &mut Lab) -> Result<()> {
    for name in lab.layout.directors_and_servers() {
        ensure!(lab.is_running(&name)?, "{name} has died; see {name}.log in {}", lab.run_dir().display());
    }
    Ok(())
}

/// Kills a director and erases its store.
pub fn lose_store(lab: &mut Lab, director: &str) -> Result<()> {
    lab.kill(director)?;
    Ok(std::fs::remove_dir_all(lab.run_dir().join(director))?)
}

/// Copies the store of a director that is off, for [`set_back`].
pub fn copy_store(lab: &Lab, director: &str) -> Result<PathBuf> {
    let (store, copy) = (lab.run_dir().join(director), lab.run_dir().join(format!("{director}-older")));
    shell::run(Command::new("cp").arg("-a").args([&store, &copy]))?;
    Ok(copy)
}

pub fn set_back(lab: &Lab, director: &str, copy: &Path) -> Result<()> {
    let store = lab.run_dir().join(director);
    std::fs::remove_dir_all(&store)?;
    Ok(std::fs::rename(copy, &store)?)
}

/// Replaces a director that is off, step by step as the error of a damaged store says.
pub fn replace(lab: &mut Lab, cli: &Cli, name: &str, id: u8) -> Result<()> {
    cli.run_past_refusal(&format!("director remove {name}"), "is the home of", DONE_WITHIN)?;
    let data = lab.run_dir().join(name);
    std::fs::rename(&data, data.with_extension(format!("before-{id}")))?;
    add_director(lab, cli, name, id)?;
    lab.launch(name)?.joins_as = Some(id);
    lab.start(name)?;
    cli.run(&format!("lan update prod --uplink {name}=lan0"))?;
    cli.wait_for_cluster(RETURNS_WITHIN, |cluster| cluster.is_alive(name)).map(drop)
}

/// Adds a director with the addresses of the lab's machine of that name.
pub fn add_director(lab: &Lab, cli: &Cli, name: &str, id: u8) -> Result<()> {
    let (a, b) = (lab.rail_address(name, Rail::A)?, lab.rail_address(name, Rail::B)?);
    cli.run(&format!("director add {name} --id {id} --rail-a {a} --rail-b {b} --api {a}:{API_PORT}")).map(drop)
}

/// Waits until all three vote, as this director sees it.
pub fn all_vote(cli: &Cli) -> Result<()> {
    let votes = |it: &Value| it["voter"] == true && it["vote"] == "VOTE_COUNTS";
    let all = |cluster: &Value| cluster["directors"].as_array().is_some_and(|it| it.len() == 3 && it.iter().all(votes));
    cli.wait_until("cluster show", ELECTS_WITHIN, all).map(drop)
}

/// What the JSON of `cluster show` says of one director; null if it is not listed.
pub fn director_in<'a>(cluster: &'a Value, name: &str) -> &'a Value {
    let mut directors = cluster["directors"].as_array().into_iter().flatten();
    directors.find(|it| it["director"] == format!("directors/{name}")).unwrap_or(&Value::Null)
}

/// Whether the JSON of `vnic show` says that the server has the device.
pub fn device_is_up(vnic: &Value) -> bool {
    vnic["device"]["state"] == "DEVICE_STATE_UP"
}

/// Waits for the card's device, which must have the MAC that it had and get the same address again.
pub fn card_is_back(lab: &Lab, card: &Card) -> Result<()> {
    lab.wait_for_device(&card.server, card.vnic.device())?;
    lab.check_mac(&card.server, &card.vnic)?;
    let address = lab.dhcp(&card.server, card.vnic.device())?;
    ensure!(address == card.address, "{} had {} and got {address}", card.short_name(), card.address);
    Ok(())
}

pub fn same_vnics_in_later_epochs(before: &[Vnic], after: &[Vnic]) -> Result<()> {
    ensure!(before.len() == after.len(), "{before:?} became {after:?}");
    for (before, after) in before.iter().zip(after) {
        ensure!((&before.name, &before.mac) == (&after.name, &after.mac), "{before:?} became {after:?}");
        ensure!(after.epoch()? > before.epoch()?, "the epoch of {} did not grow", after.name);
    }
    Ok(())
}

/// Changes that were acknowledged, by the names of what they made.
pub fn write_pools(cli: &Cli, when: &str) -> Result<Vec<String>> {
    let base = if when == "before" { 0x10 } else { 0x20 };
    let create = |number: u8| {
        let (name, byte) = (format!("{when}-{number}"), base + number);
        let range = format!("02:54:58:{byte:02x}:00:00-02:54:58:{byte:02x}:00:ff");
        cli.run(&format!("pool create {name} --mac-range {range}"))?;
        Ok(format!("pools/{name}"))
    };
    (0..10).map(create).collect()
}

/// The two directors have the same state at the same revision.
pub fn same_state(one: &Cli, other: &Cli) -> Result<()> {
    wait_until(DONE_WITHIN, "the same state on both", || {
        let line = "cluster show --state-hash";
        // One that was started a moment ago does not answer yet.
        let (Ok(one), Ok(other)) = (one.json(line), other.json(line)) else { return Ok(false) };
        Ok(["stateRevision", "stateHash"].iter().all(|field| !one[field].is_null() && one[field] == other[field]))
    })
}

pub fn everything_is_there(cli: &Cli, written: &[String]) -> Result<()> {
    let pools = cli.json("pool list")?;
    let names: Vec<&str> =
        pools.as_array().context("no list of pools")?.iter().filter_map(|it| it["name"].as_str()).collect();
    let lost: Vec<_> = written.iter().filter(|name| !names.contains(&name.as_str())).collect();
    ensure!(lost.is_empty(), "acknowledged, and gone: {lost:?}");
    Ok(())
}

/// The request that creates a server without any settings.
pub fn new_server(name: &str) -> v1::CreateServerRequest {
    v1::CreateServerRequest { server_id: name.to_owned(), server: Some(v1::Server::default()), ..Default::default() }
}

/// Waits for all workers, and fails with the first one that fails.
pub async fn join_workers(mut workers: JoinSet<Result<()>>) -> Result<()> {
    while let Some(done) = workers.join_next().await {
        done.context("a worker ended early")??;
    }
    Ok(())
}
