//! `cluster what-if` tells the truth.

use twinrail_lab::measure::clock::nanos;

use crate::nemesis::evidence::{Evidence, Round};
use crate::nemesis::faults::database::minimum_hold;
use crate::nemesis::invariants::{Finding, Invariant, Violation};

pub const INVARIANT: Invariant = Invariant {
    name: "what-if",
    means: "with --compact, 45 s after a machine has lost power, each profile is where `cluster what-if` said",
    judge,
};

fn judge(seen: &Evidence) -> Finding {
    let is_long = |round: &&Round| round.healing - round.inflicted >= nanos(minimum_hold(round.step.fault));
    let (mut cuts, mut stranded, mut violations) = (0, 0, Vec::new());
    for round in seen.rounds.iter().filter(is_long) {
        let Some(prediction) = &round.struck.prediction else { continue };
        let victim = round.struck.server.as_deref().unwrap_or_default();
        cuts += 1;
        stranded += prediction.observed.values().filter(|server| server.ends_with(victim)).count();
        for (profile, server) in &prediction.observed {
            let predicted = prediction.predicted.get(profile).map_or("no server", String::as_str);
            if predicted != server {
                let what = format!("after the loss of {victim}, {profile} is on {server}, not on {predicted}");
                violations.push(Violation::at(round.healing, what));
            }
        }
    }
    Finding::new(format!("{cuts} power cuts, {stranded} profiles without room"), cuts > 0, violations)
}
