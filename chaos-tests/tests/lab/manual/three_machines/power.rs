//! The three machines under load: a rolling reboot that goes wrong in three ways, a typed `reboot`, a UPS, and `cluster stop`.

use std::fs;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use serde_json::Value;
use twinrail_lab::Lab;
use twinrail_lab::scenario::wait_until;

use super::super::container::{Container, Containers, run_blocks};
use super::clients::{Client, watch_instances};
use super::{MACHINES, RECOVERS_WITHIN, json, wait_for_cover, with_guide};

/// A debug build on a busy machine misses the default timeouts.
const TIMING: &str = "twinrail cluster update --hello-interval 100ms --director-lost-after 600ms --lease 6s\n";
const ROLLS_WITHIN: Duration = Duration::from_secs(400);
/// A takeover after an orderly shutdown would take five minutes.
const HANDED_OVER_WITHIN: Duration = Duration::from_secs(30);
/// The machines' numbers in the order of their shutdowns, and the seconds between two. They boot in the same order. In
/// the last case, one machine outlasts the quorum.
const UPS_ORDERS: [([usize; 3], u64); 3] = [([1, 2, 3], 0), ([2, 3, 1], 1), ([3, 1, 2], 50)];
const START_ORDERS: [[usize; 3]; 3] = [[1, 3, 2], [2, 1, 3], [3, 2, 1]];

#[test]
#[ignore = "it boots three containers many times: `make test-long` runs it"]
fn the_machines_are_patched_shut_down_and_started_without_a_loss() -> Result<()> {
    with_guide(|lab, machines, page| {
        run_blocks(lab, machines, &page.replace("twinrail lan create", &format!("{TIMING}twinrail lan create")))?;
        machines.values().try_for_each(|machine| machine.run(include_str!("power.sh")).map(drop))?;
        machines["m3"].run(
            "twinrail profile create closer --vhba hba0,san=array,wwn-pool=wwns,luns=3 --service closer --after db1 \
             --mount data,vhba=hba0,lun=3,format=ext4 --on-server-loss spare
             twinrail profile deploy closer --server s3 --timeout 60s",
        )?;
        let mut clients = [Client::start(lab, &machines["m1"], 1)?, Client::start(lab, &machines["m2"], 2)?];
        watch_instances(|| {
            roll(lab, machines).context("the rolling reboot")?;
            clients.iter_mut().try_for_each(|client| client.restart_pgbench(lab))?;
            reboot_by_hand(lab, machines, &clients[0]).context("the typed reboot")?;
            for (order, gap) in UPS_ORDERS {
                clients.iter_mut().try_for_each(|client| client.restart_pgbench(lab))?;
                shut_down(lab, machines, order, Duration::from_secs(gap)).with_context(|| format!("UPS {order:?}"))?;
            }
            for order in START_ORDERS {
                clients.iter_mut().try_for_each(|client| client.restart_pgbench(lab))?;
                stop_and_start(lab, machines, order).with_context(|| format!("start {order:?}"))?;
            }
            Ok(())
        })?;
        clients.iter().try_for_each(|client| client.wait_for_commits(RECOVERS_WITHIN))?;
        clients.into_iter().try_for_each(|client| client.finish(lab))
    })
}

/// The second hook fails, then the leader is lost, and the third machine does not come back in time.
fn roll(lab: &Lab, machines: &mut Containers) -> Result<()> {
    wait_for_cover(&machines["m1"])?;
    let plan = json(&machines["m1"], "cluster reboot --dry-run")?;
    let visits = plan["machines"].as_array().context("no plan")?;
    let planned: usize = visits.iter().filter_map(|visit| visit["moves"].as_array()).map(Vec::len).sum();
    ensure!(planned == 4, "only one of three profiles should move twice: {plan}");
    let order: Vec<String> =
        visits.iter().filter_map(|it| Some(it["server"].as_str()?.replace("servers/s", "m"))).collect();
    let began = Instant::now();
    let failed = follow_reboot(lab, machines, "", |_, _| Ok(true))?;
    ensure!(failed.contains("has failed with status 1") && failed.contains("after 1 of 3"), "{failed}");
    let mut is_leader_lost = false;
    let failed = follow_reboot(lab, machines, "--continue --timeout 60s", |machines, task| {
        if !is_leader_lost
            && task["progress"].as_str().is_some_and(|it| it.starts_with("evacuating") && it.contains("3 of 3"))
        {
            kill_leader(machines, &order[0])?;
            is_leader_lost = true;
        }
        Ok(!is_leader_lost)
    })?;
    ensure!(is_leader_lost && failed.contains("has not come back") && failed.contains("after 2 of 3"), "{failed}");
    machine(machines, &order[2])?.power_on(lab)?;
    wait_until(RECOVERS_WITHIN, "the last server", || Ok(machines[&order[2]].run("twinrail server wait").is_ok()))?;
    let failed = follow_reboot(lab, machines, "--continue", |_, _| Ok(true))?;
    ensure!(failed.is_empty(), "{failed}");
    println!("the reboot took {:.0?}", began.elapsed());
    let hooks = fs::read_to_string(lab.run_dir().join("share/hooks"))?;
    ensure!(hooks.lines().eq([0, 1, 1, 2].map(|index| &order[index])), "the hooks ran as {hooks:?}");
    let tasks = json(&machines["m1"], "task list")?;
    let moves = tasks.to_string().matches("TASK_KIND_MOVE").count();
    ensure!(moves == planned, "{moves} moves were made");
    Ok(())
}

