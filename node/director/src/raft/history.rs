//! The check that a leader's log and this one share one history. Raft assumes that, but logs can diverge when stores
//! are rolled back, and openraft would mix them.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::time::Duration;

use openraft::RaftState;
use openraft::entry::RaftEntry;
use openraft::raft::AppendEntriesRequest;
use openraft::type_config::alias::LeaderIdOf;
use parking_lot::Mutex;
use tonic::Status;
use twinrail_common::clock;
use twinrail_failover::Moment;
use twinrail_proto::domain::Revision;
use twinrail_proto::grpc::internal::v1::{DescribeStoreResponse, StoredChange};
use twinrail_raft_store::raft::{LogId, Raft, TypeConfig};
use twinrail_raft_store::store::StateView;

use super::branch::{FirstBranch, read_branches};

/// A leader tries again sooner than that.
const FORGIVEN_AFTER: Duration = Duration::from_secs(5);

/// What is known of it.
#[derive(Default)]
pub struct History {
    pub first_branch: FirstBranch,
    /// This director has seen which clusters there are, and votes.
    pub looked_around: AtomicBool,
    /// See [`Environment::stays`](crate::process::assembly::Environment::stays).
    pub stays: AtomicBool,
    /// How many that vote in this cluster this director hears, itself among them.
    pub hears: AtomicU32,
    /// The newest leader that is known to have all that is committed here.
    agrees_with: Mutex<Option<LeaderIdOf<TypeConfig>>>,
    /// One that is not, and when it tried last.
    parted_from: Mutex<Option<(u64, Moment)>>,
    /// Directors that lack changes which are here, and when they said so last.
    lacking: Mutex<BTreeMap<u64, Moment>>,
    /// Whether the recovery advice has been logged.
    advised: AtomicBool,
}

impl History {
    /// Rejects a leader whose log conflicts with the entries applied here, which means that one store is an old copy.
    /// Not following that leader lets the others elect one that has their changes.
    pub async fn check_leader(&self, raft: &Raft, rpc: &AppendEntriesRequest<TypeConfig>) -> Result<(), Status> {
        let (leader, now) = (*rpc.vote.leader_id(), clock::now());
        if *self.agrees_with.lock() == Some(leader) {
            return Ok(());
        }
        let vote = rpc.vote;
        let theirs: Vec<LogId> = rpc.prev_log_id.into_iter().chain(rpc.entries.iter().map(RaftEntry::log_id)).collect();
        // A deposed leader has uncommitted entries until it learns of its successor. openraft handles that case.
        let compare = move |own: &RaftState<TypeConfig>| {
            let leads = vote >= *own.vote_ref();
            leads.then(|| compare_logs(own.local_committed().copied(), |index| own.log_ids.get(index), &theirs))
        };
        let verdict = raft.with_raft_state(compare).await.map_err(|error| Status::internal(error.to_string()))?;
        let Some(verdict) = verdict else { return Ok(()) };
        match verdict {
            Some(true) => {
                *self.agrees_with.lock() = Some(leader);
                return Ok(());
            }
            Some(false) => self.part_from(leader.node_id, now),
            None => {}
        }
        let parted = *self.parted_from.lock();
        let refused = parted.is_some_and(|(it, tried)| it == leader.node_id && now.since(tried) < FORGIVEN_AFTER);
        if refused { Err(parted_logs()) } else { Ok(()) }
    }

    fn part_from(&self, leader: u64, now: Moment) {
        let former = self.parted_from.lock().replace((leader, now));
        if former.is_none_or(|(it, _)| it != leader) {
            tracing::warn!(
                leader,
                "the leader's log has diverged from this director's log: one of the two stores is an older copy"
            );
        }
    }

    /// Another director lacks changes that are here, and this one belongs to no cluster. Where most do, an operator is told, once for each process.
    pub fn is_lacked_by(&self, director: u64, voters: usize, now: Moment) {
        let mut lacking = self.lacking.lock();
        lacking.retain(|_, said| now.since(*said) < FORGIVEN_AFTER);
        lacking.insert(director, now);
        if 2 * lacking.len() > voters && !self.advised.swap(true, Ordering::Relaxed) {
            tracing::error!(
                "the other directors were rolled back to older copies of their stores, and lack changes that this \
                 store has. To discard these changes, see \"One director has lost its store\" in \
                 docs/how-to/recovery.md. To keep them, stop all directors, run `twinrail cluster recover` here, and \
                 start the others with an empty data_dir"
            );
        }
    }
}

