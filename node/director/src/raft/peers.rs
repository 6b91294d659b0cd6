//! The history of the other directors' logs, collected once a second: the id of each store, the end of its log, and the time there.
//!
//! The vote of a reinstalled machine does not count, although Raft lists it. An operator must see that before stopping
//! another director.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::Notify;
use twinrail_common::clock;
use twinrail_failover::Moment;
use twinrail_proto::domain::{Name, UnixMillis};
use twinrail_proto::grpc::internal::v1::StoredChange;
use twinrail_raft_store::state::{Branch, Vocabulary};

use super::high_water::Position;
use super::{Callers, HighWater, History, Hopeless, Settled};

/// What was said longer ago counts for nothing.
const FRESH: Duration = Duration::from_secs(4);
/// The lag, in entries, at which a director counts as catching up. Some lag is normal under load.
const FAR_BEHIND: u64 = 1_000;

/// What a director can do for the quorum.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Vote {
    Counts,
    /// It has none yet, or does not use it: others have what it lacks.
    CatchingUp,
    /// The vote does not count. The text gives the cause and the remedy.
    Refused(String),
    Unreached,
}

#[derive(Default)]
pub struct Peers {
    pub(super) told: Mutex<BTreeMap<u64, Told>>,
    /// What time it was for the cluster when its clocks were last compared. This machine's may be set at any moment.
    pub(super) compared: Mutex<Option<(UnixMillis, Moment)>>,
    /// What they say of this one.
    pub high_water: Arc<HighWater>,
    /// Whether there is a cluster with them.
    pub settled: Settled,
    /// Whether the leader's log and this one are of one history.
    pub history: History,
    /// When others called this one.
    pub callers: Callers,
    pub hopeless: Arc<Hopeless>,
    /// They belong to another one, which this director should join.
    pub other_branch: Notify,
}

#[derive(Default)]
pub(super) struct Told {
    pub(super) last: Option<(Moment, Answer)>,
    /// The furthest that this director has seen its log.
    pub(super) seen: u64,
    /// The newest entry that it was seen to have applied.
    pub(super) applied: Position,
    /// By how many milliseconds its clock is ahead of this director's.
    pub(super) ahead: Option<i64>,
    /// Whether it follows a leader, or leads; None: it does not say.
    pub(super) follows: Option<bool>,
    /// How many that vote answer it, itself among them, and how many vote.
    pub(super) hears: (u32, u32),
    /// None: it has not answered yet, or it refuses this director.
    pub(super) vocabulary: Option<Vocabulary>,
    /// The other cluster that it has belonged to for some seconds.
    pub(super) elsewhere: Option<Elsewhere>,
    /// The other cluster to which it belongs, and will: it has changes that this one lacks.
    pub(super) stays: Option<Elsewhere>,
}

#[derive(Clone)]
pub struct Elsewhere {
    pub branches: Vec<Branch>,
    pub voters: u32,
    /// How many of them that director hears, itself among them.
    pub heard: u32,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Answer {
    At {
        applied: u64,
        last: u64,
    },
    /// Of the log of another cluster.
    Elsewhere,
    /// Its store has this change, which this one should have, and lacks.
    Parted(StoredChange),
    /// A director of a release that does not say it.
    Silent,
    Refused(String),
}

impl Peers {
    /// `None`: the director has not reported since this one started.
    pub fn vocabulary_of(&self, id: u64) -> Option<Vocabulary> {
        self.told.lock().get(&id)?.vocabulary
    }

    /// Forgets the directors that are no longer listed.
    pub fn retain(&self, is_listed: impl Fn(u64) -> bool) {
        self.told.lock().retain(|id, _| is_listed(*id));
    }

    /// Whether that director's vote is rejected, according to its last response.
    pub fn is_refused(&self, id: u64) -> bool {
        self.told.lock().get(&id).is_some_and(|told| matches!(told.vote(0, clock::now()), Vote::Refused(_)))
    }

