use std::sync::Arc;

use openraft::async_runtime::WatchReceiver;
use openraft::raft::TransferLeaderRequest;
use twinrail_common::clock;
use twinrail_failover::Health;
use twinrail_failover::election::{Candidacy, Courtesy, Election, ElectionView, LastLeader, Voter};
use twinrail_proto::domain::{DirectorId, Name};

use super::consensus::Consensus;
use crate::machine::members::Member;

/// Starts an election, in turn with the other survivors, as soon as the rails report the leader dead. This overrides
/// Raft's leader lease, as a leadership transfer does (Raft dissertation, 4.2.3). That lease only protects a live
/// leader from disruption: safety rests on our own leases and epochs, and linearizable reads ask a quorum.
pub(crate) async fn watch_leader(consensus: Arc<Consensus>) {
    let mut election = Election::default();
    let mut metrics = consensus.raft.server_metrics();
    let mut verdicts = consensus.control.verdicts();
    // Once a candidate has stood in vain Raft knows of no leader, and the next one's turn comes all the same.
    let mut last_leader = LastLeader::default();
    let mut courtesy = Courtesy::default();
    loop {
        let vote = consensus.raft.server_metrics().borrow_watched().vote;
        if let Some(candidacy) = consensus.peers.hopeless.take(vote) {
            election.repeat(clock::now());
            courtesy.ignore(candidacy);
        }
        if let Some(lost) = stand_now(&consensus, &mut election, &mut last_leader) {
            stand(&consensus, lost, &mut courtesy).await;
        }
        tokio::select! {
            changed = metrics.changed() => if changed.is_err() { return },
            _ = verdicts.changed() => {}
            () = clock::sleep_until(election.next_deadline()) => {}
        }
    }
}

/// The leader that is lost, if this director's turn has come.
fn stand_now(
    consensus: &Consensus,
    election: &mut Election,
    last_leader: &mut LastLeader,
) -> Option<Option<DirectorId>> {
    let members = consensus.members.all();
    let (leader, voter_ids, ended) = {
        let metrics = consensus.raft.server_metrics();
        let metrics = metrics.borrow_watched();
        let voters: Vec<u64> = metrics.membership_config.membership().voter_ids().collect();
        let ended = metrics.current_leader.filter(|_| *consensus.ended_leadership.lock() == Some(metrics.vote));
        (metrics.current_leader.and_then(|id| consensus.members.name_of(id)), voters, ended)
    };
    let voters: Vec<Voter<'_>> = members
        .iter()
        .filter(|(_, member)| voter_ids.contains(&member.id))
        .map(|(name, member)| voter(consensus, name, member, ended))
        .collect();
    let leader = last_leader.of(&consensus.own, leader.as_ref());
    let view = ElectionView { me: &consensus.own, my_id: DirectorId(consensus.own_id), voters: &voters, leader };
    let lost = view.leader.and_then(|it| members.get(it)).map(|it| DirectorId(it.id));
    election.step(&view, clock::now()).map(|_| lost)
}

/// `ended`: the leader whose process is gone.
fn voter<'a>(consensus: &Consensus, name: &'a Name, member: &Member, ended: Option<u64>) -> Voter<'a> {
    let health = if ended == Some(member.id) { Health::Failed } else { consensus.control.health(name) };
    Voter { name, id: DirectorId(member.id), role: member.role, health }
}

async fn stand(consensus: &Consensus, lost: Option<DirectorId>, courtesy: &mut Courtesy) {
    // Not the metrics' vote: those know what is on disk, and the transfer is only taken with what Raft holds now.
    let Ok(vote) = consensus.raft.with_raft_state(|state| *state.vote_ref()).await else { return };
    let given = Candidacy { term: vote.leader_id.term, candidate: DirectorId(vote.leader_id.node_id) };
    let another = given.candidate != DirectorId(consensus.own_id) && Some(given.candidate) != lost;
    if courtesy.leaves_out(another.then_some(given)) {
        tracing::info!(
            term = given.term,
            to = given.candidate.0,
            "already voted for another candidate; waiting one round"
        );
        return;
    }
    tracing::info!(term = vote.leader_id.term, "leader lost; standing for election");
    let request = TransferLeaderRequest::new(vote, consensus.own_id, None);
    match consensus.raft.handle_transfer_leader(request).await {
        Ok(Ok(())) => {}
        Ok(Err(error)) => {
            tracing::info!(%error, "cannot override the leader's lease; starting a regular election");
            if let Err(error) = consensus.raft.trigger().elect(false).await {
                tracing::warn!(%error, "cannot start an election");
            }
        }
        Err(error) => tracing::warn!(%error, "cannot start an election"),
    }
}