pub fn parted_logs() -> Status {
    Status::failed_precondition("the Raft logs have diverged: one of the two stores is an older copy")
}

/// Whether the log of a leader has all that is committed here; None: these entries of it do not tell. openraft takes it for granted.
fn compare_logs(committed: Option<LogId>, own: impl Fn(u64) -> Option<LogId>, theirs: &[LogId]) -> Option<bool> {
    let committed = committed?.index();
    if theirs.iter().any(|it| it.index() >= committed && own(it.index()) == Some(*it)) {
        return Some(true);
    }
    let newest = theirs.iter().rev().find(|it| it.index() <= committed)?;
    own(newest.index()).filter(|own| own != newest).map(|_| false)
}

/// What another director compares its store with.
pub(crate) fn newest_change(state: &StateView) -> Option<StoredChange> {
    state.read().newest_change().map(|(revision, at)| StoredChange { revision: revision.0, at })
}

/// Whether this store has diverged: it has applied at least as far as this change, but does not contain it.
pub(crate) fn lacks(state: &StateView, change: Option<StoredChange>) -> bool {
    let applied = *state.applied().borrow();
    change.is_some_and(|it| applied.0 >= it.revision && !state.read().has_change(Revision(it.revision), it.at))
}

/// Whether the newest change of one of the two stores is not of the history that the other one has. None: neither has applied enough to say.
pub(crate) fn has_parted(state: &StateView, theirs: &DescribeStoreResponse) -> Option<bool> {
    if theirs.parted {
        return Some(true);
    }
    let Some(StoredChange { revision, at }) = theirs.newest else { return Some(false) };
    let applied = *state.applied().borrow();
    let state = state.read();
    let other_branch = read_branches(&theirs.branches) != state.branches();
    if other_branch || applied < Revision(revision) {
        return other_branch.then_some(false);
    }
    Some(!state.has_change(Revision(revision), at))
}

#[cfg(test)]
mod tests {
    use openraft::vote::RaftLeaderIdExt;

    use super::*;

    #[test]
    fn an_operator_is_told_what_to_do_where_most_lack_changes() {
        let (history, at) = (History::default(), Moment::from_millis);
        for (director, now, told) in [(1, 0, false), (1, 1_000, false), (2, 9_000, false), (1, 9_500, true)] {
            history.is_lacked_by(director, 3, at(now));
            assert_eq!(history.advised.load(Ordering::Relaxed), told, "{director} at {now}");
        }
    }

    #[test]
    fn a_leader_has_all_that_is_committed_or_is_not_followed() {
        let id = |(term, index)| LogId::new(LeaderIdOf::<TypeConfig>::new_committed(term, 1), index);
        // Committed up to 5, and one entry more.
        let own = |index| [(1, 4), (1, 5), (1, 6)].into_iter().find(|it| it.1 == index).map(id);
        for (what, theirs, expected) in [
            ("it goes on after the last entry", &[(1, 6), (2, 7)][..], Some(true)),
            ("it replaces what was never committed", &[(1, 5), (2, 6)], Some(true)),
            ("it sends the same again, and more", &[(1, 4), (1, 5), (2, 6)], Some(true)),
            ("it has others in their place", &[(1, 3), (2, 4), (2, 5)], Some(false)),
            ("it has others, and less", &[(1, 3), (2, 4)], Some(false)),
            ("only what is older", &[(1, 4)], None),
            ("what was purged here", &[(1, 2)], None),
            ("what comes later", &[(2, 8)], None),
        ] {
            let theirs: Vec<LogId> = theirs.iter().copied().map(id).collect();
            assert_eq!(compare_logs(Some(id((1, 5))), own, &theirs), expected, "{what}");
            assert_eq!(compare_logs(None, own, &theirs), None, "nothing is committed here");
        }
    }
}
