//! After each fault is healed everything serves again within a bound.

use twinrail_lab::measure::clock::milliseconds;

use super::{Finding, Invariant, Violation};
use crate::nemesis::evidence::Evidence;

pub const INVARIANT: Invariant = Invariant {
    name: "serves-again",
    means: "within 20 s of the end of a fault, every director votes and accepts changes, and every adapter has a running \
         home and passes traffic",
    judge,
};

fn judge(seen: &Evidence) -> Finding {
    let missing = seen.rounds.iter().filter(|it| it.served.is_none() && !it.missing.is_empty());
    let violations = missing.map(|it| {
        let (number, fault, subject) = (it.number, it.step.fault.name, &it.struck.subject);
        Violation::at(it.healed, format!("round {number}, {fault} ({subject}): {}", it.missing))
    });
    let longest = seen.rounds.iter().filter_map(|it| Some(it.served? - it.healed)).max().unwrap_or(0);
    let looked_at = format!("{} recoveries, longest {} ms", seen.rounds.len(), milliseconds(longest));
    Finding::new(looked_at, seen.rounds.iter().any(|it| it.served.is_some()), violations.collect())
}
