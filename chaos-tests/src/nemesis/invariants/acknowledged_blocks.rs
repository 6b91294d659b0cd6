//! The disk keeps acknowledged writes, and overwritten data never returns.

use super::{Finding, Invariant, Violation};
use crate::nemesis::evidence::Evidence;

/// Told one by one.
const TOLD: usize = 20;

pub const INVARIANT: Invariant = Invariant {
    name: "acknowledged-blocks",
    means: "a block of the disk holds its last acknowledged write, beside an array some of whose writes are slow; no stale write lands, \
         and no command fails",
    judge,
};

fn judge(seen: &Evidence) -> Finding {
    let tally = &seen.blocks;
    let mut violations: Vec<Violation> =
        tally.violations.iter().take(TOLD).map(|(at, it)| Violation::at(*at, format!("{it:?}"))).collect();
    let more = tally.violations.len().saturating_sub(TOLD);
    if more > 0 {
        violations.push(Violation::sometime(format!("and {more} more")));
    }
    if tally.errors > 0 {
        violations.push(Violation::sometime(format!("{} commands ended with an error", tally.errors)));
    }
    let looked_at = format!("{} writes, {} reads", tally.writes, tally.reads);
    Finding::new(looked_at, tally.writes > 0 && tally.reads > 0, violations)
}
