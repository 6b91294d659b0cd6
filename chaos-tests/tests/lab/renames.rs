//! Renaming deployed resources keeps traffic, identities and devices; the next deploy renames the devices.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use serde_json::Value;
use twinrail_lab::cluster::APPEARS_WITHIN;
use twinrail_lab::peer::{nbd, qemu_io};
use twinrail_lab::scenario::{RETURNS_WITHIN, Scenario, eventually};
use twinrail_lab::storage::VHBA;
use twinrail_lab::{Cli, Layout};

use crate::harness::{with_cards, with_disk, with_traffic};
use crate::steps::{device_is_up, says};

const PATIENCE: Duration = Duration::from_secs(10);

#[test]
fn a_renamed_profile_goes_on_and_its_devices_follow_with_the_next_deploy() -> Result<()> {
    with_cards(Layout::with_servers(1), &["s1"], |lab, _| {
        let cli = lab.any_cli()?;
        let server = lab.namespace("s1")?;
        let device =
            |name: &str| server.script(&format!("cat /sys/class/net/{name}/ifindex /sys/class/net/{name}/address"));
        let (before, there) = (cli.json("vnic show web-1/eth1")?, device("eth1")?);

        cli.run("profile rename web-1 web-2")?;
        cli.run("vnic rename web-2/eth1 eth5")?;
        let renamed = |it: &Value| device_is_up(it) && it["device"]["name"] == "eth1";
        let after = cli.wait_until("vnic show web-2/eth5", PATIENCE, renamed)?;
        for field in ["mac", "adapterId", "home"] {
            ensure!(after[field] == before[field], "{field} changed: {before} became {after}");
        }
        ensure!(device("eth1")? == there, "the device is another one");
        ensure!(cli.run("profile show web-1").is_err(), "the old name is still there");

        cli.run("profile undeploy web-2")?;
        cli.run("profile deploy web-2 --server s1")?;
        let after = cli.json("vnic show web-2/eth5")?;
        ensure!(after["device"]["name"].is_null() && after["mac"] == before["mac"], "{after}");
        let address = after["mac"].as_str().unwrap_or_default();
        ensure!(device("eth5")?.contains(address) && device("eth1").is_err(), "the device has not its new name");
        Ok(())
    })
}

#[test]
fn the_disk_of_a_renamed_vhba_stays_where_programs_have_it() -> Result<()> {
    with_disk(Layout::one_director(1), |storage| {
        let (lab, cli) = (&storage.lab, storage.cli()?);
        let server = lab.namespace("s1")?;
        let socket = lab.export(&cli, 1)?;
        qemu_io(server, &nbd(&socket), &["write -P 0x5a 0 1M", "flush"])?;
        cli.run("profile rename db-1 db-2")?;
        cli.run("vhba rename db-2/hba0 hba5")?;
        let same = lab.export_of(&cli, "db-2/hba5", 1)?;
        ensure!(same == socket, "{} became {}", socket.display(), same.display());
        qemu_io(server, &nbd(&socket), &["read -P 0x5a 0 1M"])?;

        cli.run("profile undeploy db-2")?;
        cli.run("profile deploy db-2 --server s1")?;
        let own = lab.export_of(&cli, "db-2/hba5", 1)?;
        ensure!(own != socket && !socket.exists(), "after the next deploy it is still {}", own.display());
        qemu_io(server, &nbd(&own), &["read -P 0x5a 0 1M"])
    })
}

#[test]
fn a_renamed_server_is_the_same_machine_whatever_its_configuration_calls_it() -> Result<()> {
    with_traffic(Layout::with_servers(2), &["s1"], |scenario| {
        let cli = scenario.cli()?;
        let (vnic, paths) = (cli.json("vnic show web-1/eth0")?, paths_to(&cli, "s1")?);
        cli.run("server rename s1 web")?;
        let after = cli.wait_until("vnic show web-1/eth0", PATIENCE, device_is_up)?;
        ensure!(after["mac"] == vnic["mac"] && after["home"] == vnic["home"], "{vnic} became {after}");
        let longer = paths_to(&cli, "web")?.iter().zip(&paths).all(|(now, before)| now >= before);
        ensure!(longer, "its paths were interrupted");
        ensure!(cli.run("server show web")?.contains("name = \"s1\""), "nobody says what its configuration has");
        scenario.wait_for_answers()?;

        // Its agent is started again with the old name, and another machine has that one too.
        let lab = &mut scenario.lab;
        lab.kill("s1")?;
        lab.start("s1")?;
        lab.kill("s2")?;
        cli.run("server delete s2")?;
        std::fs::remove_dir_all(lab.run_dir().join("s2/security"))?;
        lab.start_with("s2", |file| file["name"] = "s1".into())?;
        lab.wait_for_device("s1", "eth0")?;
        says(lab, "s2", "server 'web' still has the name 's1' in its configuration")?;
        let servers = cli.json("server list")?;
        ensure!(servers.as_array().is_some_and(|it| it.len() == 1), "{servers}");

        // When its configuration has followed, the name is free.
        lab.kill("s1")?;
        lab.start_with("s1", |file| file["name"] = "web".into())?;
        lab.wait_for_device("s1", "eth0")?;
        cli.wait_until("server show web", PATIENCE, |it| it["problems"].is_null())?;
        cli.wait_until("server show s1", APPEARS_WITHIN, |it| !it["rails"].is_null()).map(drop)
    })
}

