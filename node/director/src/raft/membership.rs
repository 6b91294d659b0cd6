//! The Raft group and the replicated list of directors.
//!
//! A new director is listed first, and votes once it has caught up. A director that is removed loses its vote and its
//! lease first, and then leaves the list. So every voter has an address, a move between servers waits for every director
//! that may carry, and a machine can be switched off as soon as its removal is answered.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use openraft::ChangeMembers;
use openraft::async_runtime::WatchReceiver;
use openraft::errors::{ClientWriteError, RaftError};
use tokio::sync::MutexGuard;
use twinrail_failover::Health;
use twinrail_proto::domain::Name;
use twinrail_raft_store::raft::Peer;
use twinrail_raft_store::state::{Command, Operation};

use super::calls::{CallError, NotLeader};
use super::consensus::Consensus;
use super::leadership::{hand_over, next_leader};
use crate::machine::control::Leaving;

/// The maximum lag, in entries, at which a new director becomes a voter.
const CAUGHT_UP: u64 = 100;
/// How often the two lists are compared beside the times when something changed.
const COMPARE_EVERY: Duration = Duration::from_secs(1);

pub(crate) async fn follow_directors(consensus: Arc<Consensus>) {
    let (mut applied, mut raft, mut verdicts) =
        (consensus.state.applied(), consensus.raft.server_metrics(), consensus.control.verdicts());
    loop {
        tokio::select! {
            Ok(()) = applied.changed() => {}
            Ok(()) = raft.changed() => {}
            Ok(()) = verdicts.changed() => {}
            () = tokio::time::sleep(COMPARE_EVERY) => {}
        }
        if consensus.leads()
            && let Err(error) = step(&consensus).await
        {
            tracing::warn!(%error, "cannot change the Raft membership yet");
            tokio::time::sleep(COMPARE_EVERY).await;
        }
    }
}

/// The Raft group as it is now, on the leader.
struct Group {
    voters: BTreeSet<u64>,
    /// Voters and learners.
    members: BTreeSet<u64>,
    /// A change of voters was begun and not ended: majorities of the former and of the next ones must agree to everything.
    between: bool,
    newest: u64,
    matched: BTreeMap<u64, u64>,
}

impl Group {
    fn of(consensus: &Consensus) -> Self {
        let metrics = consensus.raft.metrics();
        let metrics = metrics.borrow_watched();
        let membership = metrics.membership_config.membership();
        let matched = metrics.replication.iter().flatten();
        Self {
            voters: membership.voter_ids().collect(),
            members: membership.nodes().map(|(id, _)| *id).collect(),
            between: membership.get_joint_config().len() > 1,
            newest: metrics.last_log_index.unwrap_or(0),
            matched: matched.filter_map(|(id, log)| Some((*id, log.as_ref()?.index))).collect(),
        }
    }
}

/// The first change that is due, if any.
fn due(group: &Group, wanted: &BTreeSet<u64>, reaches: impl Fn(u64) -> bool) -> Option<ChangeMembers<u64, Peer>> {
    if let Some(&id) = wanted.difference(&group.members).next() {
        return Some(ChangeMembers::AddNodes([(id, Peer::default())].into()));
    }
    // One that was never reached has matched nothing: a vote for it would only make the quorum larger.
    let caught_up =
        |id: &&u64| reaches(**id) && group.matched.get(id).is_some_and(|matched| matched + CAUGHT_UP >= group.newest);
    let mut target: BTreeSet<u64> = group.voters.intersection(wanted).copied().collect();
    target.extend(wanted.difference(&group.voters).filter(caught_up));
    if (target != group.voters || group.between) && !target.is_empty() {
        return Some(ChangeMembers::ReplaceAllVoters(target));
    }
    let gone: BTreeSet<u64> = group.members.difference(wanted).copied().collect();
    (!gone.is_empty()).then_some(ChangeMembers::RemoveNodes(gone))
}

async fn step(consensus: &Consensus) -> Result<(), Box<dyn std::error::Error + Send + Sync>> {
    if due_change(consensus).is_none() {
        return Ok(());
    }
    let _changing = consensus.voters.lock().await;
    // What a former leader wrote down is applied first: a director whose removal is committed gets no vote again.
    let Ok(revision) = consensus.read_index().await else { return Ok(()) };
    consensus.applied(revision).await;
    if let Some(change) = due_change(consensus) {
        tracing::info!(%change, "changing the Raft membership");
        consensus.raft.change_membership(change, false).await?;
    }
    Ok(())
}

/// A director that has neither vote nor lease, and gets none before this is dropped.
pub struct Revoked<'a> {
    _leaving: Leaving<'a>,
    _changing: MutexGuard<'a, ()>,
}

fn due_change(consensus: &Consensus) -> Option<ChangeMembers<u64, Peer>> {
    let (wanted, claimed): (BTreeSet<u64>, BTreeSet<u64>) = {
        let state = consensus.state.read();
        // The name is written down last: before it, the list of directors is not whole.
        state.cluster()?;
        let directors = || state.directors().values().map(|it| &it.value);
        let claimed = directors().filter(|it| it.store_id.is_some()).map(|it| it.id.0);
        (directors().map(|it| it.id.0).collect(), claimed.collect())
    };
    // A vote belongs to a store, so that a director that returns without its store is detected.
    due(&Group::of(consensus), &wanted, |id| claimed.contains(&id) && is_reached(consensus, id))
}

