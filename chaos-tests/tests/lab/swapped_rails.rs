//! A machine with swapped rails works only until one cable fails, so it gets a warning early and keeps running.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use serde_json::Value;
use twinrail_lab::cluster::APPEARS_WITHIN;
use twinrail_lab::{Lab, Layout};

use crate::harness::with_cards;

/// The ways are looked at every five seconds.
const TOLD_WITHIN: Duration = Duration::from_secs(20);
const WARNING: &str = "WARN network problem";

#[test]
fn a_server_with_swapped_rails_is_told() -> Result<()> {
    with_cards(Layout::one_director(1).short_timeouts(), &["s1"], |lab, _| {
        let cli = lab.any_cli()?;
        ensure!(problems(&cli.json("server show s1")?).is_empty() && warnings(lab, "s1")? == 0, "all is well");
        lab.kill("s1")?;
        cli.run("server update s1 --forget-machine")?;
        std::fs::remove_dir_all(lab.run_dir().join("s1"))?;
        lab.start_with("s1", |file| {
            let rails = file["rails"].as_table().cloned().unwrap_or_default();
            let swapped = [("a".to_owned(), rails["b"].clone()), ("b".to_owned(), rails["a"].clone())];
            file.insert("rails".to_owned(), toml::Table::from_iter(swapped).into());
        })?;
        let server = cli.wait_until("server show s1", TOLD_WITHIN, |it| problems(it).len() == 2)?;
        for (rail, problem) in ["rail A: ", "rail B: "].iter().zip(problems(&server)) {
            ensure!(problem.starts_with(rail) && problem.contains("`[rails]`"), "{problem}");
        }
        ensure!(cli.run("server show s1")?.contains("leave by rail"), "the table does not tell it");
        lab.wait_for_device("s1", "eth0").context("it is told, and not refused")?;
        std::thread::sleep(TOLD_WITHIN / 2);
        ensure!(warnings(lab, "s1")? == 2, "told once for each rail");
        Ok(())
    })
}

/// The same by a route: it comes and goes while the director runs.
#[test]
fn a_director_whose_packets_leave_by_the_other_rail_is_told() -> Result<()> {
    with_cards(Layout::with_servers(1), &[], |lab, _| {
        let cli = lab.cli("d1")?;
        let d1 = lab.namespace("d1")?;
        let told = |count: usize| cli.wait_until("director show d1", TOLD_WITHIN, |it| problems(it).len() == count);
        told(0)?;
        d1.script("ip route add 10.71.1.2/32 dev railB")?;
        ensure!(problems(&told(1)?)[0].contains("director d2 (10.71.1.2) leave by railB"));
        d1.script("ip route del 10.71.1.2/32 dev railB")?;
        told(0)?;
        ensure!(warnings(lab, "d1")? == 1, "told when it came");
        cli.wait_for_cluster(APPEARS_WITHIN, |cluster| cluster.is_alive("d2")).map(drop)
    })
}

fn problems(machine: &Value) -> Vec<String> {
    let problems = machine["problems"].as_array().into_iter().flatten();
    problems.filter_map(|it| it.as_str().map(str::to_owned)).collect()
}

fn warnings(lab: &Lab, machine: &str) -> Result<usize> {
    Ok(lab.log(machine)?.lines().filter(|line| line.contains(WARNING)).count())
}
