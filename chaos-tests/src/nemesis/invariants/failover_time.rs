//! Clients wait no longer than the limit promised for each fault.

use std::time::Duration;

use twinrail_lab::measure::clock::{Nanos, milliseconds, nanos};

use super::{Finding, Invariant, Violation};
use crate::nemesis::evidence::{Evidence, Round};
use crate::nemesis::faults::Interruption;
use crate::nemesis::faults::outages::MAJORITY_DOWN;
use crate::nemesis::gaps;

/// A planned change, or the loss of one rail. The product promises 50 ms on an idle machine; here all its machines,
/// clients and observers share a few cores.
pub const PLANNED_WITHIN: Duration = Duration::from_millis(250);
/// A home is lost. The product promises 500 ms, as above.
pub const FAILOVER_WITHIN: Duration = Duration::from_millis(1_000);
/// There was no quorum: this long after the directors are together again.
pub const TOGETHER_WITHIN: Duration = Duration::from_secs(10);

pub const INVARIANT: Invariant = Invariant {
    name: "failover-time",
    means: "a vNIC recovers within 250 ms of a planned change or a rail failure, 1 s of losing its home, and 10 s of \
         the quorum's return, not counting stalls of the prober",
    judge,
};

fn judge(seen: &Evidence) -> Finding {
    let mut violations = Vec::new();
    for card in &seen.cards {
        let gaps = gaps::of_prober(&card.events);
        for round in &seen.rounds {
            let allowed = allowed(round, seen.has_grace);
            let longest = gaps::longest(&gaps, round.from, round.to());
            if longest > allowed {
                let (took, allowed) = (milliseconds(longest), milliseconds(allowed));
                let (number, fault, subject) = (round.number, round.step.fault.name, &round.struck.subject);
                let what = format!(
                    "{} was unreachable for {took} ms (limit {allowed} ms): round {number}, {fault} ({subject})",
                    card.name
                );
                violations.push(Violation::at(round.from, what));
            }
        }
    }
    let looked_at = format!("{} vNICs, {} faults", seen.cards.len(), seen.rounds.len());
    Finding::new(looked_at, !seen.cards.is_empty() && !seen.rounds.is_empty(), violations)
}

fn allowed(round: &Round, has_grace: bool) -> Nanos {
    match round.struck.interruption {
        Interruption::Outage if has_grace && round.step.fault == MAJORITY_DOWN => nanos(FAILOVER_WITHIN),
        Interruption::Planned => nanos(PLANNED_WITHIN),
        Interruption::Failover => nanos(FAILOVER_WITHIN),
        Interruption::Outage => round.healed - round.from + nanos(TOGETHER_WITHIN),
    }
}
