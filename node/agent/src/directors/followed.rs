//! The revision and epoch that this server follows, reported to directors that are behind. Example: the server followed
//! a recovered cluster that has ended, and all assignments of the surviving former cluster look old.

use std::collections::BTreeSet;
use std::time::Duration;

use parking_lot::Mutex;
use twinrail_failover::Moment;
use twinrail_failover::agent::Memory;
use twinrail_proto::domain::{Name, Revision};

/// Who spoke a moment ago may still live.
const SILENT_FOR: Duration = Duration::from_secs(3);

#[derive(Debug, Default)]
pub struct Followed(Mutex<Inner>);

#[derive(Debug, Default)]
struct Inner {
    /// When something was accepted last.
    heard: Option<Moment>,
    /// Directors that have told nothing but what is older than what is followed.
    behind: BTreeSet<Name>,
    /// What is followed: the revision, and the highest epoch.
    newest: (u64, u64),
}

impl Followed {
    /// A director has told an assignment of this revision, and the agent has looked at it.
    pub fn hear(&self, memory: &Memory, from: &Name, revision: Revision, now: Moment) {
        let mut inner = self.0.lock();
        inner.newest = (memory.revision.0, memory.epochs.values().max().map_or(0, |it| it.0));
        if revision >= memory.revision {
            inner.behind.remove(from);
            inner.heard = Some(now);
        } else {
            inner.heard.get_or_insert(now);
            inner.behind.insert(from.clone());
        }
    }

    /// Zeros: nothing is wrong.
    pub fn get(&self, now: Moment) -> (u64, u64) {
        let inner = self.0.lock();
        let silent = inner.heard.is_some_and(|at| now.since(at) > SILENT_FOR);
        if silent && !inner.behind.is_empty() { inner.newest } else { (0, 0) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn it_is_said_when_a_director_tells_only_what_is_older() {
        let (followed, at) = (Followed::default(), Moment::from_millis);
        let memory = |revision| Memory { revision: Revision(revision), ..Memory::default() };
        let [one, other] = ["d1", "d2"].map(|it| Name::new(it).unwrap());
        followed.hear(&memory(9), &other, Revision(9), at(0));
        followed.hear(&memory(9), &one, Revision(7), at(1_000));
        assert_eq!(followed.get(at(2_000)), (0, 0), "the other one may live");
        assert_eq!(followed.get(at(5_000)), (9, 0));
        followed.hear(&memory(10), &other, Revision(10), at(6_000));
        assert_eq!(followed.get(at(7_000)), (0, 0), "it is there");
        assert_eq!(followed.get(at(10_000)), (10, 0), "and belongs to no cluster any more, maybe");
        followed.hear(&memory(12), &one, Revision(12), at(11_000));
        assert_eq!(followed.get(at(60_000)), (0, 0));
    }
}
