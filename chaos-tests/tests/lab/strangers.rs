//! Foreign directors are refused: a second machine with a live director's id, and a director of another cluster. The
//! error names the setting, on both sides, and the cluster is otherwise unaffected.

use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use serde_json::Value;
use twinrail_lab::cluster::Vnic;
use twinrail_lab::config::API_PORT;
use twinrail_lab::scenario::wait_until;
use twinrail_lab::{Cli, Lab, Layout};
use twinrail_proto::domain::Rail;

use crate::harness::with_traffic;
use crate::steps::says_in_one_line;

/// The machine on which the stranger runs: known to the directors as a server.
const KNOWN: &str = "s3";
/// An address of which they never heard.
const UNKNOWN: u8 = 199;
/// The director whose place the stranger takes in its own configuration.
const VICTIM: &str = "d2";
const TOLD_WITHIN: Duration = Duration::from_secs(10);
/// Long enough for several elections, had one begun.
const LATER: Duration = Duration::from_secs(6);

#[test]
fn a_second_machine_with_the_id_of_a_living_director_is_refused() -> Result<()> {
    for address in [None, Some(UNKNOWN)] {
        refused(address, |_| {}, &["Check that its `id` is unique"])?;
    }
    Ok(())
}

#[test]
fn a_second_machine_that_wants_to_join_under_a_taken_id_is_refused() -> Result<()> {
    let join = |configuration: &mut toml::Table| drop(configuration.insert("join".to_owned(), true.into()));
    refused(None, join, &["Check that its `id` is unique"])
}

#[test]
fn a_director_of_another_cluster_is_refused() -> Result<()> {
    let other = |configuration: &mut toml::Table| drop(configuration.insert("cluster".to_owned(), "other".into()));
    refused(None, other, &["check `cluster` in the configuration", "ignoring rail traffic"])
}

/// Starts a stranger, waits until both ends say the first of these words and a director the others, and checks that no more
/// than that has happened.
fn refused(address: Option<u8>, edit: impl FnOnce(&mut toml::Table), words: &[&str]) -> Result<()> {
    with_traffic(Layout::with_servers(3), &["s1", "s2"], |scenario| {
        let cli = scenario.lab.cli("d1")?;
        let before = overview(&cli)?;
        scenario.lab.kill(KNOWN)?;
        let file = configuration(&scenario.lab, address, edit)?;
        scenario.lab.start_as(KNOWN, "director", &file)?;
        says_in_one_line(&scenario.lab, KNOWN, &["a peer rejected this machine", words[0]])?;
        wait_until(TOLD_WITHIN, "a director says whom it refuses", || {
            let log = scenario.lab.log("d1")?;
            Ok(words.iter().all(|word| log.contains(word)))
        })?;
        std::thread::sleep(LATER);
        ensure!(overview(&cli)? == before, "the stranger changed something: {before:?} became {:?}", overview(&cli)?);
        ensure!(scenario.lab.is_running(VICTIM)?, "the director whose id was claimed has ended");
        scenario.check_traffic()
    })
}

/// The configuration of [`VICTIM`] on another machine, with that machine's addresses.
fn configuration(lab: &Lab, address: Option<u8>, edit: impl FnOnce(&mut toml::Table)) -> Result<PathBuf> {
    let text = std::fs::read_to_string(lab.run_dir().join(format!("{VICTIM}.toml")))?;
    let mut table: toml::Table = text.parse().context("the configuration is not TOML")?;
    table.remove("trial");
    table["listen"]["socket"] = lab.run_dir().join("stranger.sock").display().to_string().into();
    table.insert("data_dir".to_owned(), lab.run_dir().join("stranger").display().to_string().into());
    let [a, b] = rails(lab, address)?;
    table["rails"] =
        toml::Table::from_iter([("a".to_owned(), a.clone().into()), ("b".to_owned(), b.clone().into())]).into();
    let directors = table["directors"].as_array_mut().context("no list of directors")?;
    let own = directors.iter_mut().find(|it| it["name"].as_str() == Some(VICTIM)).context("it is not listed")?;
    own["api"] = format!("{a}:{API_PORT}").into();
    (own["rail_a"], own["rail_b"]) = (a.into(), b.into());
    edit(&mut table);
    let path = lab.run_dir().join("stranger.toml");
    std::fs::write(&path, table.to_string())?;
    Ok(path)
}

/// The addresses of the stranger's machine; it is given others first where they are asked for.
fn rails(lab: &Lab, address: Option<u8>) -> Result<[String; 2]> {
    let [a, b] = Rail::ALL.map(|rail| lab.rail_address(KNOWN, rail));
    let (mut a, mut b) = (a?.to_string(), b?.to_string());
    if let Some(last) = address {
        for (device, text) in [("railA", &mut a), ("railB", &mut b)] {
            let network = text.rsplit_once('.').context("no IPv4 address")?.0;
            *text = format!("{network}.{last}");
            lab.namespace(KNOWN)?.script(&format!("ip addr flush dev {device}; ip addr add {text}/24 dev {device}"))?;
        }
    }
    Ok([a, b])
}

/// What a disturbance would change: the term and the leader, who is alive, and every home with its epoch.
fn overview(cli: &Cli) -> Result<(Value, Value, Vec<bool>, Vec<Vnic>)> {
    let cluster = cli.json("cluster show")?;
    let alive = cli.cluster()?;
    let alive = ["d1", "d2", "d3"].map(|name| alive.is_alive(name)).to_vec();
    Ok((cluster["term"].clone(), cluster["leader"].clone(), alive, cli.vnics()?))
}
