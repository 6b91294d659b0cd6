//! The assignment of spares to servers, as a maximum bipartite matching (Kuhn's algorithm).

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use twinrail_proto::domain::Profile;

use super::host::Host;

/// The profiles of one server that need a spare.
pub(super) type Group<'a> = Vec<&'a Profile>;

/// Gives each of the `urgent` groups at most one spare, and returns the indexes as (spare, group).
///
/// A group gets a spare that takes all its profiles if possible, and otherwise one that takes some. The `expected`
/// groups get nothing, but their spares are left free where the urgent groups have a choice.
pub(super) fn assign<'a>(spares: &[Host<'a>], urgent: &[Group<'a>], expected: &[Group<'a>]) -> Vec<(usize, usize)> {
    let mut matching = Matching::default();
    for (first, groups) in [(0, urgent), (urgent.len(), expected)] {
        let mut split = Vec::new();
        for (number, group) in (first..).zip(groups).filter(|(_, it)| !it.is_empty()) {
            if !matching.add(number, candidates(spares, group, group.len())) {
                split.push((number, group));
            }
        }
        for (number, group) in split {
            matching.add(number, candidates(spares, group, 1));
        }
    }
    matching.owners.into_iter().filter(|(_, group)| *group < urgent.len()).collect()
}

/// The spares that take at least `least` of the profiles, best first. Empty spares, and spares with many labels, are
/// saved for later losses.
fn candidates<'a>(spares: &[Host<'a>], group: &Group<'a>, least: usize) -> Vec<usize> {
    let rank = |(number, it): (usize, &Host<'a>)| {
        (Reverse(it.capacity_for(group)), it.occupants.is_empty(), it.server.labels.len(), number)
    };
    let ranked: BTreeSet<_> = spares.iter().enumerate().map(rank).filter(|(Reverse(it), ..)| *it >= least).collect();
    ranked.into_iter().map(|(.., number)| number).collect()
}

#[derive(Default)]
struct Matching {
    /// The acceptable spares of each group.
    candidates: BTreeMap<usize, Vec<usize>>,
    /// The group of each assigned spare.
    owners: BTreeMap<usize, usize>,
}

impl Matching {
    /// Returns whether the group got a spare. Earlier groups may change their spares, but never lose them.
    fn add(&mut self, group: usize, candidates: Vec<usize>) -> bool {
        self.candidates.insert(group, candidates);
        self.augment(group, &mut BTreeSet::new())
    }

    fn augment(&mut self, group: usize, visited: &mut BTreeSet<usize>) -> bool {
        let candidates = self.candidates[&group].clone();
        let free = candidates.iter().copied().find(|it| !self.owners.contains_key(it));
        let found = free.or_else(|| {
            candidates.into_iter().find(|it| visited.insert(*it) && self.augment(self.owners[it], visited))
        });
        found.map(|spare| self.owners.insert(spare, group)).is_some()
    }
}
