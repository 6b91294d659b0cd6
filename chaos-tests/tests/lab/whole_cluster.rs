//! After a total power loss, acknowledged changes are back with the same MACs and later epochs, and servers regain
//! their cards by themselves. If all stores are lost, a newly founded cluster is a different one. If most are lost, no
//! cluster is founded.

use std::collections::BTreeSet;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use twinrail_lab::cluster::ELECTS_WITHIN;
use twinrail_lab::scenario::{deploy_lines, network_lines};
use twinrail_lab::{Cli, Lab, Layout};

use crate::harness::{in_lab, with_cards, with_traffic};
use crate::steps::{
    card_is_back, copy_store, director_in, lose_store, same_vnics_in_later_epochs, says, says_in_one_line, set_back,
};

/// Three new directors need a second or two.
const LONG_ENOUGH_TO_FOUND: Duration = Duration::from_secs(4);

#[test]
fn everything_is_there_after_all_power_was_lost() -> Result<()> {
    with_cards(Layout::with_servers(3).short_timeouts(), &["s1", "s2", "s3"], |lab, cards| {
        let names = lab.layout.director_names();
        let servers = lab.layout.servers.clone();
        let before = lab.any_cli()?.wait_for_homes(Duration::from_secs(5))?;
        for name in names.iter().chain(&servers) {
            lab.power_cut(name)?;
        }
        for name in servers.iter().chain(&names[..2]) {
            lab.power_on(name)?;
        }
        a_pool_skips_the_gateway(&lab.cli(&names[0])?)?;
        lab.power_on(&names[2])?;
        let cli = lab.any_cli()?;
        cli.wait_for_cluster(ELECTS_WITHIN, |cluster| names.iter().all(|name| cluster.is_alive(name)))?;
        let after = cli.wait_for_homes(ELECTS_WITHIN)?;
        ensure!(
            before.len() == after.len() && after.len() == 6,
            "{} vNICs were there, {} are",
            before.len(),
            after.len()
        );
        for (before, after) in before.iter().zip(&after) {
            ensure!((&before.name, &before.mac) == (&after.name, &after.mac), "{before:?} became {after:?}");
            ensure!(after.epoch()? >= before.epoch()?, "the epoch of {} went back", after.name);
        }
        let macs: BTreeSet<&String> = after.iter().map(|vnic| &vnic.mac).collect();
        ensure!(macs.len() == after.len(), "two adapters have the same MAC: {after:?}");
        cards.iter().try_for_each(|card| card_is_back(lab, card)).context("after the power came back")?;
        lab.check_flights().map(drop)
    })
}

/// That is a rule of a later release, and the restarted directors have not heard which release the third one runs.
fn a_pool_skips_the_gateway(cli: &Cli) -> Result<()> {
    cli.wait_for_cluster(ELECTS_WITHIN, |cluster| !cluster.leader().is_empty())?;
    cli.run("pool create ips --ip-range 10.70.0.1-10.70.0.9/24")?;
    cli.run("profile create shop --vnic eth0,lan=prod,mac-pool=macs,ip-pool=ips,route=default@10.70.0.1")?;
    let shown = cli.run("vnic show shop/eth0")?;
    ensure!(shown.contains("10.70.0.2/24"), "{shown}");
    cli.run("profile delete shop").map(drop)
}

