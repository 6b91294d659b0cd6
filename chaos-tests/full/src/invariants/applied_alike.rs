//! Applying a revision gives the same changes on every director, also after a restart. Whole states of the same
//! revision are equal.

use std::collections::BTreeMap;

#[derive(Debug, Default)]
pub struct AppliedAlike {
    /// The digest of what a revision changed, and who said so first.
    changes: BTreeMap<u64, (u64, u8)>,
    states: BTreeMap<u64, (u64, u8)>,
}

impl AppliedAlike {
    pub fn changed(&mut self, director: u8, revision: u64, changes: u64) -> Result<(), String> {
        let &mut (known, first) = self.changes.entry(revision).or_insert((changes, director));
        if known != changes {
            return Err(format!("d{director} and d{first} applied different changes at revision {revision}"));
        }
        Ok(())
    }

    pub fn state(&mut self, director: u8, revision: u64, hash: u64) -> Result<(), String> {
        let &mut (known, first) = self.states.entry(revision).or_insert((hash, director));
        if known != hash {
            return Err(format!("the states of d{director} and d{first} differ at revision {revision}"));
        }
        Ok(())
    }

    /// Revisions that changed something, as far as anybody has applied them.
    pub fn revisions(&self) -> &BTreeMap<u64, (u64, u8)> {
        &self.changes
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn another_opinion_of_a_revision_is_found() {
        let mut it = AppliedAlike::default();
        assert!(it.changed(1, 7, 70).is_ok() && it.changed(2, 7, 70).is_ok() && it.changed(1, 8, 80).is_ok());
        assert!(it.changed(2, 8, 81).is_err());
        assert!(it.state(1, 8, 1).is_ok() && it.state(3, 8, 2).is_err());
    }
}
