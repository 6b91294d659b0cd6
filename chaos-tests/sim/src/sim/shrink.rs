//! The shrinker: it shortens a schedule of faults as long as the same invariant is still violated.

use std::convert::Infallible;

use twinrail_chaos_tests::seeds;

use super::run::{Options, Outcome, run};

/// Runs that are spent on one finding.
const MAX_RUNS: usize = 120;

/// The outcome with the shortest schedule that was found to give the same finding.
pub fn shrink(options: &Options, found: Outcome) -> Outcome {
    let Some(invariant) = found.finding.as_ref().map(|it| it.invariant) else { return found };
    let attempt = |schedule| {
        let outcome = run(&Options { schedule: Some(schedule), ..options.clone() });
        let same = outcome.finding.as_ref().is_some_and(|it| it.invariant == invariant);
        Ok::<_, Infallible>(same.then_some(outcome))
    };
    let Ok(shortest) = seeds::shrink(found.schedule.clone(), found, MAX_RUNS, attempt);
    shortest
}
