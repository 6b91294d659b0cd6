//! A set of numbers stored as runs of consecutive values, to find the lowest number that is *not* in the set without
//! visiting those that are: 4,000 addresses allocated in sequence are one run.

use imbl::OrdMap;
use serde::{Deserialize, Serialize};

/// First number of each run → its last. Runs neither overlap nor touch.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(in crate::state) struct Runs(OrdMap<u64, u64>);

impl Runs {
    pub fn insert(&mut self, number: u64) {
        self.insert_all(number, number);
    }

    pub fn insert_all(&mut self, first: u64, last: u64) {
        let first = self.run_of(first.saturating_sub(1)).map_or(first, |(start, _)| start);
        let last = self.run_of(last.saturating_add(1)).map_or(last, |(_, end)| end);
        self.remove_all(first, last);
        self.0.insert(first, last);
    }

    pub fn remove(&mut self, number: u64) {
        self.remove_all(number, number);
    }

    pub fn remove_all(&mut self, first: u64, last: u64) {
        while let Some((&start, &end)) = self.0.range(..=last).next_back().filter(|(_, end)| **end >= first) {
            self.0.remove(&start);
            if start < first {
                self.0.insert(start, first - 1);
            }
            if last < end {
                self.0.insert(last + 1, end);
            }
        }
    }

    /// How many numbers from `first` to `last` are in the set.
    pub fn count(&self, first: u64, last: u64) -> u64 {
        let overlapping = self.0.range(..=last).rev().take_while(|(_, end)| **end >= first);
        overlapping.map(|(&start, &end)| end.min(last) - start.max(first) + 1).sum()
    }

    /// The run that holds this number.
    pub fn run_of(&self, number: u64) -> Option<(u64, u64)> {
        let (&first, &last) = self.0.range(..=number).next_back()?;
        (number <= last).then_some((first, last))
    }

    /// The lowest number at or above `number` that is not in the set, or `None` if that would exceed `u64::MAX`.
    pub fn skip(&self, number: u64) -> Option<u64> {
        match self.run_of(number) {
            Some((_, last)) => last.checked_add(1),
            None => Some(number),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use proptest::prelude::*;

    use super::*;

    #[test]
    fn neighbours_become_one_run_and_part_again() {
        let mut runs = Runs::default();
        [3, 1, 2, 5, 0].into_iter().for_each(|number| runs.insert(number));
        assert_eq!(runs.0, OrdMap::from_iter([(0_u64, 3_u64), (5, 5)]));
        runs.remove(1);
        assert_eq!(runs.0, OrdMap::from_iter([(0_u64, 0_u64), (2, 3), (5, 5)]));
        runs.insert(4);
        assert_eq!(runs.0, OrdMap::from_iter([(0_u64, 0_u64), (2, 5)]));
    }

    #[test]
    fn the_ends_of_all_numbers_do_not_overflow() {
        let mut runs = Runs::default();
        runs.insert(u64::MAX);
        runs.insert(u64::MAX - 1);
        assert_eq!(runs.skip(u64::MAX - 1), None);
        runs.remove(u64::MAX);
        assert_eq!(runs.skip(u64::MAX - 1), Some(u64::MAX));
    }

    proptest! {
        #[test]
        fn runs_are_a_set(steps in proptest::collection::vec((any::<bool>(), 0u64..24, 0u64..4), 0..80)) {
            let (mut runs, mut model) = (Runs::default(), BTreeSet::new());
            for (insert, first, more) in steps {
                let last = first + more;
                if insert {
                    runs.insert_all(first, last);
                    model.extend(first..=last);
                } else {
                    runs.remove_all(first, last);
                    model.retain(|number| !(first..=last).contains(number));
                }
                for start in 0..26 {
                    let lowest = (start..).find(|candidate| !model.contains(candidate));
                    prop_assert_eq!(runs.skip(start), lowest);
                    prop_assert_eq!(runs.count(start, start + 5), model.range(start..=start + 5).count() as u64);
                }
            }
        }
    }
}
