//! A change that the command line reports as done is in force: servers have their devices, drained directors are empty.
//! Otherwise the command names what is missing, and its exit code differs from that of a refusal.

use std::time::Duration;

use anyhow::{Result, bail, ensure};
use twinrail_lab::{Cli, Layout};

use crate::harness::with_cards;
use crate::steps::device_is_up;

const NOT_IN_FORCE: &str = "exit status: 3";
const PATIENCE: Duration = Duration::from_secs(10);

#[test]
fn a_profile_is_deployed_when_its_server_has_the_devices() -> Result<()> {
    with_cards(Layout::one_director(3).short_timeouts(), &["s1"], |lab, _| {
        let cli = lab.any_cli()?;
        lab.namespace("s2")?.script("ip link add taken type bridge")?;
        cli.run("profile create odd --vnic taken,lan=prod,mac-pool=macs --vnic eth5,lan=prod,mac-pool=macs")?;
        let said = not_in_force(&cli, "profile deploy odd --server s2 --timeout 4s")?;
        ensure!(said.contains("server s2's agent cannot create odd/taken: "), "{said}");
        ensure!(!said.contains("eth5"), "eth5 is there: {said}");
        let devices = cli.json("vnic list --profile odd")?;
        let state = |vnic: usize| devices[vnic]["device"]["state"].as_str().unwrap_or_default().to_owned();
        ensure!((state(0), state(1)) == ("DEVICE_STATE_UP".into(), "DEVICE_STATE_FAILED".into()), "{devices}");
        lab.namespace("s2")?.script("ip link delete taken")?;
        cli.wait_until("vnic show odd/taken", PATIENCE, device_is_up)?;
        cli.run("vnic delete odd/taken")?;
        cli.run("profile undeploy odd")?;

        lab.kill("s3")?;
        let said = not_in_force(&cli, "profile deploy odd --server s3 --timeout 4s")?;
        ensure!(said.contains("the agent of server s3 is not attached"), "{said}");
        lab.start("s3")?;
        cli.wait_until("vnic show odd/eth5", PATIENCE, device_is_up)?;
        cli.run("profile move odd --server s2")?;
        lab.mac_of("s2", "eth5").map(drop)
    })
}

#[test]
fn an_adapter_whose_lan_has_no_port_is_named_by_every_command() -> Result<()> {
    const REASONS: [&str; 2] = ["cannot use its port nowhere0 (missing)", "`twinrail lan update ghost --uplink "];
    with_cards(Layout::one_director(1), &[], |lab, _| {
        let cli = lab.any_cli()?;
        let names = |said: &str, adapter: &str| -> Result<()> {
            ensure!(said.contains(adapter) && REASONS.iter().all(|reason| said.contains(reason)), "{adapter}: {said}");
            Ok(())
        };
        cli.run("lan create ghost --port nowhere0")?;
        cli.run("profile create odd --vnic eth5,lan=ghost,mac-pool=macs")?;
        names(&not_in_force(&cli, "profile deploy odd --server s1 --timeout 4s")?, "odd/eth5 is waiting: ")?;
        names(&cli.run("profile show odd")?, "eth5")?;
        let device = &cli.json("vnic show odd/eth5")?["device"];
        ensure!(device["state"] == "DEVICE_STATE_PENDING", "{device}");
        names(&device["problem"].to_string(), "")?;

        // Other commands say it, and wait where they are asked to.
        let create = ["vnic", "create", "odd/eth6", "--lan", "ghost", "--mac-pool", "macs"];
        let output = lab.namespace("d1")?.command(cli.program(), &create).output()?;
        ensure!(output.status.success(), "{output:?}");
        names(&String::from_utf8_lossy(&output.stderr), "odd/eth6")?;
        names(&not_in_force(&cli, "vnic update odd/eth6 --mtu 1400 --wait --timeout 4s")?, "odd/eth6")?;
        cli.run("lan update ghost --port lan0")?;
        let there = cli.run("vnic update odd/eth6 --mtu 1500 --wait")?;
        ensure!(there.lines().any(|line| line.starts_with("odd/eth6") && line.contains(" up ")), "{there}");
        lab.mac_of("s1", "eth6")?;

        // One that was carried and has lost every port is not up any more. When directors have seen that, a change of the LAN says so.
        cli.run("lan update ghost --port nowhere0")?;
        cli.wait_until("vnic show odd/eth5", PATIENCE, |it| names(&it["device"]["problem"].to_string(), "").is_ok())?;
        let update = ["lan", "update", "ghost", "--port", "nowhere0"];
        let output = lab.namespace("d1")?.command(cli.program(), &update).output()?;
        names(&String::from_utf8_lossy(&output.stderr), "odd/eth5")?;
        names(&cli.run("profile show odd")?, "eth6")
    })
}

#[test]
fn a_director_is_drained_when_it_is_empty() -> Result<()> {
    with_cards(Layout::with_servers(3), &["s1", "s2", "s3"], |lab, _| {
        let cli = lab.any_cli()?;
        let leader = cli.leader()?;
        let carried = carried_by(&cli, &leader)?;
        ensure!(carried > 0, "the leader carries nothing");
        let plan = cli.run(&format!("director drain {leader} --dry-run"))?;
        let moves = plan.lines().filter(|line| line.contains("/vnics/") && line.contains(" home ")).count();
        ensure!(moves == carried, "{carried} adapters on {leader}, and a plan of {moves} moves:\n{plan}");
        ensure!(plan.lines().any(|line| line.starts_with("cluster ") && line.contains("leader")), "{plan}");
        ensure!(carried_by(&cli, &leader)? == carried, "a dry run drained");

        cli.run(&format!("director drain {leader}"))?;
        ensure!(carried_by(&cli, &leader)? == 0, "{leader} is not empty");
        ensure!(cli.leader()? != leader, "{leader} leads");

        let others = lab.layout.other_directors(&leader);
        let [first, last] = &others[..] else { bail!("{others:?}") };
        cli.run(&format!("director drain {first}"))?;
        let said = not_in_force(&cli, &format!("director drain {last} --timeout 4s"))?;
        for vnic in cli.vnics()? {
            let name = format!("{}/{}", vnic.profile(), vnic.device());
            ensure!(said.contains(&name), "{name} is not named: {said}");
        }
        ensure!(said.contains("no other director can serve"), "{said}");
        ensure!(said.contains("still the leader"), "{said}");
        Ok(())
    })
}

/// How many vNICs have this home.
fn carried_by(cli: &Cli, director: &str) -> Result<usize> {
    Ok(cli.vnics()?.iter().filter(|vnic| vnic.home() == director).count())
}

/// Runs a change that is committed and does not come into force; gives what was said.
fn not_in_force(cli: &Cli, line: &str) -> Result<String> {
    cli.must_fail(line, NOT_IN_FORCE)
}
