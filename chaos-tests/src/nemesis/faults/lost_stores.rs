//! All directors are off, and most or all stores are lost. The cluster recovers from the one remaining store or from a
//! backup.

use std::path::PathBuf;

use anyhow::Result;

use super::membership::empty;
use super::{Fault, Interruption, Struck};
use crate::lab::cluster::ELECTS_WITHIN;
use crate::nemesis::schedule::Step;
use crate::nemesis::world::World;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Left {
    OneStore,
    Backup,
}

pub struct LostStores(Left);

pub const RECOVER: LostStores = LostStores(Left::OneStore);
pub const RESTORE: LostStores = LostStores(Left::Backup);

impl Fault for LostStores {
    fn name(&self) -> &'static str {
        match self.0 {
            Left::OneStore => "recover",
            Left::Backup => "restore",
        }
    }

    fn means(&self) -> &'static str {
        match self.0 {
            Left::OneStore => {
                "all directors stop, all but one lose their stores, and `cluster recover` goes on from that one"
            }
            Left::Backup => {
                "`cluster backup`; all directors lose their stores, and `cluster restore` brings the backup back"
            }
        }
    }

    fn inflict(&self, world: &mut World, step: &Step) -> Result<Struck> {
        let first = world.target(step)?;
        // What somebody changes now would be lost, and rightly so.
        let changes = world.changes.clone();
        let _nobody_changes = changes.blocking_write();
        match self.0 {
            // It answers when it has all that was acknowledged.
            Left::OneStore => world.lab.cli(&first)?.run("pool list")?,
            Left::Backup => {
                let (file, config) = (backup(world), config(world, &first));
                world.lab.cli(&first)?.run(&format!(
                    "cluster backup {} --config {}",
                    file.display(),
                    config.display()
                ))?
            }
        };
        let away = world.directors();
        away.iter().try_for_each(|name| world.lab.kill(name))?;
        let lost = away.iter().filter(|name| self.0 == Left::Backup || **name != first);
        lost.map(|name| world.lab.run_dir().join(name)).try_for_each(|folder| empty(&folder))?;
        Ok(Struck { away, ..Struck::seen(first, Interruption::Outage) })
    }

    fn heal(&self, world: &mut World, _: &Step, struck: &Struck) -> Result<()> {
        let (first, file) = (&struck.whom, backup(world));
        let what = match self.0 {
            Left::OneStore => "recover".to_owned(),
            Left::Backup => format!("restore {}", file.display()),
        };
        let cli = world.lab.cli(first)?;
        cli.run(&format!("cluster {what} --yes --config {}", config(world, first).display()))?;
        if self.0 == Left::Backup {
            std::fs::remove_file(file)?;
        }
        world.lab.start(first)?;
        cli.wait_for_cluster(ELECTS_WITHIN, |cluster| cluster.leader() == first)?;
        world.others(first).iter().try_for_each(|name| world.lab.start(name))
    }
}

fn backup(world: &World) -> PathBuf {
    world.lab.run_dir().join("backup")
}

fn config(world: &World, director: &str) -> PathBuf {
    world.lab.run_dir().join(format!("{director}.toml"))
}
