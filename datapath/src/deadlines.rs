//! An ordered set of deadlines. The cost of finding the due ones depends on their number, not on the size of the set.

use std::collections::{BTreeMap, BTreeSet};

use crate::rail::Nanos;

/// At most one time for each key.
#[derive(Debug)]
pub struct Deadlines<K> {
    by_time: BTreeSet<(Nanos, K)>,
    by_key: BTreeMap<K, Nanos>,
}

impl<K> Default for Deadlines<K> {
    fn default() -> Self {
        Self { by_time: BTreeSet::new(), by_key: BTreeMap::new() }
    }
}

impl<K: Copy + Ord> Deadlines<K> {
    /// Replaces the key's deadline; None removes it.
    pub fn set(&mut self, key: K, deadline: Option<Nanos>) {
        let former = match deadline {
            Some(at) => self.by_key.insert(key, at),
            None => self.by_key.remove(&key),
        };
        if former != deadline {
            former.map(|at| self.by_time.remove(&(at, key)));
            self.by_time.extend(deadline.map(|at| (at, key)));
        }
    }

    pub fn first(&self) -> Option<Nanos> {
        self.by_time.first().map(|it| it.0)
    }

    pub fn last(&self) -> Option<Nanos> {
        self.by_time.last().map(|it| it.0)
    }

    /// Those whose time is not after `now`, the earliest first.
    pub fn due(&self, now: Nanos) -> impl Iterator<Item = K> {
        self.by_time.iter().take_while(move |it| it.0 <= now).map(|it| it.1)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_has_the_time_that_was_said_last() {
        let mut deadlines = Deadlines::default();
        for (key, at) in [('a', Some(5)), ('b', Some(3)), ('c', Some(9)), ('a', Some(7)), ('b', None)] {
            deadlines.set(key, at);
        }
        assert_eq!((deadlines.first(), deadlines.last()), (Some(7), Some(9)));
        assert_eq!(deadlines.due(7).collect::<Vec<_>>(), ['a']);
        deadlines.set('a', None);
        deadlines.set('c', None);
        assert_eq!((deadlines.first(), deadlines.due(99).count()), (None, 0));
    }
}