#[test]
fn a_renamed_lan_keeps_its_ports() -> Result<()> {
    with_traffic(Layout::with_servers(1), &["s1"], |scenario| {
        let cli = scenario.cli()?;
        let home = scenario.first_home()?;
        // The socket for VLAN probes forwards nothing, and may be reopened. Its filter has the probes' signature.
        let signature = u32::from_be_bytes(*b"vlan");
        let list =
            format!("ss --packet --bpf --extended --oneline | grep -v {signature} | grep -o 'ino:[0-9]*' | sort");
        let sockets = |scenario: &Scenario| scenario.lab.namespace(&home)?.script(&list);
        let (vnic, before) = (cli.json("vnic show web-1/eth0")?, sockets(scenario)?);
        ensure!(!before.trim().is_empty(), "{home} has no port");
        cli.run("lan rename prod production")?;
        // The director has the new table when a change after it is in force.
        cli.run("profile create other --vnic eth5,lan=production,mac-pool=macs")?;
        cli.run("profile deploy other --server s1")?;
        let after = cli.json("vnic show web-1/eth0")?;
        ensure!(after["lan"] == "lans/production" && after["home"] == vnic["home"], "{vnic} became {after}");
        scenario.wait_for_answers()?;
        ensure!(sockets(scenario)? == before, "{home} has opened its port anew");
        Ok(())
    })
}

#[test]
fn a_disk_goes_on_under_other_names_of_its_server_and_its_san() -> Result<()> {
    with_disk(Layout::one_director(1), |storage| {
        let cli = storage.cli()?;
        let lab = &mut storage.lab;
        let socket = lab.export(&cli, 1)?;
        qemu_io(lab.namespace("s1")?, &nbd(&socket), &["write -P 0x5a 0 1M", "flush"])?;
        let logins = || Ok::<_, anyhow::Error>(cli.json(&format!("vhba show {VHBA}"))?["session"]["logins"].clone());
        let before = logins()?;
        cli.run("server rename s1 db")?;
        cli.run("san rename disks array")?;
        qemu_io(lab.namespace("s1")?, &nbd(&socket), &["read -P 0x5a 0 1M", "write -P 0x5b 0 1M", "flush"])?;

        // The agent is started again, with the new name.
        lab.kill("s1")?;
        lab.start_with("s1", |file| file["name"] = "db".into())?;
        let socket = lab.export(&cli, 1)?;
        qemu_io(lab.namespace("s1")?, &nbd(&socket), &["read -P 0x5b 0 1M"])?;
        ensure!(logins()? == before, "the home logged in again: {before} became {}", logins()?);
        Ok(())
    })
}

#[test]
fn a_director_carries_again_under_another_name() -> Result<()> {
    with_traffic(Layout::with_servers(1).short_timeouts(), &["s1"], |scenario| {
        let home = scenario.first_home()?;
        let cli = scenario.lab.cli(&scenario.lab.layout.another_director(&home)?)?;
        cli.must_fail(&format!("director rename {home} edge"), "drain it first")?;
        cli.run(&format!("director drain {home}"))?;
        cli.run(&format!("director rename {home} edge"))?;
        cli.run("director resume edge")?;
        cli.wait_for_cluster(RETURNS_WITHIN, |cluster| cluster.is_alive("edge"))?;
        // Its process starts anew first.
        cli.run_past_refusal("vnic move web-1/eth0 --to edge", "cannot be moved there", RETURNS_WITHIN)?;
        scenario.wait_for_answers()?;

        // Its process is started again, with the old name.
        let lab = &mut scenario.lab;
        lab.kill(&home)?;
        lab.start(&home)?;
        // The others may not have missed it.
        let own = lab.cli(&home)?;
        let shown = eventually(RETURNS_WITHIN, "it answers again", || Ok(own.run("director show edge").ok()))?;
        ensure!(shown.contains("set `name = \"edge\"`"), "nobody says what its configuration has: {shown}");
        scenario.wait_for_answers()
    })
}

/// For how long the paths between the asked director and a server have been as they are, in seconds.
fn paths_to(cli: &Cli, server: &str) -> Result<Vec<f64>> {
    let both = |it: &Value| it.as_array().is_some_and(|it| it.len() == 2);
    let paths = cli.wait_until(&format!("cluster paths --peer servers/{server}"), PATIENCE, both)?;
    let paths = paths.as_array().context("no list of paths")?;
    let seconds = |path: &Value| path["unchangedFor"].as_str()?.strip_suffix('s')?.parse().ok();
    paths.iter().map(|it| seconds(it).with_context(|| format!("no duration: {it}"))).collect()
}
