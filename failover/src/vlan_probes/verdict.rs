//! Which directors are at fault for one probe, judged from the reports of all directors.

use std::collections::{BTreeMap, BTreeSet};

use twinrail_proto::domain::DirectorId;

use super::ProbeReport;

/// For this number of rounds after its first report from another director, a director has too little evidence of its
/// own, and adopts every fault. Later it adopts only those that independent evidence supports, because a director
/// that was frozen reports outdated faults.
const ADOPTING_ROUNDS: u64 = 6;
/// The number of rounds before a failure counts as undecided. The report that decides it may still be on its way.
const UNDECIDED_AFTER: u64 = 3;

#[derive(Default)]
pub(super) struct Evidence<'a> {
    /// The reports of the directors that send and receive the probe, including this one.
    pub probing: BTreeMap<DirectorId, &'a ProbeReport>,
    /// The reports of all other directors, with or without a working port.
    pub others: BTreeMap<DirectorId, &'a ProbeReport>,
}

#[derive(Debug, Default)]
pub(super) struct Verdict {
    at_fault: BTreeSet<DirectorId>,
    /// The directors that were isolated in the last round. A fault takes two rounds in a row.
    isolated: BTreeSet<DirectorId>,
    /// The ends of the failing links that no fault explains.
    unexplained: BTreeSet<DirectorId>,
    unexplained_rounds: u64,
    rounds_with_others: u64,
}

impl Verdict {
    pub fn update(&mut self, evidence: &Evidence<'_>) {
        self.adopt(evidence);
        let isolated: BTreeSet<_> = evidence.directors().filter(|director| evidence.is_isolated(*director)).collect();
        self.at_fault.extend(isolated.intersection(&self.isolated));
        self.isolated = isolated;
        self.at_fault.retain(|director| !evidence.has_working_link(*director));

        let unblamed = || evidence.directors().filter(|director| !self.at_fault.contains(director));
        self.unexplained = unblamed().filter(|one| unblamed().any(|other| evidence.fails(*one, other))).collect();
        self.unexplained_rounds = if self.unexplained.is_empty() { 0 } else { self.unexplained_rounds + 1 };
    }

    fn adopt(&mut self, evidence: &Evidence<'_>) {
        self.rounds_with_others += u64::from(!evidence.others.is_empty());
        let is_starting = self.rounds_with_others <= ADOPTING_ROUNDS;
        for (reporter, report) in &evidence.others {
            let reported = report.at_fault.iter().copied();
            self.at_fault.extend(reported.filter(|director| is_starting || evidence.supports(*reporter, *director)));
        }
    }

    pub fn at_fault(&self) -> impl Iterator<Item = DirectorId> {
        self.at_fault.iter().copied()
    }

    pub fn undecided(&self) -> Option<&BTreeSet<DirectorId>> {
        (self.unexplained_rounds >= UNDECIDED_AFTER).then_some(&self.unexplained)
    }
}

impl Evidence<'_> {
    fn directors(&self) -> impl Iterator<Item = DirectorId> {
        self.probing.keys().copied()
    }

    /// Whether all links of the director fail, while two other directors reach each other.
    fn is_isolated(&self, director: DirectorId) -> bool {
        let others = || self.directors().filter(|other| *other != director);
        others().all(|other| self.fails(director, other)) && others().any(|other| self.has_working_link(other))
    }

    fn has_working_link(&self, director: DirectorId) -> bool {
        self.directors().any(|other| self.works(director, other))
    }

    /// Whether `blamed` has a failing link that does not involve `reporter`.
    fn supports(&self, reporter: DirectorId, blamed: DirectorId) -> bool {
        reporter != blamed && self.directors().any(|other| other != reporter && self.fails(blamed, other))
    }

    /// Whether probes arrive in both directions.
    fn works(&self, one: DirectorId, other: DirectorId) -> bool {
        let ends = self.probing.get(&one).zip(self.probing.get(&other));
        ends.is_some_and(|(first, second)| first.received.contains(&other) && second.received.contains(&one))
    }

    /// Whether probes are lost in either direction.
    fn fails(&self, one: DirectorId, other: DirectorId) -> bool {
        let ends = self.probing.get(&one).zip(self.probing.get(&other));
        ends.is_some_and(|(first, second)| first.lost.contains(&other) || second.lost.contains(&one))
    }
}
