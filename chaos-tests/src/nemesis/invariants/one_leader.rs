//! At most one director leads a term at a time.
//!
//! Raft orders leaders here by term, then by id. If all directors that knew a term's leader are gone, the others may
//! elect a second leader with a higher id in that term. It follows the first as if its term were higher.

use std::collections::BTreeMap;

use twinrail_lab::measure::clock::Nanos;

use super::{Finding, Invariant, Violation};
use crate::nemesis::evidence::Evidence;

pub const INVARIANT: Invariant =
    Invariant { name: "one-leader", means: "no two directors claim to lead the same term at the same time", judge };

fn judge(seen: &Evidence) -> Finding {
    // When each said it first, and last.
    let mut leaders: BTreeMap<u64, BTreeMap<&str, (Nanos, Nanos)>> = BTreeMap::new();
    for it in seen.observed.pulses.iter().filter(|it| it.leader == it.director) {
        let said = leaders.entry(it.term).or_default().entry(&it.director).or_insert((it.to, it.from));
        *said = (said.0.min(it.to), said.1.max(it.from));
    }
    let together = |leaders: &&BTreeMap<&str, (Nanos, Nanos)>| {
        let mut times: Vec<_> = leaders.values().collect();
        times.sort_unstable();
        times.windows(2).any(|pair| pair[1].0 <= pair[0].1)
    };
    let several = leaders.iter().filter(|(_, leaders)| together(leaders));
    let several = several.map(|(term, who)| format!("term {term} had simultaneous leaders {:?}", who.keys()));
    let violations = several.map(Violation::sometime).collect();
    let looked_at = format!("{} responses, {} terms with a leader", seen.observed.pulses.len(), leaders.len());
    Finding::new(looked_at, !leaders.is_empty(), violations)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::nemesis::observation::{Observed, Pulse};

    /// Who says that it leads term 7, and when.
    fn judge(said: &[(&str, Nanos)]) -> usize {
        let pulse = |&(director, at): &(&str, Nanos)| Pulse {
            from: at,
            to: at + 1,
            director: director.to_owned(),
            leader: director.to_owned(),
            term: 7,
            lease_left: None,
            votes: Vec::new(),
            losses_tolerated: 0,
            hash: None,
        };
        let observed = Observed { pulses: said.iter().map(pulse).collect(), ..Observed::default() };
        super::judge(&Evidence { observed, ..Evidence::default() }).violations.len()
    }

    #[test]
    fn two_that_lead_a_term_together_are_found() {
        assert_eq!(judge(&[("d1", 10), ("d1", 20), ("d2", 30), ("d2", 40)]), 0, "one after the other");
        assert_eq!(judge(&[("d1", 10), ("d2", 20), ("d1", 30)]), 1);
    }
}
