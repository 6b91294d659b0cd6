//! The Raft group and the replicated list of directors.
//!
//! A new director is listed first, and votes once it has caught up. A director that is removed loses its vote and its
//! lease first, and then leaves the list. So every voter has an address, a move between servers waits for every director
//! that may carry, and a machine can be switched off as soon as its removal is answered.

use std::collections::{BTreeMap, BTreeSet};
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
use crate::cluster::core::{Core, SharedCore};
use crate::machine::control::Leaving;

/// The maximum lag, in entries, at which a new director becomes a voter.
const CAUGHT_UP: u64 = 100;
/// How often the two lists are compared beside the times when something changed.
const COMPARE_EVERY: Duration = Duration::from_secs(1);

pub(crate) async fn follow_directors(core: SharedCore) {
    let (mut applied, mut raft, mut verdicts) =
        (core.state.applied(), core.raft.server_metrics(), core.control.verdicts());
    loop {
        tokio::select! {
            Ok(()) = applied.changed() => {}
            Ok(()) = raft.changed() => {}
            Ok(()) = verdicts.changed() => {}
            () = tokio::time::sleep(COMPARE_EVERY) => {}
        }
        if core.leads()
            && let Err(error) = step(&core).await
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
    fn of(core: &Core) -> Self {
        let metrics = core.raft.metrics();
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

async fn step(core: &Core) -> Result<(), Box<dyn std::error::Error + Send + Sync>> {
    if core.due_change().is_none() {
        return Ok(());
    }
    let _changing = core.voters.lock().await;
    // What a former leader wrote down is applied first: a director whose removal is committed gets no vote again.
    let Ok(revision) = core.read_index().await else { return Ok(()) };
    core.applied(revision).await;
    if let Some(change) = core.due_change() {
        tracing::info!(%change, "changing the Raft membership");
        core.raft.change_membership(change, false).await?;
    }
    Ok(())
}

/// A director that has neither vote nor lease, and gets none before this is dropped.
pub struct Revoked<'a> {
    _leaving: Leaving<'a>,
    _changing: MutexGuard<'a, ()>,
}

impl Core {
    /// The ids of the voters, as far as this director knows.
    pub fn voter_ids(&self) -> BTreeSet<u64> {
        let metrics = self.raft.server_metrics();
        metrics.borrow_watched().membership_config.membership().voter_ids().collect()
    }

    /// The index of the newest one in this director's log.
    pub fn newest_entry(&self) -> u64 {
        self.raft.metrics().borrow_watched().last_log_index.unwrap_or(0)
    }

    /// Whether this director is the only voter.
    pub fn votes_alone(&self) -> bool {
        self.voter_ids() == BTreeSet::from([self.own_id])
    }

    fn due_change(&self) -> Option<ChangeMembers<u64, Peer>> {
        let (wanted, claimed): (BTreeSet<u64>, BTreeSet<u64>) = {
            let state = self.state.read();
            // The name is written down last: before it, the list of directors is not whole.
            state.cluster()?;
            let directors = || state.directors().values().map(|it| &it.value);
            let claimed = directors().filter(|it| it.store_id.is_some()).map(|it| it.id.0);
            (directors().map(|it| it.id.0).collect(), claimed.collect())
        };
        // A vote belongs to a store, so that a director that returns without its store is detected.
        due(&Group::of(self), &wanted, |id| claimed.contains(&id) && self.reaches(id))
    }

    fn reaches(&self, id: u64) -> bool {
        let name = self.members.name_of(id);
        id == self.own_id || name.is_some_and(|name| self.control.health(&name) == Health::Alive)
    }

    /// One that speaks may have another store than the one that votes.
    fn counts_on(&self, id: u64) -> bool {
        self.reaches(id) && !self.peers.is_refused(id)
    }

    /// Before a director's removal is committed: takes its vote, and waits until its lease has certainly ended. While the guard is
    /// held it gets neither back.
    pub(crate) async fn revoke(&self, command: &Command) -> Result<Result<Option<Revoked<'_>>, CallError>, NotLeader> {
        let Operation::DeleteDirector { name, .. } = &command.operation else { return Ok(Ok(None)) };
        let changing = self.voters.lock().await;
        // What is refused anyway takes nothing from anybody.
        if self.state.read().preview(command).is_err() {
            return Ok(Ok(None));
        }
        let rest = match self.voters_without(name) {
            Ok(rest) => rest,
            Err(problem) => return Ok(Err(problem)),
        };
        if *name == self.own {
            return self.leave_it_to_another().await;
        }
        if let Some(rest) = rest
            && let Err(error) = self.set_voters(rest).await?
        {
            return Ok(Err(error));
        }
        let leaving = self.control.withhold_lease(name);
        while let Err(left) = self.control.lease_ended(self.term(), name) {
            tokio::time::sleep(left).await;
        }
        Ok(Ok(Some(Revoked { _leaving: leaving, _changing: changing })))
    }

    async fn set_voters(&self, voters: BTreeSet<u64>) -> Result<Result<(), CallError>, NotLeader> {
        tracing::info!(?voters, "revoking a director's vote before removing it");
        // A new leader may change the membership only after it has committed an entry of its own.
        self.applied(self.read_index().await?).await;
        match self.raft.change_membership(voters, false).await {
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
    pub fn voters_without(&self, director: &Name) -> Result<Option<BTreeSet<u64>>, CallError> {
        let mut rest = Group::of(self).voters;
        if !self.members.id_of(director).is_some_and(|id| rest.remove(&id)) {
            return Ok(None);
        }
        let (reached, missing): (Vec<u64>, Vec<u64>) = rest.iter().partition(|id| self.counts_on(**id));
        if reached.len() > rest.len() / 2 {
            return Ok(Some(rest));
        }
        let names = missing.into_iter().filter_map(|id| Some(self.members.name_of(id)?.to_string()));
        Err(CallError::InvalidTarget(format!(
            "cannot remove director '{director}', because the cluster would lose its quorum: first start or remove {}",
            names.collect::<Vec<_>>().join(", ")
        )))
    }

    /// A leader does not vote itself out: the next one does that, when it is asked again.
    async fn leave_it_to_another<T>(&self) -> Result<Result<T, CallError>, NotLeader> {
        match self.best_leader() {
            Some(successor) if self.hand_over(&successor).await => Err(NotLeader),
            _ => Ok(Err(CallError::InvalidTarget(format!(
                "director '{}' is the leader, and no other director took over: try again when another director is \
                 healthy",
                self.own
            )))),
        }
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
