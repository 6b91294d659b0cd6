//! `cluster show` is true: no director counts the vote of a failed director, and in the end each counts all votes.

use std::time::Duration;

use twinrail_lab::measure::clock::{milliseconds, nanos};

use super::{Finding, Invariant, Violation};
use crate::nemesis::evidence::{Evidence, Round};
use crate::nemesis::observation::Pulse;

/// Directors ask each other every second how their stores are.
const TOLD_WITHIN: Duration = Duration::from_secs(2);

pub const INVARIANT: Invariant = Invariant {
    name: "true-votes",
    means: "2 s after a director is lost, isolated or reinstalled, no other director reports it as a live voter or \
         overstates the fault tolerance; at the end all are reported as live voters",
    judge,
};

fn judge(seen: &Evidence) -> Finding {
    let judged =
        |round| seen.observed.pulses.iter().filter(move |pulse| is_judged(round, pulse)).map(move |it| (round, it));
    let answers: Vec<(&Round, &Pulse)> = seen.rounds.iter().flat_map(judged).collect();
    let untrue = answers.iter().filter_map(|(round, pulse)| untrue(round, pulse, seen.directors.len()));
    let missing = |(director, votes): (&String, &Vec<String>)| {
        let missing: Vec<&String> = seen.directors.iter().filter(|it| !votes.contains(it)).collect();
        (!missing.is_empty())
            .then(|| Violation::sometime(format!("at the end {director} does not report {missing:?} as voters")))
    };
    let violations = untrue.chain(seen.last_votes.iter().filter_map(missing)).collect();
    let looked_at =
        format!("{} responses while a director was lost, {} at the end", answers.len(), seen.last_votes.len());
    Finding::new(looked_at, !answers.is_empty() || !seen.last_votes.is_empty(), violations)
}

/// Another director said it when it must have known.
fn is_judged(round: &Round, pulse: &Pulse) -> bool {
    let voteless = &round.struck.voteless;
    let known = round.inflicted + nanos(TOLD_WITHIN);
    !voteless.is_empty() && !voteless.contains(&pulse.director) && pulse.from >= known && pulse.to <= round.healing
}

fn untrue(round: &Round, pulse: &Pulse, directors: usize) -> Option<Violation> {
    let Round { struck, inflicted, number, .. } = round;
    let may_go = (directors.saturating_sub(1) / 2).saturating_sub(struck.voteless.len());
    let says = match struck.voteless.iter().find(|it| pulse.votes.contains(it)) {
        Some(lost) => format!("{lost} as a live voter"),
        None if pulse.losses_tolerated as usize > may_go => format!("a fault tolerance of {}", pulse.losses_tolerated),
        None => return None,
    };
    let (director, after, fault) = (&pulse.director, milliseconds(pulse.from - inflicted), round.step.fault.name);
    Some(Violation::at(
        pulse.from,
        format!("{director} reported {says}, {after} ms after {fault} ({}) in round {number}", struck.subject),
    ))
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;
    use crate::nemesis::faults::{Struck, named};
    use crate::nemesis::observation::Observed;
    use crate::nemesis::schedule::{Step, Target};

    const SECOND: u64 = 1_000_000_000;

    fn names(names: &[&str]) -> Vec<String> {
        names.iter().map(|it| (*it).to_owned()).collect()
    }

    /// d3 is lost from 0 to 10 s, and d1 says this at so many seconds.
    fn judge(at: u64, votes: &[&str], losses_tolerated: u32) -> usize {
        let rest = Duration::ZERO;
        let step = Step { fault: named("kill").unwrap(), target: Target::Any, rest, hold: rest, draw: 0 };
        let struck = Struck::lost("d3");
        let (still_running, missing) = Default::default();
        let (healing, healed, served) = (10 * SECOND, 11 * SECOND, Some(12 * SECOND));
        let round =
            Round { number: 1, step, struck, from: 0, inflicted: 0, healing, healed, served, still_running, missing };
        let pulse = Pulse {
            from: at * SECOND,
            to: at * SECOND + 1,
            director: "d1".to_owned(),
            leader: "d1".to_owned(),
            term: 1,
            lease_left: None,
            votes: names(votes),
            losses_tolerated,
            hash: None,
        };
        let observed = Observed { pulses: vec![pulse], ..Observed::default() };
        let seen =
            Evidence { directors: names(&["d1", "d2", "d3"]), rounds: vec![round], observed, ..Evidence::default() };
        super::judge(&seen).violations.len()
    }

    #[test]
    fn who_counts_on_a_lost_director_is_found() {
        assert_eq!(judge(5, &["d1", "d2"], 0), 0);
        assert_eq!(judge(5, &["d1", "d2", "d3"], 0), 1, "it is called a voter");
        assert_eq!(judge(5, &["d1", "d2"], 1), 1, "another one may not go");
        assert_eq!(judge(1, &["d1", "d2", "d3"], 1), 0, "nobody knows it yet");
        assert_eq!(judge(10, &["d1", "d2", "d3"], 1), 0, "it is back");
    }

    #[test]
    fn who_does_not_count_on_all_in_the_end_is_found() {
        let all = names(&["d1", "d2"]);
        let judge = |votes: &[&str]| {
            let last_votes = BTreeMap::from([("d1".to_owned(), names(votes))]);
            super::judge(&Evidence { directors: all.clone(), last_votes, ..Evidence::default() }).violations.len()
        };
        assert_eq!((judge(&["d1", "d2"]), judge(&["d1"])), (0, 1));
    }
}
