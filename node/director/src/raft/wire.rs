//! Our own forms of the Raft messages whose types change between releases of openraft. Directors of two releases
//! exchange them during a rolling upgrade.

use openraft::raft::{AppendEntriesRequest, AppendError, AppendResult, VoteRequest};
use serde::{Deserialize, Serialize};
use twinrail_raft_store::raft::{LogId, TypeConfig, Vote};

#[derive(Debug, PartialEq, Serialize, Deserialize)]
pub struct VoteMessage {
    vote: Vote,
    last_log_id: Option<LogId>,
    /// The voter does not wait for its leader's lease to end. No read relies on that lease.
    leadership_transfer: bool,
}

impl VoteMessage {
    pub fn new(request: &VoteRequest<TypeConfig>) -> Self {
        let &VoteRequest { vote, last_log_id, leadership_transfer_from } = request;
        Self { vote, last_log_id, leadership_transfer: leadership_transfer_from.is_some() }
    }

    /// The request for a voter whose present vote is `own`.
    pub fn request(self, own: Vote) -> VoteRequest<TypeConfig> {
        let Self { vote, last_log_id, leadership_transfer } = self;
        VoteRequest { vote, last_log_id, leadership_transfer_from: leadership_transfer.then_some(own) }
    }
}

#[derive(Debug, PartialEq, Serialize, Deserialize)]
pub enum AppendAnswer {
    Success,
    Conflict,
    HigherVote(Vote),
}

impl AppendAnswer {
    pub fn new(result: AppendResult<TypeConfig>) -> Self {
        match result {
            Ok(_) => Self::Success,
            Err(AppendError::Conflict { log_id: _, hint: _ }) => Self::Conflict,
            Err(AppendError::HigherVote(vote)) => Self::HigherVote(vote),
        }
    }

    /// `None`: the answer is a conflict, but the request has no previous entry that could cause one.
    pub fn result(self, request: &AppendEntriesRequest<TypeConfig>) -> Option<AppendResult<TypeConfig>> {
        Some(match self {
            Self::Success => Ok(request.last_log_id()),
            Self::Conflict => Err(AppendError::Conflict { log_id: request.prev_log_id?, hint: None }),
            Self::HigherVote(vote) => Err(AppendError::HigherVote(vote)),
        })
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{json, to_value};

    use super::*;

    /// The encoding between directors has the same names and structure as JSON.
    #[test]
    fn the_messages_have_the_form_of_0_5() {
        let vote = Vote::new(2, 1);
        let written_vote = json!({ "leader_id": { "term": 2, "node_id": 1 }, "committed": false });
        let transfer = VoteRequest { vote, last_log_id: None, leadership_transfer_from: Some(Vote::new(1, 3)) };
        assert_eq!(
            to_value(VoteMessage::new(&transfer)).unwrap(),
            json!({ "vote": written_vote, "last_log_id": null, "leadership_transfer": true })
        );
        assert_eq!(
            to_value([AppendAnswer::Success, AppendAnswer::Conflict, AppendAnswer::HigherVote(vote)]).unwrap(),
            json!(["Success", "Conflict", { "HigherVote": written_vote }])
        );
    }
}
