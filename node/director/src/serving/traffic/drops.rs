//! Finds vNICs whose restrictions drop all their traffic. A service's check cannot see that, because it runs on the server.
//!
//! Dropping what other hosts send is the purpose of restrictions. So once traffic has passed in both directions, only
//! the vNIC's own packets with a wrong address count, until the restrictions change.

use std::collections::BTreeMap;

use twinrail_datapath::{AdapterCounters, Cause, Filter, RuleMatches};
use twinrail_proto::domain::{AdapterId, Direction};
use twinrail_status::observed::Verdict;

/// More than the neighbour discovery of an idle vNIC.
const ENOUGH_DROPS: u64 = 10;

/// Runs at the home of the vNICs.
#[derive(Default)]
pub struct DropWatch(BTreeMap<AdapterId, Watched>);

struct Watched {
    filter: Filter,
    /// The counts when the filter was first seen, or traffic last passed.
    baseline: Counts,
    last: Counts,
    verdict: Verdict,
}

#[derive(Clone, Copy, Default)]
pub struct Counts {
    /// Inbound and outbound.
    passed: [u64; 2],
    wrong_address: u64,
    /// Includes `wrong_address`.
    dropped: u64,
}

impl Counts {
    /// The counters of an access list are preferred, because they omit ARP and neighbour discovery.
    pub fn of(filter: &Filter, matches: &RuleMatches, counters: &AdapterCounters) -> Self {
        let allowed = |direction| {
            let rules = filter.access_lists.last()?.iter().zip(matches.last()?);
            Some(rules.filter(|(rule, _)| rule.allows && rule.direction == direction).map(|(_, frames)| frames).sum())
        };
        let drops = |cause| counters.drops.get(&cause).copied().unwrap_or(0);
        Self {
            passed: [
                allowed(Direction::In).unwrap_or(counters.to_server.frames),
                allowed(Direction::Out).unwrap_or(counters.from_server.frames),
            ],
            wrong_address: drops(Cause::WrongAddress),
            dropped: [Cause::WrongAddress, Cause::NotAPeer, Cause::AccessList].map(drops).iter().sum(),
        }
    }
}

impl DropWatch {
    /// Returns the verdicts other than `Passing`.
    pub fn update(
        &mut self,
        readings: impl Iterator<Item = (AdapterId, Filter, Counts)>,
    ) -> BTreeMap<AdapterId, Verdict> {
        let mut previous = std::mem::take(&mut self.0);
        for (id, filter, counts) in readings {
            let known = previous.remove(&id).filter(|known| known.filter == filter);
            let mut watched =
                known.unwrap_or(Watched { filter, baseline: counts, last: counts, verdict: Verdict::Undecided });
            watched.update(counts);
            self.0.insert(id, watched);
        }
        self.0
            .iter()
            .map(|(id, watched)| (*id, watched.verdict))
            .filter(|(_, verdict)| *verdict != Verdict::Passing)
            .collect()
    }
}

impl Watched {
    fn update(&mut self, counts: Counts) {
        let last = std::mem::replace(&mut self.last, counts);
        let [received, sent] = [0, 1].map(|side| counts.passed[side].saturating_sub(last.passed[side]));
        let drops = match self.verdict {
            Verdict::Passing => counts.wrong_address.saturating_sub(self.baseline.wrong_address),
            Verdict::Undecided | Verdict::Blocked => counts.dropped.saturating_sub(self.baseline.dropped),
        };
        // A vNIC with a wrong address still sends a few packets from its link-local one.
        if received > 0 && sent > counts.wrong_address.saturating_sub(last.wrong_address) {
            self.verdict = Verdict::Passing;
            self.baseline = counts;
        } else if drops >= ENOUGH_DROPS {
            self.verdict = Verdict::Blocked;
        }
    }
}

#[cfg(test)]
mod tests {
    use Verdict::{Blocked, Undecided};

    use super::*;

    #[test]
    fn drops_are_a_problem_only_while_nothing_is_known_to_pass() {
        let mut watch = DropWatch::default();
        for (case, has_peers, passed, wrong_address, dropped, expected) in [
            ("earlier drops", false, [5, 5], 0, 100, Some(Undecided)),
            ("requests without replies", false, [15, 5], 0, 110, Some(Blocked)),
            ("silence", false, [15, 5], 0, 110, Some(Blocked)),
            ("an exchange", false, [16, 6], 0, 120, None),
            ("a port scan of an idle vNIC", false, [16, 6], 0, 900, None),
            ("an address that was changed by hand", false, [30, 7], 10, 910, Some(Blocked)),
            ("new restrictions", true, [30, 7], 10, 910, Some(Undecided)),
        ] {
            let filter = Filter { peers: has_peers.then(Vec::new), ..Filter::default() };
            let verdicts =
                watch.update([(AdapterId(1), filter, Counts { passed, wrong_address, dropped })].into_iter());
            assert_eq!(verdicts.get(&AdapterId(1)).copied(), expected, "{case}");
        }
    }
}
