//! No committed row is lost.

use crate::nemesis::evidence::Evidence;
use crate::nemesis::invariants::{Finding, Invariant, Violation};

pub const INVARIANT: Invariant =
    Invariant { name: "acknowledged-rows", means: "the table has every row whose commit was acknowledged", judge };

fn judge(seen: &Evidence) -> Finding {
    let table = &seen.database.table;
    let due: Vec<_> = seen.database.commits.iter().filter(|commit| commit.acknowledged < table.requested).collect();
    let lost = due.iter().filter(|commit| !table.rows.contains(&commit.row));
    let violations = lost.map(|commit| Violation::at(commit.acknowledged, format!("row {} is lost", commit.row)));
    Finding::new(format!("{} acknowledged rows", due.len()), !due.is_empty(), violations.collect())
}
