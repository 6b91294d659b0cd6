//! Code that both simulators share: running many seeds at a time, shrinking schedules, and named enums for options.

mod names;
mod shrink;

use std::ops::RangeInclusive;
use std::sync::atomic::{AtomicU64, Ordering};

use anyhow::Result;

pub use shrink::shrink;

/// Runs the worlds of these seeds, so many at a time. The first error ends it.
pub fn run_all(seeds: &RangeInclusive<u64>, at_a_time: u64, run: impl Fn(u64) -> Result<()> + Sync) -> Result<()> {
    let next = AtomicU64::new(*seeds.start());
    let work = || {
        let mut seeds =
            std::iter::repeat_with(|| next.fetch_add(1, Ordering::Relaxed)).take_while(|it| it <= seeds.end());
        seeds.try_for_each(&run)
    };
    std::thread::scope(|scope| {
        let workers: Vec<_> = (0..at_a_time.max(1)).map(|_| scope.spawn(work)).collect();
        workers.into_iter().try_for_each(|it| it.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)))
    })
}
