//! The invariants that must hold under all faults, one per file, each judged on real observations. Pure.

mod acknowledged_blocks;
mod acknowledged_writes;
mod commands_succeed;
mod connections;
mod converged;
pub mod database;
mod epochs;
mod failed_disk_stops;
mod failover_time;
mod flat_resources;
mod founded_once;
pub mod honest_status;
mod isolation;
mod linearizable;
mod old_epochs;
mod one_home;
mod one_leader;
mod one_lease;
mod serves_again;
mod true_votes;
mod unique;
pub mod working_path;

use anyhow::Result;
use twinrail_harness as harness;
use twinrail_lab::measure::clock::Nanos;

pub use self::failed_disk_stops::STOPS_WITHIN;
pub use self::failover_time::{FAILOVER_WITHIN, PLANNED_WITHIN};
pub use self::flat_resources::INVARIANT as FLAT_RESOURCES;
use super::evidence::Evidence;

#[derive(Clone, Copy, Debug)]
pub struct Invariant {
    pub name: &'static str,
    /// In one sentence, for people who read the report.
    pub means: &'static str,
    pub judge: fn(&Evidence) -> Finding,
}

/// What one invariant found.
#[derive(Clone, Debug, Default)]
pub struct Finding {
    /// How much was looked at, in words; and whether that is enough to say anything.
    pub looked_at: String,
    pub says_something: bool,
    pub violations: Vec<Violation>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Violation {
    /// When, where that is known.
    pub at: Option<Nanos>,
    pub what: String,
}

impl Violation {
    pub fn at(at: Nanos, what: impl Into<String>) -> Self {
        Self { at: Some(at), what: what.into() }
    }

    pub fn sometime(what: impl Into<String>) -> Self {
        Self { at: None, what: what.into() }
    }
}

impl Finding {
    fn new(looked_at: impl Into<String>, says_something: bool, violations: Vec<Violation>) -> Self {
        Self { looked_at: looked_at.into(), says_something, violations }
    }

    pub fn verdict(&self) -> Verdict {
        match (self.violations.is_empty(), self.says_something) {
            (false, _) => Verdict::Broken,
            (true, true) => Verdict::Held,
            (true, false) => Verdict::NotSeen,
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, derive_more::Display)]
pub enum Verdict {
    #[display("held")]
    Held,
    #[display("BROKEN")]
    Broken,
    /// Too little was observed to say anything.
    #[display("not seen")]
    NotSeen,
}

pub const ALL: [Invariant; 20] = [
    unique::INVARIANT,
    one_home::INVARIANT,
    epochs::INVARIANT,
    old_epochs::INVARIANT,
    acknowledged_writes::INVARIANT,
    linearizable::INVARIANT,
    acknowledged_blocks::INVARIANT,
    commands_succeed::INVARIANT,
    isolation::INVARIANT,
    one_leader::INVARIANT,
    one_lease::INVARIANT,
    founded_once::INVARIANT,
    true_votes::INVARIANT,
    failover_time::INVARIANT,
    serves_again::INVARIANT,
    connections::INVARIANT,
    converged::INVARIANT,
    failed_disk_stops::INVARIANT,
    honest_status::INVARIANT,
    working_path::INVARIANT,
];

pub fn named(name: &str, among: &[Invariant]) -> Result<Invariant> {
    harness::find("invariant", name, among, |it| it.name)
}
