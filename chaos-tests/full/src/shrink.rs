//! The shrinker: it shortens a schedule of faults as long as the same invariant is still violated.

use anyhow::Result;
use twinrail_chaos_tests::seeds;

use super::faults;
use super::process::Worlds;
use super::run::{Options, Outcome};

/// Worlds that are spent on one finding. Each takes seconds.
const MAX_RUNS: usize = 40;

/// The outcome with the shortest schedule that was found to give the same finding.
pub fn shrink(worlds: &Worlds, options: &Options, found: Outcome) -> Result<Outcome> {
    let Some(invariant) = found.finding.as_ref().map(|it| it.invariant.clone()) else { return Ok(found) };
    let schedule = faults::parse(&found.schedule).map_err(anyhow::Error::msg)?;
    seeds::shrink(schedule, found, MAX_RUNS, |schedule| {
        let outcome = worlds.run(&Options { schedule: Some(schedule), ..options.clone() })?;
        Ok(outcome.finding.as_ref().is_some_and(|it| it.invariant == invariant).then_some(outcome))
    })
}
