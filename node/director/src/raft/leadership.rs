//! The transfer of the leadership to another director, before maintenance or on request.

use std::time::Duration;

use openraft::async_runtime::WatchReceiver;
use openraft::raft::{TransferLeaderRequest, VoteRequest};
use twinrail_common::clock;
use twinrail_control::best_leader;
use twinrail_failover::Health;
use twinrail_proto::domain::{Director, DirectorRole, Name, ResourceKind};
use twinrail_proto::grpc::convert::resource_name;
use twinrail_raft_store::raft;
use twinrail_raft_store::state::{Applied, Change, Effect};

use super::calls::{CallError, NO_LEASE, NotLeader, unknown};
use super::consensus::Consensus;
use super::peers::Vote;
use super::stores::ask_for_store;

/// While a successor is asked nothing can be changed. So one that did not take over is left alone for a while.
const ASKED_AGAIN_AFTER: Duration = Duration::from_secs(60);
/// How long a transfer may take before the leader tells the client that it did not come about.
const TRANSFER_TIMEOUT: Duration = Duration::from_secs(2);
/// How long the successor is given before it is asked again.
const ASK_AGAIN: Duration = Duration::from_millis(50);

pub(crate) async fn step_aside_if_nobody_calls(consensus: &Consensus) {
    let answering = consensus.peers.heard(&consensus.voter_ids(), clock::now());
    if !consensus.peers.callers.are_missed(answering, clock::now()) || !consensus.leads() {
        return;
    }
    // With a witness as the leader this director would carry nothing, and there is nobody else who could.
    let fit = |it: &Director| {
        it.role != DirectorRole::Witness
            && consensus.control.health(&it.name) == Health::Alive
            && consensus.vote_of(&it.name, it.id.0) == Vote::Counts
            && consensus.peers.calls_majority(it.id.0)
    };
    let successor = best_leader(&consensus.state.read(), &consensus.own, fit).map(|it| it.name.clone());
    let Some(successor) = successor else { return };
    tracing::warn!(
        %successor,
        "transferring leadership because no other director can connect to this one; check its firewall"
    );
    if !hand_over(consensus, &successor).await {
        consensus.peers.callers.note(clock::now() + ASKED_AGAIN_AFTER);
    }
}

/// Who should lead if this director must not.
pub fn next_leader(consensus: &Consensus) -> Option<Name> {
    let state = consensus.state.read();
    consensus.control.read(|it| it.best_leader(&state)).map(|it| it.name.clone())
}

/// Starts a transfer; returns when another leads or the time is over. Says whether it came about.
pub(crate) async fn hand_over(consensus: &Consensus, to: &Name) -> bool {
    let Some(id) = consensus.members.id_of(to) else { return false };
    tracing::info!(%to, "transferring leadership");
    let handed = tokio::time::timeout(TRANSFER_TIMEOUT, transfer_until_gone(consensus, id));
    let handed = tokio::select! {
        handed = handed => handed.unwrap_or(false),
        () = lost(consensus, to) => false,
    };
    if !handed && consensus.leads() {
        lead_on(consensus, id).await;
    }
    handed
}

/// A leader that has named its successor proposes nothing, whether that one takes over or not. So it ends its term by a vote for the successor, and
/// stands for the next one itself. (Of a leader that votes for itself openraft thinks that it leads on.)
async fn lead_on(consensus: &Consensus, successor: u64) {
    let Ok((vote, last)) = consensus.raft.with_raft_state(|it| (*it.vote_ref(), it.log_ids.last().copied())).await
    else {
        return;
    };
    let next = raft::Vote::new(vote.leader_id.term + 1, successor);
    tracing::info!(term = next.leader_id.term, "the successor did not take over; resuming leadership");
    let request = VoteRequest { leadership_transfer_from: Some(vote), ..VoteRequest::new(next, last) };
    if !consensus.raft.vote(request).await.is_ok_and(|it| it.vote_granted) {
        return;
    }
    let stands = consensus.raft.handle_transfer_leader(TransferLeaderRequest::new(next, consensus.own_id, None)).await;
    if !matches!(stands, Ok(Ok(()))) && consensus.raft.trigger().elect(false).await.is_err() {
        tracing::warn!("cannot start an election");
    }
}