    /// By how many milliseconds their clocks are ahead of this one.
    pub(super) fn clocks_ahead(&self, now: Moment) -> Vec<i64> {
        self.told.lock().values().filter_map(|it| it.ahead(now)).collect()
    }

    /// The other clusters to which directors have belonged for some seconds.
    pub fn elsewhere(&self) -> Vec<Elsewhere> {
        self.told.lock().values().filter_map(|it| it.elsewhere.clone()).collect()
    }

    /// Whether most who vote in another cluster are there, and stay in it. One is enough that hears the others, where a cable is cut.
    pub fn majority_stays_elsewhere(&self, now: Moment) -> bool {
        let told = self.told.lock();
        let there = || told.values().filter(|it| it.is_fresh(now)).filter_map(|it| it.stays.as_ref());
        there().any(|it| {
            let here = there().filter(|other| other.branches == it.branches).count();
            it.voters > 1 && 2 * here.max(it.heard as usize) > it.voters as usize
        })
    }

    /// Whether most voters have diverged from this director, as another cluster or with other changes.
    pub fn have_left(&self, voters: &BTreeSet<u64>, now: Moment) -> bool {
        let gone = |it: &Told| it.is_fresh(now) && matches!(it.last, Some((_, Answer::Elsewhere | Answer::Parted(_))));
        2 * self.told.lock().iter().filter(|(id, it)| voters.contains(id) && gone(it)).count() > voters.len()
    }

    /// Whether that director is there, and takes no changes: its leader does not reach it, or its disk stands still.
    pub fn follows_nobody(&self, id: u64) -> bool {
        self.settled.is_led(clock::now()) && self.told.lock().get(&id).is_some_and(|it| it.follows == Some(false))
    }

    /// Whether that director said last that a majority answers it.
    pub(super) fn calls_majority(&self, id: u64) -> bool {
        self.told.lock().get(&id).is_some_and(|Told { hears: (answer, vote), .. }| 2 * answer > *vote)
    }

    /// How many of these say that they belong to this cluster.
    pub fn heard(&self, voters: &BTreeSet<u64>, now: Moment) -> usize {
        let here = |it: &Told| it.is_fresh(now) && matches!(it.last, Some((_, Answer::At { .. })));
        self.told.lock().iter().filter(|(id, it)| voters.contains(id) && here(it)).count()
    }
}

impl Told {
    pub(super) fn hear(&mut self, answer: Answer, now: Moment) {
        // Of its log the end may still be taken back.
        if let Answer::At { applied, .. } = answer {
            self.seen = self.seen.max(applied);
        }
        self.last = Some((now, answer));
    }

    pub(super) fn lacked(&self) -> Option<StoredChange> {
        match &self.last {
            Some((_, Answer::Parted(change))) => Some(*change),
            _ => None,
        }
    }

    fn is_fresh(&self, now: Moment) -> bool {
        self.last.as_ref().is_some_and(|(at, _)| now.since(*at) < FRESH)
    }

    /// This machine's clock may have been set since one that is gone was compared with it.
    fn ahead(&self, now: Moment) -> Option<i64> {
        self.ahead.filter(|_| self.is_fresh(now))
    }

