//! A server's machine is cloned with its agent's state, like a virtual machine, and the copy runs beside it.

use anyhow::{Context, Result};

use super::set_back::copy;
use super::{Fault, Interruption, Struck};
use crate::nemesis::schedule::Step;
use crate::nemesis::world::{SPARE_SERVER, World};

pub struct CopiedServer;

/// What the copy's agent remembers.
const FOLDER: &str = "copy";

impl Fault for CopiedServer {
    fn name(&self) -> &'static str {
        "copied-server"
    }

    fn means(&self) -> &'static str {
        "a copy of a server's machine runs on another one, under the same name: it must get nothing of the server"
    }

    fn inflict(&self, world: &mut World, step: &Step) -> Result<Struck> {
        let servers: Vec<String> = world.lab.layout.servers.iter().filter(|it| *it != SPARE_SERVER).cloned().collect();
        let index = usize::try_from(step.draw).unwrap_or_default() % servers.len().max(1);
        let server = servers.get(index).context("no server")?;
        let folder = world.lab.run_dir().join(FOLDER);
        copy(&world.lab.run_dir().join(server), &folder)?;
        world.lab.kill(SPARE_SERVER)?;
        world.lab.start_with(SPARE_SERVER, |file| {
            file.insert("name".to_owned(), server.clone().into());
            file.insert("state_dir".to_owned(), folder.display().to_string().into());
        })?;
        Ok(Struck::seen(format!("{server} on {SPARE_SERVER}"), Interruption::Planned))
    }

    fn heal(&self, world: &mut World, _: &Step, _: &Struck) -> Result<()> {
        world.lab.kill(SPARE_SERVER)?;
        std::fs::remove_dir_all(world.lab.run_dir().join(FOLDER))?;
        world.lab.start(SPARE_SERVER)
    }
}
