//! A lost server is replaced. Without this invariant, a cluster that only waits for the server's return would pass.

use twinrail_lab::measure::clock::nanos;

use crate::nemesis::database::Commit;
use crate::nemesis::evidence::{Evidence, Round};
use crate::nemesis::faults::database::minimum_hold;
use crate::nemesis::invariants::{Finding, Invariant, Violation};

pub const INVARIANT: Invariant = Invariant {
    name: "spare-takes-over",
    means: "if a server is lost for 45 s or hangs for 95 s, the database commits again before that server returns",
    judge,
};

fn judge(seen: &Evidence) -> Finding {
    let is_long = |round: &Round| round.healing - round.inflicted >= nanos(minimum_hold(round.step.fault));
    let losses: Vec<_> = seen.rounds.iter().filter(|round| round.struck.server.is_some() && is_long(round)).collect();
    let mut violations = Vec::new();
    for round in &losses {
        let is_during = |commit: &Commit| commit.sent > round.inflicted && commit.acknowledged < round.healing;
        if !seen.database.commits.iter().any(is_during) {
            let what = format!("no commit during {} ({})", round.step.fault.name, round.struck.subject);
            violations.push(Violation::at(round.healing, what));
        }
    }
    Finding::new(format!("{} server losses", losses.len()), !losses.is_empty(), violations)
}
