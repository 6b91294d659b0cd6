//! A watch delivers every revision that changed something, in order and once, even when it resumes at other directors.
//! A director that no longer has the requested revisions reports that.

use std::collections::BTreeMap;
use std::ops::Bound::{Excluded, Included};

#[derive(Debug, Default)]
pub struct WatchShowsAll {
    /// Stretches of revisions that were followed without a gap: after the first, up to the second, and what was shown.
    stretches: Vec<(u64, u64, Vec<u64>)>,
}

impl WatchShowsAll {
    /// A watch begins anew after this revision.
    pub fn begins(&mut self, after: u64) {
        self.stretches.push((after, after, Vec::new()));
    }

    /// Everything up to the revision was sent; `shown`: it changed something.
    pub fn reached(&mut self, revision: u64, shown: bool) -> Result<(), String> {
        let Some((_, upto, revisions)) = self.stretches.last_mut() else { return Ok(()) };
        if revision < *upto || (shown && revision == *upto) {
            return Err(format!("a watch delivered revision {revision} after {upto}"));
        }
        *upto = revision;
        if shown {
            revisions.push(revision);
        }
        Ok(())
    }

    pub fn count(&self) -> usize {
        self.stretches.iter().map(|it| it.2.len()).sum()
    }

    /// Compares with what the directors say that changed.
    pub fn finish<T>(&self, changed: &BTreeMap<u64, T>) -> Result<(), String> {
        for (after, upto, shown) in &self.stretches {
            let expected: Vec<u64> = changed.range((Excluded(after), Included(upto))).map(|it| *it.0).collect();
            if expected != *shown {
                let missed: Vec<&u64> = expected.iter().filter(|it| !shown.contains(it)).take(5).collect();
                let invented: Vec<&u64> = shown.iter().filter(|it| !expected.contains(it)).take(5).collect();
                return Err(format!(
                    "a watch after {after} up to {upto} missed {missed:?} and delivered unapplied {invented:?}"
                ));
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_skipped_or_repeated_is_found() {
        let changed: BTreeMap<u64, ()> = [3, 5, 6, 9].map(|it| (it, ())).into();
        let mut it = WatchShowsAll::default();
        it.begins(3);
        assert!(it.reached(5, true).is_ok() && it.reached(6, true).is_ok() && it.reached(8, false).is_ok());
        assert!(it.finish(&changed).is_ok());
        assert!(it.reached(8, true).is_err() && it.reached(7, false).is_err());
        it.begins(8);
        assert!(it.reached(10, false).is_ok() && it.finish(&changed).is_err(), "9 was not shown");
    }
}
