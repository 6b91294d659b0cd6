//! The disk's client sees no error.

use super::{Finding, Invariant, Violation};
use crate::nemesis::evidence::Evidence;

pub const INVARIANT: Invariant =
    Invariant { name: "commands-succeed", means: "no read, write or flush of the disk fails", judge };

fn judge(seen: &Evidence) -> Finding {
    let tally = &seen.blocks;
    let mut violations: Vec<_> = tally.failures.iter().map(|(at, failure)| Violation::at(*at, failure)).collect();
    let more = tally.errors - tally.failures.len() as u64;
    violations.extend((more > 0).then(|| Violation::sometime(format!("and {more} more"))));
    let commands = tally.writes + tally.reads;
    Finding::new(format!("{commands} reads and writes"), commands > 0, violations)
}
