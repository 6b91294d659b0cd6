//! An operator stops every director, as before electrical work, and starts them in any order with long pauses.

use std::time::Duration;

use anyhow::Result;
use rand::rngs::SmallRng;
use rand::seq::SliceRandom;
use rand::{Rng, SeedableRng};

use super::{Fault, Interruption, Struck};
use crate::nemesis::schedule::Step;
use crate::nemesis::world::{World, wait};

/// A few directors need a second or two to found a cluster, if they did.
const BETWEEN_MS: std::ops::Range<u64> = 0..2_500;

pub struct StopAll;

impl Fault for StopAll {
    fn name(&self) -> &'static str {
        "stop-all"
    }

    fn means(&self) -> &'static str {
        "SIGTERM to all directors, one after the other; they are started in any order, with up to 2.5 s between them"
    }

    fn inflict(&self, world: &mut World, _: &Step) -> Result<Struck> {
        let away = world.directors();
        away.iter().try_for_each(|name| world.lab.stop(name))?;
        Ok(Struck { away, ..Struck::seen("all directors", Interruption::Outage) })
    }

    fn heal(&self, world: &mut World, step: &Step, _: &Struck) -> Result<()> {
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
    }
}
