//! A client's call on its way to the leader, and the possible answers.

use std::time::Duration;

use serde::{Deserialize, Serialize};
use twinrail_proto::domain::{AdapterKind, Name, ResourceKey, ResourceKind, Revision};
use twinrail_raft_store::state::{Applied, Operation, Premise, Rejection, RequestId};

use crate::machine::access::permission::{Denial, Permission};
use crate::reports::clones::ClaimError;

/// What a client wants. An operation is committed as it is; the others need a plan, which the leader makes.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[expect(clippy::large_enum_variant, reason = "nearly all intents are operations")]
pub enum Intent {
    Apply(Operation),
    /// Moves one adapter to another director.
    MoveHome {
        profile: Name,
        kind: AdapterKind,
        adapter: Name,
        to: Name,
        if_match: Option<Revision>,
    },
    /// Redistributes homes over the active directors.
    Rebalance,
    /// The same, by the traffic in the leader's history.
    RebalanceTraffic,
    /// Without `to`, any fit director takes over. `done` names the one that has taken over; only the record is missing.
    TransferLeadership {
        to: Option<Name>,
        done: Option<Name>,
    },
}

impl Intent {
    /// As the client sent it: the same for every attempt, and for every repetition.
    pub fn asked(&self) -> Self {
        match self {
            Self::TransferLeadership { to, done: _ } => Self::TransferLeadership { to: to.clone(), done: None },
            other => other.clone(),
        }
    }

    pub(crate) fn handed_over(self, successor: Name) -> Self {
        match self {
            Self::TransferLeadership { to, done: _ } => Self::TransferLeadership { to, done: Some(successor) },
            other => other,
        }
    }
}

#[derive(Clone, Debug, thiserror::Error, Serialize, Deserialize)]
pub enum CallError {
    #[error(transparent)]
    Rejected(Rejection),
    #[error(
        "no leader for {waited:.1?}: a majority of the voting directors is not available; see `twinrail cluster show`"
    )]
    NoLeader { waited: Duration },
    #[error("the deadline was exceeded, and the change may or may not have been made: retry with the same request ID")]
    DeadlineExceeded,
    #[error(
        "this director's store has changes that the cluster lacks. Use another director, and see this director's log \
         for recovery steps"
    )]
    Parted,
    #[error("{0}")]
    InvalidTarget(String),
    #[error(transparent)]
    Denied(Denial),
    /// Only agents are told that.
    #[error(transparent)]
    Claim(ClaimError),
    #[error("the store of this director failed: {0}")]
    Storage(String),
    /// The call is repeated with its request id before a client hears of it.
    #[error("the leader changed during the request, and the change may or may not have been made")]
    Deposed,
    /// The next leader writes that down before a client hears of it.
    #[error("leadership was transferred to {to}, but the transfer is not recorded yet")]
    HandedOver { to: Name },
    /// Nothing was done.
    #[error("cannot reach the adapter's home, director {home}: {problem}")]
    HomeSilent { home: Name, problem: String },
}

/// A call of the public API on its way to the leader.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct LeaderRequest {
    pub intent: Intent,
    pub request_id: RequestId,
    pub actor: String,
    /// Returns the plan and its predicted effects; changes nothing.
    pub validate_only: bool,
    /// A digest of what the client asked for, where the intent does not tell: it was made from the state as it was just then.
    #[serde(default)]
    pub asked: Option<u64>,
    /// None: no role is needed.
    #[serde(default)]
    pub permit: Option<Permission>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub premise: Option<Premise>,
}

/// The id of a request whose caller gave no id.
pub fn new_request_id() -> RequestId {
    RequestId(uuid::Uuid::new_v4().to_string())
}

/// This director does not lead (any more): nothing was done.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NotLeader;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AskError {
    /// The request reached no leader, so nothing was done.
    NotLeader,
    /// No answer came: it may have been done.
    Lost,
}

pub type Answer = Result<Applied, CallError>;

/// A change that this director may not know.
pub fn unreadable(director: &Name) -> CallError {
    CallError::InvalidTarget(format!(
        "director '{director}' may run a version that does not support this change: upgrade and start it, or remove it"
    ))
}

/// The problem of a stalled director.
pub const NO_LEASE: &str = "is reachable but has no lease: check TCP connectivity between it and the leader";

pub fn unknown(kind: ResourceKind, name: &Name) -> CallError {
    let key = ResourceKey { kind, name: name.clone() };
    CallError::Rejected(Rejection::NotFound { key, field: None })
}
