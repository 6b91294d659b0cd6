//! The database recovers from each fault without an operator.

use twinrail_lab::measure::clock::{Nanos, SECOND, milliseconds};

use crate::nemesis::database::ANSWERS_WITHIN;
use crate::nemesis::evidence::Evidence;
use crate::nemesis::faults::site::SITE_POWER_CUT;
use crate::nemesis::invariants::{Finding, Invariant, Violation};

/// Counted from the return of the last machine, which may still have to boot, join and mount.
const SITE_ANSWERS_WITHIN: Nanos = 90 * SECOND;

pub const INVARIANT: Invariant = Invariant {
    name: "answers-again",
    means: "within 60 s of the end of a fault, or 90 s after a power cut of the site, the database commits again, and \
        then no commit fails for 10 s",
    judge,
};

fn judge(seen: &Evidence) -> Finding {
    let mut times = Vec::new();
    let mut violations = Vec::new();
    for round in &seen.rounds {
        let time = round.served.map(|served| served - round.healed);
        times.extend(time);
        let limit = if round.step.fault == SITE_POWER_CUT { SITE_ANSWERS_WITHIN } else { ANSWERS_WITHIN };
        let problem = match time {
            Some(time) if time > limit => format!("the recovery took {} ms", milliseconds(time)),
            None if !round.missing.is_empty() => round.missing.clone(),
            _ => continue,
        };
        let what = format!("round {}, {} ({}): {problem}", round.number, round.step.fault.name, round.struck.subject);
        violations.push(Violation::at(round.healed, what));
    }
    let longest = milliseconds(times.iter().copied().max().unwrap_or(0));
    Finding::new(format!("{} recoveries, longest {longest} ms", times.len()), !times.is_empty(), violations)
}