/// Starts a reboot, and returns the cause of its failure. `may_boot` decides whether machines that are off come back.
fn follow_reboot(
    lab: &Lab,
    machines: &mut Containers,
    options: &str,
    mut may_boot: impl FnMut(&Containers, &Value) -> Result<bool>,
) -> Result<String> {
    let name = begin(&machines["m1"], &format!("cluster reboot {options}"))?;
    let mut task = Value::Null;
    wait_until(ROLLS_WITHIN, "the reboot to end", || {
        let mut answers = machines.values().filter_map(|it| json(it, &format!("task show {name} --timeout 2s")).ok());
        task = answers.next().unwrap_or_default();
        if may_boot(machines, &task)? {
            machines.values_mut().try_for_each(|it| if it.is_on()? { Ok(()) } else { it.power_on(lab) })?;
        }
        Ok(!task["endTime"].is_null())
    })?;
    Ok(task["problem"]["text"].as_str().unwrap_or_default().to_owned())
}

/// Returns the task of a command, which keeps running.
fn begin(machine: &Container, command: &str) -> Result<String> {
    let wait = "until grep -E '^(following task|error)' said; do sleep 0.1; done";
    let said = machine.run(&format!(": > said; twinrail {command} &> said < /dev/null &\n{wait}"))?;
    let name = said.split_once("following task ").and_then(|(_, rest)| rest.split_once(';'));
    Ok(name.with_context(|| said.clone())?.0.to_owned())
}

fn kill_leader(machines: &Containers, asked: &str) -> Result<()> {
    let cluster = json(&machines[asked], "cluster show")?;
    let name = cluster["leader"].as_str().context("no leader")?.replace("directors/d", "m");
    machines[&name].run("systemctl kill --signal KILL twinrail-director").map(drop)
}

fn reboot_by_hand(lab: &Lab, machines: &mut Containers, db1: &Client) -> Result<()> {
    wait_for_cover(&machines["m1"])?;
    let (name, began) = (machine_of(machines, "db1")?, Instant::now());
    machine(machines, &name)?.power_off()?;
    db1.wait_for_commits(HANDED_OVER_WITHIN)?;
    println!("db1 commits {:.1?} after the shutdown of its machine began", began.elapsed());
    machine(machines, &name)?.power_on(lab)
}

fn shut_down(lab: &Lab, machines: &mut Containers, order: [usize; 3], gap: Duration) -> Result<()> {
    wait_for_profiles(machines)?;
    let (moves, began) = (moves_of(machines)?, Instant::now());
    for name in order.map(|number| MACHINES[number - 1]) {
        machines[name].begin_power_off();
        std::thread::sleep(gap);
    }
    machines.values_mut().try_for_each(Container::wait_until_off)?;
    println!("all machines are off after {:.1?}", began.elapsed());
    order.iter().try_for_each(|number| machine(machines, MACHINES[number - 1])?.power_on(lab))?;
    wait_for_profiles(machines)?;
    let chased = moves_of(machines)?.into_iter().zip(moves).any(|(after, before)| after > before + 1);
    ensure!(!chased, "a profile has moved more than once");
    check_last_file(machines)
}

fn stop_and_start(lab: &Lab, machines: &mut Containers, order: [usize; 3]) -> Result<()> {
    let began = Instant::now();
    let task = begin(&machines["m1"], "cluster stop")?;
    if order == START_ORDERS[0] {
        kill_leader(machines, "m1")?;
    }
    wait_until(RECOVERS_WITHIN, "the stop", || Ok(machines["m1"].run(&format!("twinrail task wait {task}")).is_ok()))?;
    println!("the cluster has stopped after {:.1?}", began.elapsed());
    machines.values_mut().try_for_each(|machine| machine.cut_power(lab))?;
    order.iter().try_for_each(|number| machine(machines, MACHINES[number - 1])?.power_on(lab))?;
    wait_until(RECOVERS_WITHIN, "the stop to be listed", || {
        Ok(machines["m2"].run("twinrail problem list || true")?.contains("CLUSTER_STOPPED"))
    })?;
    machines.values().try_for_each(|machine| machine.run("! grep /mnt/twinrail/ /proc/1/mounts").map(drop))?;
    machines["m2"].run("twinrail cluster start --timeout 120s")?;
    check_last_file(machines)
}

fn check_last_file(machines: &Containers) -> Result<()> {
    let check = "sha256sum < /mnt/twinrail/closer/data/last | diff - last.sum";
    machines[&machine_of(machines, "closer")?]
        .run(check)
        .map(drop)
        .context("the file that the service closed is damaged")
}

fn wait_for_profiles(machines: &Containers) -> Result<()> {
    wait_for_cover(&machines["m1"])?;
    wait_until(RECOVERS_WITHIN, "all profiles to run", || {
        Ok(json(&machines["m1"], "profile list")?.to_string().matches("PROFILE_STATE_READY").count() == 3)
    })
}

/// The number of each profile's moves so far.
fn moves_of(machines: &Containers) -> Result<[usize; 3]> {
    let tasks = json(&machines["m1"], "task list")?.to_string();
    Ok(["db1", "db2", "closer"].map(|profile| tasks.matches(&format!("move profile {profile} ")).count()))
}

fn machine_of(machines: &Containers, profile: &str) -> Result<String> {
    let shown = json(&machines["m1"], &format!("profile show {profile}"))?;
    Ok(shown["binding"]["server"].as_str().context("not deployed")?.replace("servers/s", "m"))
}

fn machine<'a>(machines: &'a mut Containers, name: &str) -> Result<&'a mut Container> {
    machines.get_mut(name).context("no such machine")
}
