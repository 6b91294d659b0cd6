//! Proof that the simulator finds bugs: for every deliberate bug, the first seed that finds it.

use std::ops::RangeInclusive;
use std::time::{Duration, Instant};

use super::bugs::Bug;
use super::run::{Options, Outcome, run};

#[derive(Clone, Debug)]
pub struct Proof {
    pub bug: Bug,
    /// None: not within so many seeds.
    pub found: Option<Outcome>,
    pub seeds: u64,
    pub took: Duration,
}

/// Looks for the bug in these seeds.
pub fn prove(bug: Bug, seeds: RangeInclusive<u64>) -> Proof {
    let started = Instant::now();
    let last = *seeds.end();
    for seed in seeds {
        let outcome = run(&Options { seed, bug: Some(bug), kinds: bug.kinds(), ..Options::default() });
        if outcome.finding.is_some() {
            return Proof { bug, found: Some(outcome), seeds: seed, took: started.elapsed() };
        }
    }
    Proof { bug, found: None, seeds: last, took: started.elapsed() }
}
