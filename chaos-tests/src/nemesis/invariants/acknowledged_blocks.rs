//! The disk keeps acknowledged writes, and overwritten data never returns.

use super::{Finding, Invariant, Violation};
use crate::nemesis::evidence::Evidence;

/// Told one by one.
const TOLD: usize = 20;

pub const INVARIANT: Invariant = Invariant {
    name: "acknowledged-blocks",
    means: "every block holds its last acknowledged write, even though the array delays some writes",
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
    let looked_at = format!("{} writes, {} reads", tally.writes, tally.reads);
    Finding::new(looked_at, tally.writes > 0 && tally.reads > 0, violations)
}
