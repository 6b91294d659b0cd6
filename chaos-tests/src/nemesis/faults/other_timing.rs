//! One director restarts with a different timing in its configuration.

use anyhow::Result;

use super::{Fault, Struck};
use crate::nemesis::schedule::Step;
use crate::nemesis::world::World;

pub struct OtherTiming;

/// The longest that a configuration may have: followed, it would let an old home carry for so long.
const LEASE_MS: i64 = 60_000;

impl Fault for OtherTiming {
    fn name(&self) -> &'static str {
        "other-timing"
    }

    fn means(&self) -> &'static str {
        "a director is restarted with a much longer lease in its configuration, which must not count"
    }

    fn inflict(&self, world: &mut World, step: &Step) -> Result<Struck> {
        let director = world.target(step)?;
        world.lab.stop(&director)?;
        world.lab.start_with(&director, |file| {
            let timing = file.entry("timing").or_insert_with(|| toml::Table::new().into());
            if let Some(timing) = timing.as_table_mut() {
                timing.insert("lease_ms".to_owned(), LEASE_MS.into());
            }
        })?;
        Ok(Struck::unreliable(&director))
    }

    fn heal(&self, world: &mut World, _: &Step, struck: &Struck) -> Result<()> {
        world.lab.stop(&struck.whom)?;
        world.lab.start(&struck.whom)
    }
}
