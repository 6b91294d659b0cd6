//! The records of the database's client and of the process observer. Pure.

use std::collections::BTreeSet;

use twinrail_lab::measure::clock::{Nanos, SECOND};

use crate::nemesis::gaps::Gap;

/// The time from the end of a fault to the recovery.
pub const ANSWERS_WITHIN: Nanos = 60 * SECOND;
/// A recovery counts if no commit fails for this long. A single commit could precede a restart or a pending move.
pub const STABLE_FOR: Nanos = 10 * SECOND;

#[derive(Clone, Debug, Default)]
pub struct DatabaseSeen {
    pub commits: Vec<Commit>,
    /// The last successful read of the whole table. No row is inserted twice, so it also shows earlier losses.
    pub table: Table,
    /// In the order of their starts.
    pub instances: Vec<Instance>,
}

/// An acknowledged insert. An attempt that fails uses up its row number.
#[derive(Clone, Copy, Debug)]
pub struct Commit {
    pub row: u64,
    pub sent: Nanos,
    pub acknowledged: Nanos,
}

#[derive(Clone, Debug, Default)]
pub struct Table {
    pub requested: Nanos,
    pub rows: BTreeSet<u64>,
}

/// One start of PostgreSQL, and an interval in which it certainly had processes.
#[derive(Clone, Copy, Debug)]
pub struct Instance {
    pub server: &'static str,
    pub from: Nanos,
    pub to: Nanos,
}

impl DatabaseSeen {
    pub fn has_run(&self) -> bool {
        !self.commits.is_empty()
    }

    /// The start of the first stable series of commits that were sent after this time.
    pub fn recovery_after(&self, time: Nanos) -> Option<Nanos> {
        let later = &self.commits[self.commits.partition_point(|commit| commit.sent < time)..];
        later.chunk_by(|previous, next| previous.row + 1 == next.row).find_map(|series| {
            let start = series.first()?.acknowledged;
            (series.last()?.acknowledged >= start + STABLE_FOR).then_some(start)
        })
    }

    /// The intervals of a second or more without a commit.
    pub fn gaps(&self) -> Vec<Gap> {
        let between = |pair: &[Commit]| Gap { from: pair[0].acknowledged, to: pair[1].acknowledged, own: 0 };
        self.commits.windows(2).map(between).filter(|gap| gap.length() >= SECOND).collect()
    }
}
