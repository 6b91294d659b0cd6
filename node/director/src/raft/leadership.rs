//! The transfer of the leadership to another director, before maintenance or on request.

use std::time::Duration;

use openraft::async_runtime::WatchReceiver;
use openraft::raft::{TransferLeaderRequest, VoteRequest};
use twinrail_common::clock;
use twinrail_control::best_leader;
use twinrail_failover::Health;
use twinrail_proto::domain::{Director, DirectorRole, Name, ResourceKind};
use twinrail_raft_store::raft;
use twinrail_raft_store::state::Applied;

use super::calls::{CallError, NotLeader};
use super::peers::Vote;
use crate::cluster::calls::planning::{NO_LEASE, unknown};
use crate::cluster::core::Core;

/// While a successor is asked nothing can be changed. So one that did not take over is left alone for a while.
const ASKED_AGAIN_AFTER: Duration = Duration::from_secs(60);
/// How long a transfer may take before the leader tells the client that it did not come about.
const TRANSFER_TIMEOUT: Duration = Duration::from_secs(2);
/// How long the successor is given before it is asked again.
const ASK_AGAIN: Duration = Duration::from_millis(50);

impl Core {
    pub(crate) async fn step_aside_if_nobody_calls(&self) {
        let answering = self.peers.heard(&self.voter_ids(), clock::now());
        if !self.peers.callers.are_missed(answering, clock::now()) || !self.leads() {
            return;
        }
        // With a witness as the leader this director would carry nothing, and there is nobody else who could.
        let fit = |it: &Director| {
            it.role != DirectorRole::Witness
                && self.control.health(&it.name) == Health::Alive
                && self.vote_of(&it.name, it.id.0) == Vote::Counts
                && self.peers.calls_majority(it.id.0)
        };
        let successor = best_leader(&self.state.read(), &self.own, fit).map(|it| it.name.clone());
        let Some(successor) = successor else { return };
        tracing::warn!(
            %successor,
            "transferring leadership because no other director can connect to this one; check its firewall"
        );
        if !self.hand_over(&successor).await {
            self.peers.callers.note(clock::now() + ASKED_AGAIN_AFTER);
        }
    }

    /// Who should lead if this director must not.
    pub fn best_leader(&self) -> Option<Name> {
        let state = self.state.read();
        self.control.read(|it| it.best_leader(&state)).map(|it| it.name.clone())
    }

    /// Starts a transfer; returns when another leads or the time is over. Says whether it came about.
    pub(crate) async fn hand_over(&self, to: &Name) -> bool {
        let Some(id) = self.members.id_of(to) else { return false };
        tracing::info!(%to, "transferring leadership");
        let handed = tokio::time::timeout(TRANSFER_TIMEOUT, self.transfer_until_gone(id));
        let handed = tokio::select! {
            handed = handed => handed.unwrap_or(false),
            () = self.lost(to) => false,
        };
        if !handed && self.leads() {
            self.lead_on(id).await;
        }
        handed
    }

    /// A leader that has named its successor proposes nothing, whether that one takes over or not. So it ends its term by a vote for the successor, and
    /// stands for the next one itself. (Of a leader that votes for itself openraft thinks that it leads on.)
    async fn lead_on(&self, successor: u64) {
        let Ok((vote, last)) = self.raft.with_raft_state(|it| (*it.vote_ref(), it.log_ids.last().copied())).await
        else {
            return;
        };
        let next = raft::Vote::new(vote.leader_id.term + 1, successor);
        tracing::info!(term = next.leader_id.term, "the successor did not take over; resuming leadership");
        let request = VoteRequest { leadership_transfer_from: Some(vote), ..VoteRequest::new(next, last) };
        if !self.raft.vote(request).await.is_ok_and(|it| it.vote_granted) {
            return;
        }
        let stands = self.raft.handle_transfer_leader(TransferLeaderRequest::new(next, self.own_id, None)).await;
        if !matches!(stands, Ok(Ok(()))) && self.raft.trigger().elect(false).await.is_err() {
            tracing::warn!("cannot start an election");
        }
    }

    /// Retries, because a successor declines until it has persisted the newest entry, and writes are blocked meanwhile.
    async fn transfer_until_gone(&self, id: u64) -> bool {
        let own = self.own_id;
        let mut metrics = self.raft.server_metrics();
        loop {
            if self.raft.trigger().transfer_leader(id).await.is_err() {
                return false;
            }
            let gone = metrics.wait_until(|it| it.current_leader.is_some_and(|leader| leader != own));
            if let Ok(gone) = tokio::time::timeout(ASK_AGAIN, gone).await {
                return gone.is_ok();
            }
        }
    }

    /// Returns when this director is lost.
    async fn lost(&self, director: &Name) {
        let mut verdicts = self.control.verdicts();
        while self.control.health(director) != Health::Failed {
            if verdicts.changed().await.is_err() {
                return;
            }
        }
    }

    /// Transfers leadership for the API. The next leader records the result: see [`CallError::HandedOver`].
    pub(crate) async fn transfer_leadership(
        &self,
        to: Option<&Name>,
        validate_only: bool,
    ) -> Result<Result<Applied, CallError>, NotLeader> {
        // What was said of its store a second ago may be out of date.
        if let Some(to) = to.filter(|it| **it != self.own)
            && let Some(id) = self.members.id_of(to)
        {
            self.ask_for_store(to, id).await;
        }
        let target = match self.successor(to) {
            Ok(target) => target,
            Err(error) => return Ok(Err(error)),
        };
        let goes = target != self.own;
        if validate_only {
            let effects = goes.then(|| self.succession(&target)).into_iter().collect();
            return Ok(Ok(Applied { revision: self.state.read().revision(), effects, ..Applied::default() }));
        }
        if goes && !self.hand_over(&target).await {
            return Ok(Err(CallError::InvalidTarget(format!(
                "director '{target}' did not become the leader within {TRANSFER_TIMEOUT:?}; {} is still the leader",
                self.own
            ))));
        }
        Ok(Err(CallError::HandedOver { to: target }))
    }

    fn successor(&self, wanted: Option<&Name>) -> Result<Name, CallError> {
        let Some(name) = wanted else {
            let nobody = || {
                CallError::InvalidTarget(
                    "no other director can become the leader now; see `twinrail cluster show`".to_owned(),
                )
            };
            return self.best_leader().ok_or_else(nobody);
        };
        if *name == self.own {
            return Ok(name.clone());
        }
        if !self.state.read().directors().contains_key(name) {
            return Err(unknown(ResourceKind::Director, name));
        }
        // One that has come back a moment ago is there, as `cluster show` says.
        match self.control.is_alive(name) {
            true => self.fit_to_lead(name),
            false => Err(CallError::InvalidTarget(format!("director '{name}' is unreachable on both rails"))),
        }
    }

    /// It is there; it may have lost what a leader needs.
    fn fit_to_lead(&self, director: &Name) -> Result<Name, CallError> {
        if self.control.is_stalled(director) {
            return Err(CallError::InvalidTarget(format!("director '{director}' {NO_LEASE}")));
        }
        let vote = self.members.id_of(director).map(|id| self.vote_of(director, id));
        match vote {
            Some(Vote::CatchingUp) => Err(CallError::InvalidTarget(format!(
                "director '{director}' has not caught up with the others yet: try again in a moment"
            ))),
            Some(Vote::Refused(problem)) => {
                Err(CallError::InvalidTarget(format!("director '{director}' cannot lead: {problem}")))
            }
            Some(Vote::Counts | Vote::Unreached) | None => Ok(director.clone()),
        }
    }
}
