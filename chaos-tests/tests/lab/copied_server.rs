//! When a server's machine is copied with the agent's `state_dir`, the server always keeps its name and adapters, and
//! the copy reports what to do. A server whose addresses have changed is recognized.

use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use serde_json::Value;
use twinrail_lab::cluster::APPEARS_WITHIN;
use twinrail_lab::scenario::wait_until;
use twinrail_lab::{Lab, Layout, shell};

use crate::harness::with_cards;
use crate::steps::{says, says_in_one_line};

/// The machine on which the copy runs.
const COPY: &str = "s2";
const TOLD_WITHIN: Duration = Duration::from_secs(10);
/// For so long an address must be silent until another machine gets its server's name, and a little longer.
const SILENT: Duration = Duration::from_secs(14);
/// Longer than a hello of the former addresses may be under way.
const LOOKS_LIKE_TWO: Duration = Duration::from_secs(4);
const MOVED_WITHIN: Duration = Duration::from_secs(40);

#[test]
fn a_copy_gets_nothing_of_the_server_and_says_the_way_out() -> Result<()> {
    with_cards(Layout::with_servers(2).short_timeouts(), &["s1"], |lab, _| {
        let cli = lab.any_cli()?;
        let own = rails_of(&cli.json("server show s1")?);
        let there = rails_of(&cli.json("server show s2")?);
        lab.kill(COPY)?;
        cli.run("server delete s2")?;
        let folder = lab.run_dir().join("copy");
        shell::run(std::process::Command::new("cp").arg("-a").arg(lab.run_dir().join("s1")).arg(&folder))?;
        let file = configuration(lab, "s1", &folder)?;
        lab.start_as(COPY, "server", &file)?;
        let told = [&own[0], &own[1], &there[0], &there[1], "`twinrail server create NAME`", "empty `state_dir`"];
        says_in_one_line(lab, COPY, &told)?;
        wait_until(TOLD_WITHIN, "a director names the copy", || {
            Ok(cli.json("server show s1")?["problems"].to_string().contains(&there[0]))
        })?;
        ensure!(cli.run("server show s1")?.contains(&there[1]), "the table does not name the copy");

        // Neither a long absence, nor another leader, nor a copy that is started again gives it the name.
        lab.kill("s1")?;
        lab.kill(COPY)?;
        lab.start_as(COPY, "server", &file)?;
        cli.run("director transfer-leadership")?;
        std::thread::sleep(SILENT);
        ensure!(rails_of(&cli.json("server show s1")?) == own, "the copy has the name");
        lab.start("s1")?;
        lab.wait_for_device("s1", "eth0")?;
        ensure!(lab.mac_of(COPY, "eth0").is_err(), "the copy has a device of the server");

        // The way out.
        lab.kill(COPY)?;
        cli.run("server create s5")?;
        std::fs::remove_dir_all(&folder)?;
        let file = configuration(lab, "s5", &folder)?;
        lab.start_as(COPY, "server", &file)?;
        cli.wait_until("server show s5", APPEARS_WITHIN, |it| rails_of(it) == there).map(drop)
    })
}

#[test]
fn a_machine_that_was_replaced_does_not_take_the_name_again() -> Result<()> {
    with_cards(Layout::one_director(2).short_timeouts(), &["s1"], |lab, cards| {
        let cli = lab.any_cli()?;
        let there = rails_of(&cli.json("server show s2")?);
        lab.kill(COPY)?;
        cli.run("server delete s2")?;
        cli.run("server update s1 --forget-machine")?;
        says(lab, "s1", "key was revoked")?;
        lab.kill("s1")?;
        lab.start("s1")?;
        let file = configuration(lab, "s1", &lab.run_dir().join("new"))?;
        lab.start_as(COPY, "server", &file)?;
        lab.wait_for_device(COPY, "eth0")?;
        std::thread::sleep(SILENT);
        ensure!(rails_of(&cli.json("server show s1")?) == there, "the old machine has the name");
        // Its kernel has kept the card and its address.
        let ping = ["-c", "3", "-i", "0.2", "-W", "1", "-I", &cards[0].address.to_string(), "10.70.0.1"];
        ensure!(lab.namespace("s1")?.output("ping", &ping).is_err(), "the old machine reaches the LAN");
        lab.dhcp(COPY, "eth0").map(drop)
    })
}

#[test]
fn a_server_whose_addresses_were_changed_is_known_again() -> Result<()> {
    with_cards(Layout::one_director(1).short_timeouts(), &["s1"], |lab, _| {
        let cli = lab.any_cli()?;
        let moved = ["10.71.1.199", "10.72.1.199"].map(str::to_owned);
        let addresses = |lab: &Lab, verb: &str, [a, b]: &[String; 2]| {
            let script = format!("ip addr {verb} {a}/24 dev railA; ip addr {verb} {b}/24 dev railB");
            lab.namespace("s1")?.script(&script).map(drop)
        };
        let former = rails_of(&cli.json("server show s1")?);
        let mut present = former.clone();
        let mut restart_at = |lab: &mut Lab, rails: &[String; 2]| {
            lab.kill("s1")?;
            addresses(lab, "del", &std::mem::replace(&mut present, rails.clone()))?;
            addresses(lab, "add", rails)?;
            let rails = ["a", "b"].into_iter().zip(rails).map(|(rail, it)| (rail.to_owned(), it.clone().into()));
            lab.start_with("s1", |file| _ = file.insert("rails".into(), toml::Table::from_iter(rails).into()))
        };
        // The operator tries the new addresses, goes back, and tries again: that is still one machine.
        restart_at(lab, &moved)?;
        says(lab, "s1", "can attach once the old addresses have been silent")?;
        restart_at(lab, &former)?;
        lab.wait_for_device("s1", "eth0")?;
        std::thread::sleep(LOOKS_LIKE_TWO);
        restart_at(lab, &moved)?;
        cli.wait_until("server show s1", MOVED_WITHIN, |it| rails_of(it) == moved)?;
        lab.wait_for_device("s1", "eth0")?;
        lab.dhcp("s1", "eth0").map(drop)
    })
}

/// The configuration of [`COPY`], with another name and this `state_dir`.
fn configuration(lab: &Lab, name: &str, folder: &Path) -> Result<PathBuf> {
    let text = std::fs::read_to_string(lab.run_dir().join(format!("{COPY}.toml")))?;
    let mut table: toml::Table = text.parse().context("the configuration is not TOML")?;
    table.insert("name".to_owned(), name.into());
    table.insert("state_dir".to_owned(), folder.display().to_string().into());
    table.remove("vhba");
    let path = lab.run_dir().join("copy.toml");
    std::fs::write(&path, table.to_string())?;
    Ok(path)
}

fn rails_of(server: &Value) -> [String; 2] {
    ["a", "b"].map(|rail| server["rails"][rail].as_str().unwrap_or_default().to_owned())
}