/// Retries, because a successor declines until it has persisted the newest entry, and writes are blocked meanwhile.
async fn transfer_until_gone(consensus: &Consensus, id: u64) -> bool {
    let own = consensus.own_id;
    let mut metrics = consensus.raft.server_metrics();
    loop {
        if consensus.raft.trigger().transfer_leader(id).await.is_err() {
            return false;
        }
        let gone = metrics.wait_until(|it| it.current_leader.is_some_and(|leader| leader != own));
        if let Ok(gone) = tokio::time::timeout(ASK_AGAIN, gone).await {
            return gone.is_ok();
        }
    }
}

/// Returns when this director is lost.
async fn lost(consensus: &Consensus, director: &Name) {
    let mut verdicts = consensus.control.verdicts();
    while consensus.control.health(director) != Health::Failed {
        if verdicts.changed().await.is_err() {
            return;
        }
    }
}

/// Transfers leadership for the API. The next leader records the result: see [`CallError::HandedOver`].
pub(crate) async fn transfer_leadership(
    consensus: &Consensus,
    to: Option<&Name>,
    validate_only: bool,
) -> Result<Result<Applied, CallError>, NotLeader> {
    // What was said of its store a second ago may be out of date.
    if let Some(to) = to.filter(|it| **it != consensus.own)
        && let Some(id) = consensus.members.id_of(to)
    {
        ask_for_store(consensus, to, id).await;
    }
    let target = match choose_successor(consensus, to) {
        Ok(target) => target,
        Err(error) => return Ok(Err(error)),
    };
    let goes = target != consensus.own;
    if validate_only {
        let effects = goes.then(|| succession(consensus, &target)).into_iter().collect();
        return Ok(Ok(Applied { revision: consensus.state.read().revision(), effects, ..Applied::default() }));
    }
    if goes && !hand_over(consensus, &target).await {
        return Ok(Err(CallError::InvalidTarget(format!(
            "director '{target}' did not become the leader within {TRANSFER_TIMEOUT:?}; {} is still the leader",
            consensus.own
        ))));
    }
    Ok(Err(CallError::HandedOver { to: target }))
}

fn choose_successor(consensus: &Consensus, wanted: Option<&Name>) -> Result<Name, CallError> {
    let Some(name) = wanted else {
        let nobody = || {
            CallError::InvalidTarget(
                "no other director can become the leader now; see `twinrail cluster show`".to_owned(),
            )
        };
        return next_leader(consensus).ok_or_else(nobody);
    };
    if *name == consensus.own {
        return Ok(name.clone());
    }
    if !consensus.state.read().directors().contains_key(name) {
        return Err(unknown(ResourceKind::Director, name));
    }
    // One that has come back a moment ago is there, as `cluster show` says.
    match consensus.control.is_alive(name) {
        true => fit_to_lead(consensus, name),
        false => Err(CallError::InvalidTarget(format!("director '{name}' is unreachable on both rails"))),
    }
}

/// It is there; it may have lost what a leader needs.
fn fit_to_lead(consensus: &Consensus, director: &Name) -> Result<Name, CallError> {
    if consensus.control.is_stalled(director) {
        return Err(CallError::InvalidTarget(format!("director '{director}' {NO_LEASE}")));
    }
    let vote = consensus.members.id_of(director).map(|id| consensus.vote_of(director, id));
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

/// The leadership goes from this director to another one.
pub fn succession(consensus: &Consensus, successor: &Name) -> Effect {
    Effect {
        resource: "cluster".to_owned(),
        change: Change::Updated,
        field: Some("leader".to_owned()),
        before: Some(resource_name(ResourceKind::Director, &consensus.own)),
        after: Some(resource_name(ResourceKind::Director, successor)),
    }
}
