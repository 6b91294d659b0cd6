//! `cluster show` is true, after a detection delay: a director that is off is not shown as alive, and one that is off
//! or has lost its store is not counted as a voter. When all faults are healed, every director reports that.

use std::collections::{BTreeMap, BTreeSet};

use twinrail_director::{ClusterStatus, Vote};

use crate::clock::{Nanos, SECOND};
use crate::wire::host;

/// What was heard of a director counts for four seconds, and each is asked once a second.
const NOTICED_WITHIN: Nanos = 5 * SECOND;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Gone {
    /// Its machine or its process is off.
    Off,
    /// It runs on a store that is not the one which the cluster knows.
    Installed,
}

#[derive(Debug, Default)]
pub struct ShownIsTrue {
    gone: BTreeMap<u8, (Gone, Nanos)>,
    /// Who says that all are well.
    all_well: BTreeSet<u8>,
}

impl ShownIsTrue {
    /// `None`: it is what it was again. One that is gone in another way than before has been gone since then.
    pub fn is(&mut self, director: u8, gone: Option<Gone>, now: Nanos) {
        match gone {
            Some(gone) => {
                self.gone.insert(director, (gone, now));
                self.all_well.remove(&director);
            }
            None => _ = self.gone.remove(&director),
        }
    }

    /// What a director answers to `cluster show`.
    pub fn shown(&mut self, by: u8, status: &ClusterStatus, now: Nanos) -> Result<(), String> {
        for (&director, &(gone, since)) in self.gone.iter().filter(|(_, (_, since))| since + NOTICED_WITHIN < now) {
            let said = status.directors.iter().find(|it| it.name.as_str() == host(director));
            let wrong = said.is_some_and(|it| it.voter && it.vote == Vote::Counts || it.alive && gone == Gone::Off);
            if wrong {
                return Err(format!("d{by} reports {said:?}, but d{director} has been {gone:?} since {since}"));
            }
        }
        let (all, most) = (status.directors.len(), status.directors.len().saturating_sub(1) / 2);
        let well = status.directors.iter().all(|it| it.alive && it.voter && it.vote == Vote::Counts);
        if all > 0 && well && status.losses_tolerated() == most {
            self.all_well.insert(by);
        } else {
            self.all_well.remove(&by);
        }
        Ok(())
    }

    pub fn says_all_well(&self, director: u8) -> bool {
        self.all_well.contains(&director)
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use twinrail_director::DirectorStatus;
    use twinrail_proto::domain::{Name, Revision, Timing};

    use super::*;

    fn status(others: &[(&str, bool, Vote)]) -> ClusterStatus {
        let name = |text: &str| Name::new(text).unwrap();
        let director = |(director, alive, vote): &(&str, bool, Vote)| DirectorStatus {
            name: name(director),
            alive: *alive,
            lease_left: Some(Duration::ZERO),
            security: Default::default(),
            adapters: 0,
            voter: true,
            vote: vote.clone(),
            disk_used: 0,
            network_problems: Vec::new(),
            carrier: None,
            stands_still: false,
            uplinks: Vec::new(),
        };
        ClusterStatus {
            answered_by: name("d1"),
            waits_for: Default::default(),
            leader: None,
            term: 1,
            applied: Revision(1),
            timing: Timing::default(),
            directors: others.iter().map(director).collect(),
            paths: Vec::new(),
        }
    }

    #[test]
    fn what_is_said_of_a_director_that_is_gone() {
        let refused = || Vote::Refused("another store".to_owned());
        for (gone, alive, vote, true_later) in [
            (Gone::Off, true, Vote::Counts, false),
            (Gone::Off, true, Vote::Unreached, false),
            (Gone::Off, false, Vote::Unreached, true),
            (Gone::Installed, true, Vote::Counts, false),
            (Gone::Installed, true, refused(), true),
        ] {
            let mut it = ShownIsTrue::default();
            it.is(2, Some(gone), 0);
            let said = status(&[("d1", true, Vote::Counts), ("d2", alive, vote)]);
            assert!(it.shown(1, &said, NOTICED_WITHIN).is_ok(), "it could not be noticed yet");
            assert_eq!(it.shown(1, &said, NOTICED_WITHIN + 1).is_ok(), true_later, "{gone:?}: {said:?}");
            it.is(2, None, NOTICED_WITHIN);
            assert!(it.shown(1, &said, 9 * NOTICED_WITHIN).is_ok(), "it is back");
        }
    }

    #[test]
    fn all_is_well_when_every_vote_counts() {
        let mut it = ShownIsTrue::default();
        assert!(it.shown(1, &status(&[("d1", true, Vote::Counts), ("d2", true, Vote::CatchingUp)]), 1).is_ok());
        assert!(!it.says_all_well(1));
        assert!(it.shown(1, &status(&[("d1", true, Vote::Counts), ("d2", true, Vote::Counts)]), 1).is_ok());
        assert!(it.says_all_well(1));
        it.is(1, Some(Gone::Off), 2);
        assert!(!it.says_all_well(1));
    }
}