fn is_reached(consensus: &Consensus, id: u64) -> bool {
    let name = consensus.members.name_of(id);
    id == consensus.own_id || name.is_some_and(|name| consensus.control.health(&name) == Health::Alive)
}

/// One that speaks may have another store than the one that votes.
fn counts_on(consensus: &Consensus, id: u64) -> bool {
    is_reached(consensus, id) && !consensus.peers.is_refused(id)
}

/// Before a director's removal is committed: takes its vote, and waits until its lease has certainly ended. While the guard is
/// held it gets neither back.
pub(crate) async fn revoke<'a>(
    consensus: &'a Consensus,
    command: &Command,
) -> Result<Result<Option<Revoked<'a>>, CallError>, NotLeader> {
    let Operation::DeleteDirector { name, .. } = &command.operation else { return Ok(Ok(None)) };
    let changing = consensus.voters.lock().await;
    // What is refused anyway takes nothing from anybody.
    if consensus.state.read().preview(command).is_err() {
        return Ok(Ok(None));
    }
    let rest = match voters_without(consensus, name) {
        Ok(rest) => rest,
        Err(problem) => return Ok(Err(problem)),
    };
    if *name == consensus.own {
        return leave_it_to_another(consensus).await;
    }
    if let Some(rest) = rest
        && let Err(error) = set_voters(consensus, rest).await?
    {
        return Ok(Err(error));
    }
    let leaving = consensus.control.withhold_lease(name);
    while let Err(left) = consensus.control.lease_ended(consensus.term(), name) {
        tokio::time::sleep(left).await;
    }
    Ok(Ok(Some(Revoked { _leaving: leaving, _changing: changing })))
}

async fn set_voters(consensus: &Consensus, voters: BTreeSet<u64>) -> Result<Result<(), CallError>, NotLeader> {
    tracing::info!(?voters, "revoking a director's vote before removing it");
    // A new leader may change the membership only after it has committed an entry of its own.
    consensus.applied(consensus.read_index().await?).await;
    match consensus.raft.change_membership(voters, false).await {
        Ok(_) => Ok(Ok(())),
        Err(RaftError::APIError(ClientWriteError::ForwardToLeader(_))) => Err(NotLeader),
        Err(RaftError::APIError(error)) => {
            tracing::warn!(%error, "cannot change the Raft membership yet");
            Ok(Err(CallError::Deposed))
        }
        Err(RaftError::Fatal(error)) => Ok(Err(CallError::Storage(error.to_string()))),
    }
}

/// The voters that remain without this director, or `None` if it is not a voter. They must be able to form a
/// quorum.
pub fn voters_without(consensus: &Consensus, director: &Name) -> Result<Option<BTreeSet<u64>>, CallError> {
    let mut rest = Group::of(consensus).voters;
    if !consensus.members.id_of(director).is_some_and(|id| rest.remove(&id)) {
        return Ok(None);
    }
    let (reached, missing): (Vec<u64>, Vec<u64>) = rest.iter().partition(|id| counts_on(consensus, **id));
    if reached.len() > rest.len() / 2 {
        return Ok(Some(rest));
    }
    let names = missing.into_iter().filter_map(|id| Some(consensus.members.name_of(id)?.to_string()));
    Err(CallError::InvalidTarget(format!(
        "cannot remove director '{director}', because the cluster would lose its quorum: first start or remove {}",
        names.collect::<Vec<_>>().join(", ")
    )))
}

/// A leader does not vote itself out: the next one does that, when it is asked again.
async fn leave_it_to_another<T>(consensus: &Consensus) -> Result<Result<T, CallError>, NotLeader> {
    match next_leader(consensus) {
        Some(successor) if hand_over(consensus, &successor).await => Err(NotLeader),
        _ => Ok(Err(CallError::InvalidTarget(format!(
            "director '{}' is the leader, and no other director took over: try again when another director is \
             healthy",
            consensus.own
        )))),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ids<const N: usize>(ids: [u64; N]) -> BTreeSet<u64> {
        ids.into()
    }

    #[test]
    fn each_list_of_directors_and_the_change_that_it_asks_for() {
        let group = |voters: &[u64], learners: &[u64], between| Group {
            voters: voters.iter().copied().collect(),
            members: voters.iter().chain(learners).copied().collect(),
            between,
            newest: 1000,
            matched: [(1, 1000), (2, 1000), (3, 990), (4, 10)].into(),
        };
        let cases = [
            ("nothing is due", group(&[1, 2], &[], false), ids([1, 2]), None),
            ("a new one learns first", group(&[1, 2], &[], false), ids([1, 2, 3]), Some("AddNodes({3: Peer")),
            ("it votes when it has caught up", group(&[1, 2], &[3], false), ids([1, 2, 3]), Some("{1, 2, 3}")),
            ("and not before", group(&[1, 2], &[4], false), ids([1, 2, 4]), None),
            ("nor while it is not reached", group(&[1, 2], &[5], false), ids([1, 2, 5]), None),
            ("a change that was begun is ended", group(&[1, 2, 3], &[], true), ids([1, 2, 3]), Some("{1, 2, 3}")),
            ("nobody learns who is on no list", group(&[1, 2], &[4], false), ids([1, 2]), Some("RemoveNodes({4})")),
        ];
        for (what, group, wanted, expected) in cases {
            let change = due(&group, &wanted, |id| id != 5).map(|it| format!("{it:?}"));
            match (&change, expected) {
                (None, None) => {}
                (Some(change), Some(expected)) if change.contains(expected) => {}
                _ => panic!("{what}: {change:?}, not {expected:?}"),
            }
        }
    }
}