    pub(super) fn vote(&self, own: u64, now: Moment) -> Vote {
        match &self.last {
            Some((at, answer)) if now.since(*at) < FRESH => match answer {
                Answer::At { last, .. } if *last < self.seen || last + FAR_BEHIND < own => Vote::CatchingUp,
                Answer::At { .. } | Answer::Silent => Vote::Counts,
                Answer::Refused(problem) => Vote::Refused(problem.clone()),
                Answer::Parted(_) => Vote::Refused(
                    "its store has changes that this cluster lacks; a majority may have been rolled back to older \
                     copies. See its log for recovery steps"
                        .to_owned(),
                ),
                Answer::Elsewhere => Vote::Refused(
                    "it belongs to another cluster, created from a recovered or restored store. See its log for \
                     recovery steps"
                        .to_owned(),
                ),
            },
            _ => Vote::Unreached,
        }
    }
}

/// Of the director that says this.
pub const LEFT_BEHIND: &str = "it has diverged from most other directors. See its log for recovery steps, and query \
     another director for the cluster's status";

pub fn has_lost_its_store(director: &Name) -> String {
    format!(
        "its store is not the one registered for its ID, so its vote does not count. Check that its `data_dir` is \
         correct and the disk is mounted. If the store is permanently lost, run `twinrail director remove {director}` \
         and add the director with a new ID. After quorum loss, see \"Most directors have lost their stores\" in \
         docs/how-to/recovery.md"
    )
}

/// How many more voters may be lost while a majority of them is left.
pub fn losses_tolerated<'a>(votes: impl Iterator<Item = &'a Vote>) -> usize {
    let (all, counted) = votes.fold((0, 0), |(all, counted), it| (all + 1, counted + usize::from(*it == Vote::Counts)));
    counted.saturating_sub(all / 2 + 1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_a_vote_is_worth() {
        let at = |seconds: u64| Moment::from_nanos(seconds * 1_000_000_000);
        let refused = || Answer::Refused("anew".to_owned());
        let here = |applied| Answer::At { applied, last: applied };
        for (what, answers, own, expected) in [
            ("nobody has asked it", vec![], 10, Vote::Unreached),
            ("it follows", vec![here(10)], 12, Vote::Counts),
            ("it is some behind", vec![here(10)], 900, Vote::Counts),
            ("it is far behind", vec![here(10)], 2_000, Vote::CatchingUp),
            ("it was set back", vec![here(10), here(5)], 10, Vote::CatchingUp),
            ("it has heard of no commit yet", vec![here(10), Answer::At { applied: 9, last: 10 }], 10, Vote::Counts),
            ("and has caught up", vec![here(10), here(5), here(11)], 11, Vote::Counts),
            ("a former release", vec![Answer::Silent], 10, Vote::Counts),
            ("installed anew", vec![here(10), refused()], 10, Vote::Refused("anew".to_owned())),
        ] {
            let mut told = Told::default();
            answers.into_iter().for_each(|answer| told.hear(answer, at(1)));
            assert_eq!(told.vote(own, at(2)), expected, "{what}");
            assert_eq!(told.vote(own, at(60)), Vote::Unreached, "{what}, long ago");
        }
    }

    #[test]
    fn a_director_is_left_behind_by_most_and_not_by_one() {
        let (peers, now, voters) = (Peers::default(), Moment::from_millis(9), (1..4).collect());
        let say = |id, answer| peers.told.lock().entry(id).or_default().hear(answer, now);
        say(2, Answer::Elsewhere);
        say(3, Answer::At { applied: 1, last: 1 });
        assert!(!peers.have_left(&voters, now));
        say(3, Answer::Parted(StoredChange::default()));
        assert!(peers.have_left(&voters, now) && !peers.have_left(&voters, Moment::from_millis(60_000)));
    }

    #[test]
    fn the_clock_of_a_director_that_is_gone_says_nothing() {
        let at = |seconds: u64| Moment::from_nanos(seconds * 1_000_000_000);
        let mut told = Told { ahead: Some(7), ..Told::default() };
        assert_eq!(told.ahead(at(1)), None);
        told.hear(Answer::Silent, at(1));
        assert_eq!((told.ahead(at(2)), told.ahead(at(60))), (Some(7), None));
    }

    #[test]
    fn a_majority_of_those_that_vote_must_be_left() {
        use Vote::{CatchingUp, Counts, Unreached};
        for (votes, tolerated) in [
            (&[Counts][..], 0),
            (&[Counts, Counts], 0),
            (&[Counts, Counts, Counts], 1),
            (&[Counts, Counts, Unreached], 0),
            (&[Counts, Counts, CatchingUp], 0),
            (&[Counts, Counts, Vote::Refused(String::new())], 0),
            (&[Counts, Unreached, Unreached], 0),
            (&[Counts, Counts, Counts, Counts, Counts], 2),
        ] {
            assert_eq!(losses_tolerated(votes.iter()), tolerated, "{votes:?}");
        }
    }
}
