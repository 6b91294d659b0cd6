//! A director's machine is reinstalled and started without notice to the cluster. It must not count until it is removed
//! and added under another id.

use anyhow::{Result, ensure};

use super::membership::{empty, join_anew};
use super::{Fault, Struck};
use crate::lab::cluster::ELECTS_WITHIN;
use crate::nemesis::schedule::Step;
use crate::nemesis::world::World;

pub struct Reinstall;

impl Fault for Reinstall {
    fn name(&self) -> &'static str {
        "reinstall"
    }

    fn means(&self) -> &'static str {
        "a director starts with an empty disk under its old id, is refused, and joins anew under another one"
    }

    fn inflict(&self, world: &mut World, step: &Step) -> Result<Struck> {
        let director = world.target(step)?;
        world.set_away(std::slice::from_ref(&director));
        world.lab.kill(&director)?;
        empty(&world.lab.run_dir().join(&director))?;
        world.lab.start(&director)?;
        Ok(Struck::lost(&director))
    }

    fn heal(&self, world: &mut World, _: &Step, struck: &Struck) -> Result<()> {
        let director = &struck.whom;
        let cluster = world.cli()?.wait_for_cluster(ELECTS_WITHIN, |cluster| !cluster.leader.is_empty())?;
        ensure!(!cluster.is_alive(director), "{director} has lost its store, and `cluster show` calls it a voter");
        world.lab.kill(director)?;
        world.obey(&format!("director remove {director}"))?;
        empty(&world.lab.run_dir().join(director))?;
        join_anew(world, director)
    }
}
