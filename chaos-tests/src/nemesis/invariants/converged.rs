//! Directors have equal states at equal revisions, and all reach the same revision in the end.

use std::collections::{BTreeMap, BTreeSet};

use super::{Finding, Invariant, Violation};
use crate::nemesis::evidence::Evidence;

pub const INVARIANT: Invariant = Invariant {
    name: "converged",
    means: "directors at the same revision have the same state digest, and all reach the same revision at the end",
    judge,
};

fn judge(seen: &Evidence) -> Finding {
    let polled = seen.observed.pulses.iter().filter_map(|it| it.hash.as_ref());
    let mut states: BTreeMap<u64, BTreeSet<&str>> = BTreeMap::new();
    let (mut looks, mut shared) = (0, 0);
    for (revision, hash) in polled.chain(seen.last_states.values()) {
        looks += 1;
        let known = states.entry(*revision).or_default();
        shared += usize::from(!known.is_empty());
        known.insert(hash);
    }
    let differ = states.iter().filter(|it| it.1.len() > 1);
    let differ = differ.map(|(revision, _)| Violation::sometime(format!("states differ at revision {revision}")));
    let ends: BTreeSet<_> = seen.last_states.values().collect();
    let apart = (ends.len() > 1).then(|| Violation::sometime(format!("at the end: {:?}", seen.last_states)));
    let violations: Vec<Violation> = differ.chain(apart).collect();
    let looked_at = format!("{looks} digests, {shared} of a repeated revision; {} at the end", seen.last_states.len());
    Finding::new(looked_at, seen.last_states.len() == seen.directors.len() && !seen.directors.is_empty(), violations)
}
