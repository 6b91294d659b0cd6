//! Reads and writes of the API are linearizable, register by register.

use std::collections::BTreeMap;

use twinrail_harness::history::{Answer, Operation};
use twinrail_harness::linear;

use super::{Finding, Invariant, Violation};
use crate::nemesis::evidence::Evidence;

pub const INVARIANT: Invariant = Invariant {
    name: "linearizable",
    means: "the API is linearizable across all directors; an operation with an unknown outcome may or may not take effect",
    judge,
};

fn judge(seen: &Evidence) -> Finding {
    let mut registers: BTreeMap<&str, Vec<Operation>> = BTreeMap::new();
    for it in &seen.history {
        registers.entry(&it.register).or_default().push(it.clone());
    }
    let violations: Vec<Violation> = registers.iter().filter_map(|(name, history)| wrong(name, history)).collect();
    let unknown = seen.history.iter().filter(|it| it.answer == Answer::Unknown).count();
    let (operations, count) = (seen.history.len(), registers.len());
    let looked_at = format!("{operations} operations on {count} registers, {unknown} of unknown outcome");
    Finding::new(looked_at, operations > unknown, violations)
}

fn wrong(register: &str, history: &[Operation]) -> Option<Violation> {
    let wrong = linear::check(history).err()?;
    let linear::Contradiction { explained, value, stuck } = *wrong;
    let what = format!(
        "{register}: {explained} operations linearize, leaving {value:?}; then {} answered {:?} with {:?}",
        stuck.director, stuck.act, stuck.answer
    );
    Some(Violation::at(stuck.to, what))
}