/// Two of three machines are reinstalled and start first. They do not form a cluster, and the third machine's state is
/// not lost. `cluster recover` makes it the cluster's state, and the two join by themselves.
#[test]
fn a_majority_of_new_machines_founds_no_second_cluster_and_joins_the_recovered_one() -> Result<()> {
    with_traffic(Layout::with_servers(2).short_timeouts(), &["s1", "s2"], |scenario| {
        let before = scenario.cli()?.wait_for_homes(ELECTS_WITHIN)?;
        let lab = &mut scenario.lab;
        let (anew, left) = (["d1", "d2"], "d3");
        for name in anew.iter().chain([&left]) {
            lab.kill(name)?;
        }
        anew.iter().try_for_each(|name| std::fs::remove_dir_all(lab.run_dir().join(name)))?;
        let bootstraps = lab.bootstraps()?;
        anew.iter().try_for_each(|name| lab.start(name))?;
        says(lab, "d1", "director d3 does not answer")?;
        std::thread::sleep(LONG_ENOUGH_TO_FOUND);
        let leases = |lab: &Lab| Ok::<_, anyhow::Error>(lab.log(left)?.matches("the lease is valid").count());
        let before_it_came = leases(lab)?;
        lab.start(left)?;
        says(lab, "d1", "director d3 refuses this director")?;
        std::thread::sleep(LONG_ENOUGH_TO_FOUND);
        ensure!(lab.bootstraps()? == bootstraps, "a second cluster was founded");
        ensure!(leases(lab)? == before_it_came, "{left} carries, though the others do not know its cluster");

        lab.stop(left)?;
        let recover = format!("cluster recover --config {}", lab.run_dir().join(format!("{left}.toml")).display());
        lab.cli(left)?.must_fail(&recover, "pass --yes")?;
        println!("{}", lab.cli(left)?.run(&format!("{recover} --yes"))?);
        let copy = copy_store(lab, left)?;
        lab.start(left)?;
        let cli = lab.cli(left)?;
        let votes = |director: &serde_json::Value| director["voter"] == true && director["alive"] == true;
        let all = |cluster: &serde_json::Value| cluster["directors"].as_array().is_some_and(|it| it.iter().all(votes));
        cli.wait_until("cluster show", ELECTS_WITHIN, all)?;
        same_vnics_in_later_epochs(&before, &cli.wait_for_homes(ELECTS_WITHIN)?)?;
        lab.stop(left)?;
        cli.must_fail(&format!("{recover} --yes"), "the cluster is alive")?;

        // A copy of the store from when it was alone finds the others and takes their state.
        set_back(lab, left, &copy)?;
        lab.start(left)?;
        cli.wait_until("cluster show", ELECTS_WITHIN, all)?;
        says(lab, left, "replaced the local state")?;

        // Whoever joined with a new store owes its vote to that one.
        lose_store(lab, "d1")?;
        lab.start("d1")?;
        cli.wait_until("cluster show", ELECTS_WITHIN, |it| director_in(it, "d1")["vote"] == "VOTE_REFUSED")?;
        scenario.check_traffic()
    })
}

/// The list is of the time when the director was the only one, and no server calls.
#[test]
#[ignore = "a variant of the bootstrap checks: `make test-long` runs it"]
fn a_new_store_with_a_short_list_founds_nothing_beside_others() -> Result<()> {
    in_lab(Layout::with_servers(0).short_timeouts(), |lab| {
        lab.start_directors()?;
        lose_store(lab, "d1")?;
        lab.start_with("d1", |configuration| {
            let directors = configuration["directors"].as_array_mut().into_iter();
            directors.for_each(|it| it.retain(|it| it["name"].as_str() == Some("d1")));
        })?;
        says(lab, "d1", "belongs to a cluster but is not in [[directors]] here")?;
        ensure!(lab.bootstraps()? == 1, "another cluster was founded");
        Ok(())
    })
}

/// Everywhere another `data_dir` was set, say: as long as a server remembers the cluster none is founded. One that comes later would refuse all that
/// it is told: it is not attached and says what to do, and is one of the new cluster's when that was done.
#[test]
fn what_a_server_remembers_hinders_a_founding_or_the_server() -> Result<()> {
    with_cards(Layout::with_servers(1).short_timeouts(), &["s1"], |lab, _| {
        let names = lab.layout.director_names();
        for name in &names {
            lab.kill(name)?;
        }
        for name in &names {
            std::fs::remove_dir_all(lab.run_dir().join(name))?;
        }
        let bootstraps = lab.bootstraps()?;
        for name in &names {
            lab.start(name)?;
        }
        says(lab, "d1", "server s1 remembers a cluster that no director has")?;
        std::thread::sleep(LONG_ENOUGH_TO_FOUND);
        ensure!(lab.bootstraps()? == bootstraps, "a second cluster was founded");

        lab.stop("s1")?;
        let cli = lab.cli("d1")?;
        cli.wait_for_cluster(2 * ELECTS_WITHIN, |cluster| names.iter().all(|name| cluster.is_alive(name)))?;
        lab.start("s1")?;
        says_in_one_line(lab, "s1", &["cannot attach", "another cluster of the same name", "delete epochs.json"])?;
        ensure!(cli.json("server list")?.as_array().is_some_and(Vec::is_empty), "it is registered all the same");

        lab.stop("s1")?;
        std::fs::remove_file(lab.run_dir().join("s1/epochs.json"))?;
        lab.start("s1")?;
        cli.wait_until("server show s1", ELECTS_WITHIN, |_| true)?;
        cli.run_all(network_lines().iter().chain(&deploy_lines("web", "s1")))?;
        lab.wait_for_device("s1", "eth0")
    })
}
