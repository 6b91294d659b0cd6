//! Faults that end, stop or restart the processes of directors.

use std::time::Duration;

use rand::rngs::SmallRng;
use rand::seq::SliceRandom;
use rand::{RngExt, SeedableRng};

use super::{Fault, Struck};
use crate::nemesis::world::{World, wait};

/// Between one director and the next.
const STRIDE: Duration = Duration::from_millis(300);
/// A few directors need a second or two to found a cluster, if they did.
const BETWEEN_MS: std::ops::Range<u64> = 0..2_500;
/// The longest that a configuration may have: followed, it would let an old home carry for so long.
const LEASE_MS: i64 = 60_000;

/// Its kernel closes the connections.
pub const KILL: Fault = Fault {
    name: "kill",
    means: "a director's process is killed with SIGKILL while its machine stays up",
    inflict: |world, step| {
        let director = world.target(step)?;
        world.lab.kill(&director)?;
        Ok(Struck::lost(&director))
    },
    heal: |world, _, struck| world.lab.start(&struck.subject),
};

/// Nothing closes its connections.
pub const POWER_CUT: Fault = Fault {
    name: "power-cut",
    means: "a director loses power (links down, then SIGKILL) and restarts from its disk",
    inflict: |world, step| {
        let director = world.target(step)?;
        world.lab.power_cut(&director)?;
        Ok(Struck::lost(&director))
    },
    heal: |world, _, struck| world.lab.power_on(&struck.subject),
};

pub const POWER_CUT_ALL: Fault = Fault {
    name: "power-cut-all",
    means: "all directors lose power at once and restart in random order",
    inflict: |world, _| {
        let away = world.directors();
        away.iter().try_for_each(|name| world.lab.power_cut(name).map(drop))?;
        Ok(Struck::all(away))
    },
    heal: |world, step, _| shuffled(world, step.draw).iter().try_for_each(|name| world.lab.power_on(name)),
};

pub const PAUSE: Fault = Fault {
    name: "pause",
    means: "a director is frozen with SIGSTOP, and resumes much later with outdated state",
    inflict: |world, step| {
        let director = world.target(step)?;
        world.lab.pause(&director)?;
        Ok(Struck::lost(&director))
    },
    heal: |world, _, struck| world.lab.resume(&struck.subject),
};

pub const RESTART: Fault = Fault {
    name: "restart",
    means: "a director is shut down with SIGTERM and restarted",
    inflict: |world, step| {
        let director = world.target(step)?;
        world.lab.stop(&director)?;
        Ok(Struck::lost(&director))
    },
    heal: |world, _, struck| world.lab.start(&struck.subject),
};

pub const SWIZZLE: Fault = Fault {
    name: "swizzle",
    means: "directors are killed one by one, then restarted in a different order",
    inflict: |world, step| {
        let away = shuffled(world, step.draw);
        for name in &away {
            world.lab.kill(name)?;
            wait(STRIDE);
        }
        Ok(Struck::all(away))
    },
    heal: |world, step, _| {
        for name in shuffled(world, !step.draw) {
            world.lab.start(&name)?;
            wait(STRIDE);
        }
        Ok(())
    },
};

pub const STOP_ALL: Fault = Fault {
    name: "stop-all",
    means: "all directors get SIGTERM in turn, then restart in random order up to 2.5 s apart",
    inflict: |world, _| {
        let away = world.directors();
        away.iter().try_for_each(|name| world.lab.stop(name))?;
        Ok(Struck::all(away))
    },
    heal: |world, step, _| {
        let mut random = SmallRng::seed_from_u64(step.draw);
        let mut names = world.directors();
        names.shuffle(&mut random);
        for (number, name) in names.iter().enumerate() {
            if number > 0 {
                wait(Duration::from_millis(random.random_range(BETWEEN_MS)));
            }
            world.lab.start(name)?;
        }
        Ok(())
    },
};

pub const OTHER_TIMING: Fault = Fault {
    name: "other-timing",
    means: "a director restarts with a much longer lease in its configuration, which must be ignored",
    inflict: |world, step| {
        let director = world.target(step)?;
        world.lab.stop(&director)?;
        world.lab.start_with(&director, |file| {
            let timing = file.entry("timing").or_insert_with(|| toml::Table::new().into());
            if let Some(timing) = timing.as_table_mut() {
                timing.insert("lease_ms".to_owned(), LEASE_MS.into());
            }
        })?;
        Ok(Struck::unreliable(&director))
    },
    heal: |world, _, struck| {
        world.lab.stop(&struck.subject)?;
        world.lab.start(&struck.subject)
    },
};

pub const OLD_VERSION: Fault = Fault {
    name: "old-version",
    means: "a director restarts with an older binary, and later with the current one",
    inflict: |world, step| {
        let director = world.target(step)?;
        world.lab.launch(&director)?.program = world.old_program.clone();
        world.lab.stop(&director)?;
        world.lab.start(&director)?;
        wait(step.hold);
        Ok(Struck::unreliable(&director))
    },
    heal: |world, _, struck| {
        world.lab.launch(&struck.subject)?.program = None;
        if world.lab.is_running(&struck.subject)? {
            world.lab.stop(&struck.subject)?;
        }
        world.lab.start(&struck.subject)
    },
};

fn shuffled(world: &World, seed: u64) -> Vec<String> {
    let mut names = world.directors();
    names.shuffle(&mut SmallRng::seed_from_u64(seed));
    names
}
