//! The trait of a simulator. With it the harness shortens findings and looks for deliberate bugs.

use std::fmt::Debug;
use std::sync::Mutex;

use anyhow::Result;
use serde::{Deserialize, Serialize};

use super::Nanos;
use super::shrink::shrink;
use super::{Fault, FaultKind, Named, parse_schedule};

/// A deliberate bug of a simulator.
pub trait Bug: Named {
    type Kind: FaultKind;

    /// The faults that show it. Empty: faults of every kind.
    fn kinds(self) -> Vec<Self::Kind>;
}

/// Which world is run.
#[derive(Clone, Debug)]
pub struct Options<B: Bug> {
    pub seed: u64,
    pub bug: Option<B>,
    /// Instead of the one that the seed draws.
    pub schedule: Option<Vec<Fault<B::Kind>>>,
    /// Only faults of these kinds are drawn. Empty: of every kind.
    pub kinds: Vec<B::Kind>,
    /// What happens is printed.
    pub lines: bool,
}

impl<B: Bug> Options<B> {
    pub fn seed(seed: u64) -> Self {
        Self { seed, bug: None, schedule: None, kinds: Vec::new(), lines: false }
    }

    pub fn with_bug(seed: u64, bug: B) -> Self {
        Self { bug: Some(bug), kinds: bug.kinds(), ..Self::seed(seed) }
    }
}

/// What came of a world. It is the same for the same options.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Outcome<F> {
    pub seed: u64,
    pub finding: Option<Finding>,
    pub schedule: String,
    /// A digest of everything that happened.
    pub trace: u64,
    pub simulated: Nanos,
    pub figures: F,
}

/// An invariant did not hold.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Finding {
    pub invariant: String,
    pub at: Nanos,
    pub detail: String,
}

pub trait Simulator: Sync {
    type Bug: Bug;
    /// What it counts and measures in a world.
    type Figures: Clone + Debug + PartialEq + Send;

    /// How many seeds it runs where nobody says.
    const SEEDS: u64;
    /// Worlds that are spent on shortening one finding.
    const SHRINK_RUNS: usize;
    /// Whether a schedule that was given is shortened too.
    const SHRINKS_GIVEN: bool;

    fn run(&self, options: &Options<Self::Bug>) -> Result<Outcome<Self::Figures>>;

    fn summary(all: &[Self::Figures]) -> String;

    /// The outcome with the shortest schedule that was found to violate the same invariant.
    fn shrink(&self, options: &Options<Self::Bug>, found: Outcome<Self::Figures>) -> Result<Outcome<Self::Figures>> {
        let Some(invariant) = found.finding.as_ref().map(|it| it.invariant.clone()) else { return Ok(found) };
        shrink(parse_schedule(&found.schedule)?, found, Self::SHRINK_RUNS, |schedule| {
            let outcome = self.run(&Options { schedule: Some(schedule), lines: false, ..options.clone() })?;
            Ok(outcome.finding.as_ref().is_some_and(|it| it.invariant == invariant).then_some(outcome))
        })
    }

    /// The first of these seeds that shows the bug.
    fn find_bug(&self, bug: Self::Bug, seeds: impl Iterator<Item = u64>) -> Result<Option<(u64, Finding)>> {
        for seed in seeds {
            if let Some(finding) = self.run(&Options::with_bug(seed, bug))?.finding {
                return Ok(Some((seed, finding)));
            }
        }
        Ok(None)
    }
}

/// Works on so many items at a time. An error ends its thread, and is returned when the others have ended.
pub fn in_parallel<T>(
    items: impl Iterator<Item = T> + Send,
    at_a_time: u64,
    work: impl Fn(T) -> Result<()> + Sync,
) -> Result<()> {
    let items = Mutex::new(items);
    let worker = || std::iter::from_fn(|| items.lock().ok()?.next()).try_for_each(&work);
    std::thread::scope(|scope| {
        let workers: Vec<_> = (0..at_a_time).map(|_| scope.spawn(worker)).collect();
        workers.into_iter().try_for_each(|it| it.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)))
    })
}

/// The median, the 99th percentile and the longest of these times.
pub fn spread(times: impl Iterator<Item = Nanos>) -> String {
    let mut times: Vec<Nanos> = times.collect();
    times.sort_unstable();
    let Some(last) = times.len().checked_sub(1) else { return "(never)".to_owned() };
    let at = |percent: usize| times[last * percent / 100] / 1_000_000;
    format!("{} / {} / {} ms (median, p99, max)", at(50), at(99), at(100))
}
