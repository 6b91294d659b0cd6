//! Faults in which directors lose their stores, or get older ones.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, Result};
use twinrail_lab::cluster::{ClusterView, ELECTS_WITHIN};
use twinrail_lab::scenario::RETURNS_WITHIN;
use twinrail_lab::shell;
use twinrail_lab::storage::{SAN, TARGET};
use twinrail_proto::domain::Rail;

use super::{Fault, Interruption, Struck};
use crate::nemesis::world::{World, wait};

/// What the clients write meanwhile is what it forgets.
const FORGETS: Duration = Duration::from_secs(1);

pub const MEMBERSHIP: Fault = Fault {
    name: "membership",
    means: "a director is drained, removed and wiped, then rejoins with a new ID",
    inflict: |world, step| {
        let director = world.target(step)?;
        world.obey(&format!("director drain {director}"))?;
        // From here on it is not asked: what it answers when it was removed is nobody's business.
        world.set_away(std::slice::from_ref(&director));
        world.obey(&format!("director remove {director}"))?;
        world.lab.kill(&director)?;
        empty(&world.lab.run_dir().join(&director))?;
        Ok(Struck { away: vec![director.clone()], ..Struck::seen(director, Interruption::Planned) })
    },
    heal: |world, _, struck| join_anew(world, &struck.subject),
};

pub const REINSTALL: Fault = Fault {
    name: "reinstall",
    means: "a director starts with an empty disk and its old ID, is refused, and rejoins with a new ID",
    inflict: |world, step| {
        let director = world.target(step)?;
        world.set_away(std::slice::from_ref(&director));
        world.lab.kill(&director)?;
        empty(&world.lab.run_dir().join(&director))?;
        world.lab.start(&director)?;
        Ok(Struck::lost(&director))
    },
    heal: |world, _, struck| {
        let director = &struck.subject;
        // The hold may be shorter than the time in which the others notice the restart.
        let is_refused = |cluster: &ClusterView| !cluster.leader.is_empty() && !cluster.is_alive(director);
        let noticed = world.cli()?.wait_for_cluster(ELECTS_WITHIN, is_refused);
        noticed.with_context(|| format!("{director} lost its store, but `cluster show` lists it as a voter"))?;
        world.lab.kill(director)?;
        if world.has_grace {
            world.obey(&format!("director confirm-off {director}"))?;
        }
        world.obey(&format!("director remove {director}"))?;
        empty(&world.lab.run_dir().join(director))?;
        join_anew(world, director)
    },
};

/// As when a virtual machine is reverted to a snapshot.
pub const SET_BACK: Fault = Fault {
    name: "set-back",
    means: "a director restarts from an older copy of its store",
    inflict: |world, step| {
        let director = world.target(step)?;
        let data = world.lab.run_dir().join(&director);
        let older = data.with_extension("older");
        world.set_away(std::slice::from_ref(&director));
        world.lab.kill(&director)?;
        copy(&data, &older)?;
        world.lab.start(&director)?;
        world.cli()?.wait_for_cluster(RETURNS_WITHIN, |cluster| cluster.is_alive(&director))?;
        wait(FORGETS);
        world.lab.kill(&director)?;
        Ok(Struck::lost(&director))
    },
    heal: |world, _, struck| {
        let data = world.lab.run_dir().join(&struck.subject);
        let older = data.with_extension("older");
        empty(&data)?;
        copy(&older, &data)?;
        std::fs::remove_dir_all(&older)?;
        world.lab.start(&struck.subject)
    },
};

pub const RECOVER: Fault = Fault {
    name: "recover",
    means: "all directors but one lose their stores, and `cluster recover` rebuilds the cluster from the survivor",
    inflict: |world, step| {
        let first = world.target(step)?;
        // It answers when it has all that was acknowledged.
        lose_stores(world, &first, "pool list", &world.others(&first))
    },
    heal: |world, _, struck| go_on_from(world, &struck.subject, "recover"),
};

pub const RESTORE: Fault = Fault {
    name: "restore",
    means: "all directors lose their stores, and `cluster restore` restores a backup",
    inflict: |world, step| {
        let first = world.target(step)?;
        let line = format!("cluster backup {} --config {}", backup(world).display(), config(world, &first).display());
        lose_stores(world, &first, &line, &world.directors())
    },
    heal: |world, _, struck| {
        go_on_from(world, &struck.subject, &format!("restore {}", backup(world).display()))?;
        Ok(std::fs::remove_file(backup(world))?)
    },
};

/// Runs a last command at `first`, kills all directors, and empties the stores of the `lost` ones.
fn lose_stores(world: &mut World, first: &str, last_command: &str, lost: &[String]) -> Result<Struck> {
    // What somebody changes now would be lost, and rightly so.
    let changes = world.changes.clone();
    let _nobody_changes = changes.blocking_write();
    world.lab.cli(first)?.run(last_command)?;
    let away = world.directors();
    away.iter().try_for_each(|name| world.lab.kill(name))?;
    lost.iter().try_for_each(|name| empty(&world.lab.run_dir().join(name)))?;
    Ok(Struck { away, ..Struck::seen(first, Interruption::Outage) })
}

/// Makes a cluster of `first` by this `cluster` command; then the others join.
fn go_on_from(world: &mut World, first: &str, command: &str) -> Result<()> {
    let cli = world.lab.cli(first)?;
    cli.run(&format!("cluster {command} --yes --confirm-off --config {}", config(world, first).display()))?;
    world.lab.start(first)?;
    cli.wait_for_cluster(ELECTS_WITHIN, |cluster| cluster.leader() == first)?;
    world.others(first).iter().try_for_each(|name| world.lab.start(name))
}

fn backup(world: &World) -> PathBuf {
    world.lab.run_dir().join("backup")
}

fn config(world: &World, director: &str) -> PathBuf {
    world.lab.run_dir().join(format!("{director}.toml"))
}

/// A director that was removed comes back with an empty disk and a new id.
fn join_anew(world: &mut World, director: &str) -> Result<()> {
    let id = world.fresh_id()?;
    let kind = world.lab.machine(director)?.kind;
    let address = |rail| world.lab.layout.rail_address(kind, rail).context("the director is not on both rails");
    let (a, b) = (address(Rail::A)?, address(Rail::B)?);
    let api = world.lab.api_address(director)?;
    world.obey(&format!("director add {director} --id {id} --rail-a {a} --rail-b {b} --api {api}"))?;
    world.lab.launch(director)?.joins_as = Some(id);
    world.lab.start(director)?;
    // Its uplinks went with it.
    world.obey(&format!("lan update prod --uplink {director}=lan0"))?;
    world.obey(&format!("san update {SAN} --uplink {director}={}", world.array.uri(TARGET)))
}

/// The folder stays: it may be a disk of its own.
fn empty(folder: &Path) -> Result<()> {
    let failed = || format!("could not empty {}", folder.display());
    for entry in std::fs::read_dir(folder).with_context(failed)? {
        let path = entry.with_context(failed)?.path();
        let gone = if path.is_dir() { std::fs::remove_dir_all(&path) } else { std::fs::remove_file(&path) };
        gone.with_context(failed)?;
    }
    Ok(())
}

/// What is in the one folder into the other one, which may be a disk of its own.
pub fn copy(from: &Path, to: &Path) -> Result<()> {
    std::fs::create_dir_all(to)?;
    shell::run(Command::new("cp").arg("-a").args([&from.join("."), to])).map(drop)
}
