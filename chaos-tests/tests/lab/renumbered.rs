//! A director gets a new rail address: after an update of the cluster and a restart, all machines reach it there.

use anyhow::{Context, Result};
use twinrail_lab::cluster::ELECTS_WITHIN;
use twinrail_lab::config::API_PORT;
use twinrail_lab::scenario::{RETURNS_WITHIN, wait_until};
use twinrail_lab::{Lab, Layout};

use crate::harness::with_traffic;
use crate::steps::lose_store;

const MOVED: &str = "d3";
const NEW: &str = "10.71.1.77";

fn renumber(lab: &Lab) -> Result<()> {
    lab.namespace(MOVED)?.script(&format!(
        "old=$(ip -4 -o addr show dev railA | awk '{{print $4}}') && ip addr del $old dev railA && ip addr add {NEW}/${{old#*/}} dev railA"
    ))?;
    Ok(())
}

/// What any director's configuration says of it then.
fn write_new_address(configuration: &mut toml::Table) {
    if configuration["name"].as_str() == Some(MOVED) {
        configuration["rails"]["a"] = NEW.into();
    }
    let directors = configuration["directors"].as_array_mut().into_iter().flatten();
    for moved in directors.filter(|it| it["name"].as_str() == Some(MOVED)) {
        moved["rail_a"] = NEW.into();
        moved["api"] = format!("{NEW}:{API_PORT}").into();
    }
}

#[test]
fn a_director_gets_another_address() -> Result<()> {
    with_traffic(Layout::with_servers(1).short_timeouts(), &["s1"], |scenario| {
        let lab = &mut scenario.lab;
        let cli = lab.cli("d1")?;
        lab.stop(MOVED)?;
        renumber(lab)?;
        cli.run(&format!("director update {MOVED} --rail-a {NEW} --api {NEW}:{API_PORT}"))?;
        lab.start_with(MOVED, write_new_address)?;
        cli.wait_for_cluster(RETURNS_WITHIN, |cluster| cluster.is_alive(MOVED))?;
        wait_until(RETURNS_WITHIN, "a path to the new address", || {
            let paths = cli.json("cluster paths --peer directors/d3")?;
            Ok(paths.as_array().context("no list of paths")?.iter().all(|path| path["up"] == true))
        })?;
        // The servers find it there too.
        cli.run("director drain d1")?;
        cli.run("director drain d2")?;
        scenario.check_traffic()
    })
}

/// A backup knows the addresses of its time: whoever restores it is told which commands correct them.
#[test]
#[ignore = "a variant of a recovery procedure: `make test-long` runs it"]
fn a_backup_is_restored_on_a_machine_with_another_address() -> Result<()> {
    with_traffic(Layout::with_servers(1).short_timeouts(), &["s1"], |scenario| {
        let lab = &mut scenario.lab;
        let (backup, file) = (lab.run_dir().join("backup"), lab.run_dir().join(format!("{MOVED}.toml")));
        let (backup, config) = (backup.display(), file.display());
        lab.cli(MOVED)?.run(&format!("cluster backup {backup} --config {config}"))?;
        lab.layout.director_names().iter().try_for_each(|name| lose_store(lab, name))?;
        renumber(lab)?;
        let mut configuration: toml::Table = std::fs::read_to_string(&file)?.parse()?;
        write_new_address(&mut configuration);
        std::fs::write(&file, configuration.to_string())?;

        let cli = lab.cli(MOVED)?;
        let said = cli.run(&format!("cluster restore {backup} --yes --config {config}"))?;
        lab.start_with(MOVED, write_new_address)?;
        cli.wait_for_cluster(ELECTS_WITHIN, |cluster| cluster.leader() == MOVED)?;
        let command = said.lines().find_map(|it| it.trim().strip_prefix("twinrail "));
        cli.run(command.with_context(|| format!("no command corrects the address: {said}"))?)?;
        for name in ["d1", "d2"] {
            lab.start_with(name, write_new_address)?;
        }
        cli.wait_for_cluster(RETURNS_WITHIN, |cluster| ["d1", "d2"].into_iter().all(|it| cluster.is_alive(it)))?;
        scenario.wait_for_answers()
    })
}
