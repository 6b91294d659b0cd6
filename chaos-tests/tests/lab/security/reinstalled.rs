//! Directors of a secure cluster are reinstalled with their old configuration, and lose the CA with their stores.

use std::fs;

use anyhow::{Result, ensure};
use twinrail_lab::cluster::ELECTS_WITHIN;
use twinrail_lab::{Lab, Layout};

use super::joining::{join_director, join_directors, start};
use super::{configuration, token_file};
use crate::harness::in_lab;
use crate::steps::{add_director, all_vote, lose_store, says};

fn bootstrap(lab: &mut Lab) -> Result<()> {
    start(lab, "d1")?;
    join_directors(lab).map(drop)
}

fn ca_key(lab: &Lab, director: &str) -> Option<Vec<u8>> {
    fs::read(lab.run_dir().join(director).join("security/ca.key")).ok()
}

/// Follows "Most directors have lost their stores" in the manual.
#[test]
fn a_reinstalled_first_director_asks_for_a_token_and_joins_the_recovered_cluster() -> Result<()> {
    in_lab(Layout::with_servers(0), |lab| {
        bootstrap(lab)?;
        lab.wait_for_directors()?;
        ["d1", "d2"].into_iter().try_for_each(|name| lose_store(lab, name))?;
        ["d1", "d2"].into_iter().try_for_each(|name| start(lab, name))?;
        says(lab, "d1", "director d3 already has a CA. Run `twinrail token create --director d1` there")?;
        ensure!(ca_key(lab, "d1").is_none(), "d1 has created a CA");

        lab.stop("d3")?;
        let (cli, recover) = (lab.cli("d3")?, format!("cluster recover --config {}", configuration(lab, "d3")));
        let plan = cli.run(&format!("{recover} --dry-run"))?;
        ensure!(plan.contains("stays on the server that reports it"), "{plan}");
        let done = cli.json(&format!("{recover} --yes"))?;
        ensure!(done["director"] == "d3" && done["revision"].is_string(), "{done}");
        ensure!(done["formerStore"].as_str().is_some_and(|it| it.ends_with("d3/before-recovery-1")), "{done}");
        start(lab, "d3")?;
        cli.wait_for_cluster(ELECTS_WITHIN, |cluster| cluster.leader() == "d3")?;
        ["d1", "d2"].into_iter().try_for_each(|name| join_director(lab, name, "d3").map(drop))?;
        all_vote(&cli)
    })
}

/// `director init` and `director join` list only the directors that exist at the time.
#[test]
fn directors_rejoin_a_cluster_that_was_recovered_on_a_director_that_they_do_not_list() -> Result<()> {
    in_lab(Layout::with_servers(0), |lab| {
        bootstrap(lab)?;
        lab.wait_for_directors()?;
        ["d1", "d2"].into_iter().try_for_each(|name| lose_store(lab, name))?;
        for (name, listed) in [("d1", 1), ("d2", 2)] {
            lab.start_with(name, |file| {
                file["security"] = toml::Table::new().into();
                file.insert("join".to_owned(), true.into());
                file["directors"].as_array_mut().expect("a list").truncate(listed);
            })?;
            says(lab, name, "does not have the cluster's CA")?;
        }
        lab.stop("d3")?;
        let cli = lab.cli("d3")?;
        cli.run(&format!("cluster recover --config {} --yes", configuration(lab, "d3")))?;
        start(lab, "d3")?;
        cli.wait_for_cluster(ELECTS_WITHIN, |cluster| cluster.leader() == "d3")?;
        ["d1", "d2"].into_iter().try_for_each(|name| join_director(lab, name, "d3").map(drop))?;
        all_vote(&cli)
    })
}

/// Ends with "One director has lost its store" in the manual.
#[test]
fn members_refuse_the_ca_of_an_isolated_director_and_it_takes_theirs() -> Result<()> {
    in_lab(Layout::with_servers(0), |lab| {
        bootstrap(lab)?;
        let (cli, key) = (lab.cli("d2")?, ca_key(lab, "d2"));
        lose_store(lab, "d1")?;
        lab.cut_off("d1")?;
        start(lab, "d1")?;
        lab.cli("d1")?.wait_until("cluster show", ELECTS_WITHIN, |_| true)?;
        lab.reconnect("d1")?;

        lab.stop("d3")?;
        for name in ["d2", "d3"] {
            let token = token_file(lab, &lab.cli("d1")?, &format!("--director {name}"))?;
            let join = format!("director join --token-file {token} --config {}", configuration(lab, name));
            lab.cli(name)?.must_fail(&join, "is a member of cluster lab")?;
            ensure!(ca_key(lab, name) == key, "the CA of {name} was replaced");
        }
        fs::remove_dir_all(lab.run_dir().join("d3/security"))?;
        let create = format!("director create-ca --config {}", configuration(lab, "d3"));
        lab.cli("d3")?.must_fail(&create, "already has a CA")?;
        start(lab, "d3")?;
        join_director(lab, "d3", "d2")?;

        says(lab, "d1", "has another CA. If that director is a member of the cluster")?;
        join_director(lab, "d1", "d2")?;
        ensure!(ca_key(lab, "d1") == key, "d1 has kept its own CA");

        lab.stop("d1")?;
        cli.wait_for_cluster(ELECTS_WITHIN, |it| it.is_alive("d3") && ["d2", "d3"].contains(&it.leader()))?;
        cli.run("director remove d1")?;
        fs::rename(lab.run_dir().join("d1"), lab.run_dir().join("d1-before"))?;
        add_director(lab, &cli, "d1", 4)?;
        lab.launch("d1")?.joins_as = Some(4);
        start(lab, "d1")?;
        join_director(lab, "d1", "d2")?;
        all_vote(&cli)
    })
}
