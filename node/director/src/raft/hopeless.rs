//! Candidates that cannot win an election. This director does not wait for them.

use openraft::raft::{VoteRequest, VoteResponse};
use parking_lot::Mutex;
use twinrail_failover::election::Candidacy;
use twinrail_proto::domain::DirectorId;
use twinrail_raft_store::raft::{TypeConfig, Vote};

/// The latest candidate that cannot win, because its log is shorter than this director's, but that denied its vote
/// because it campaigned in the same or a later term. openraft then abandons our candidacy regardless of other votes.
#[derive(Debug, Default)]
pub struct Hopeless(Mutex<Option<Vote>>);

impl Hopeless {
    /// What a director answered to this candidate.
    pub fn hear(&self, director: u64, asked: &VoteRequest<TypeConfig>, answer: &VoteResponse<TypeConfig>) {
        let stands = !answer.vote.committed && answer.vote.leader_id.node_id == director;
        if stands && answer.vote > asked.vote && answer.last_log_id < asked.last_log_id {
            *self.0.lock() = Some(answer.vote);
        }
    }

    /// Its candidacy, once, when this director has taken over its term.
    pub fn take(&self, own: Vote) -> Option<Candidacy> {
        let vote = self.0.lock().take_if(|it| *it == own)?;
        Some(Candidacy { term: vote.leader_id.term, candidate: DirectorId(vote.leader_id.node_id) })
    }
}
