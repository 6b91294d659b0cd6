//! The database recovers from each fault without an operator.

use twinrail_lab::measure::clock::milliseconds;

use crate::nemesis::database::ANSWERS_WITHIN;
use crate::nemesis::evidence::Evidence;
use crate::nemesis::invariants::{Finding, Invariant, Violation};

pub const INVARIANT: Invariant = Invariant {
    name: "answers-again",
    means: "within 60 s of the end of a fault the database commits again, and then no commit fails for 10 s",
    judge,
};

fn judge(seen: &Evidence) -> Finding {
    let mut times = Vec::new();
    let mut violations = Vec::new();
    for round in &seen.rounds {
        let time = round.served.map(|served| served - round.healed);
        times.extend(time);
        let problem = match time {
            Some(time) if time > ANSWERS_WITHIN => format!("the recovery took {} ms", milliseconds(time)),
            None if !round.missing.is_empty() => round.missing.clone(),
            _ => continue,
        };
        let what = format!("round {}, {} ({}): {problem}", round.number, round.step.fault.name, round.struck.subject);
        violations.push(Violation::at(round.healed, what));
    }
    let longest = milliseconds(times.iter().copied().max().unwrap_or(0));
    Finding::new(format!("{} recoveries, longest {longest} ms", times.len()), !times.is_empty(), violations)
}
