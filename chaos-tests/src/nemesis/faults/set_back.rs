//! A director's store is replaced by an older copy, as when a virtual machine is reverted to a snapshot.

use std::path::Path;
use std::process::Command;
use std::time::Duration;

use anyhow::Result;

use super::membership::empty;
use super::{Fault, Struck};
use crate::lab::scenario::RETURNS_WITHIN;
use crate::lab::shell;
use crate::nemesis::schedule::Step;
use crate::nemesis::world::{World, wait};

/// What the clients write meanwhile is what it forgets.
const FORGETS: Duration = Duration::from_secs(1);

pub struct SetBack;

impl Fault for SetBack {
    fn name(&self) -> &'static str {
        "set-back"
    }

    fn means(&self) -> &'static str {
        "a director's machine is lost, and comes back with an older copy of its store"
    }

    fn inflict(&self, world: &mut World, step: &Step) -> Result<Struck> {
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
    }

    fn heal(&self, world: &mut World, _: &Step, struck: &Struck) -> Result<()> {
        let data = world.lab.run_dir().join(&struck.whom);
        let older = data.with_extension("older");
        empty(&data)?;
        copy(&older, &data)?;
        std::fs::remove_dir_all(&older)?;
        world.lab.start(&struck.whom)
    }
}

/// What is in the one folder into the other one, which may be a disk of its own.
pub fn copy(from: &Path, to: &Path) -> Result<()> {
    std::fs::create_dir_all(to)?;
    shell::run(Command::new("cp").arg("-a").args([&from.join("."), to])).map(drop)
}
