//! The openraft type configuration: log entries, members, and the response to an applied entry.

use std::collections::BTreeMap;
use std::net::SocketAddr;

use openraft::type_config::alias;
use serde::{Deserialize, Serialize};
use twinrail_proto::domain::Rail;

use crate::proposal::Proposal;
use crate::state::Outcome;

openraft::declare_raft_types!(
    /// Directors are numbered by `DirectorId`, log entries carry a [`Proposal`], and applying one answers an [`Outcome`]:
    /// a rejection is an answer like any other. Entries of Raft's own answer an empty `Applied` with their index.
    pub TypeConfig:
        D = Proposal,
        R = Outcome,
        NodeId = u64,
        Node = Peer,
        AsyncRuntime = openraft_rt_tokio::TokioRuntime,
);

pub type Entry = alias::EntryOf<TypeConfig>;
pub type LogId = alias::LogIdOf<TypeConfig>;
pub type Vote = alias::VoteOf<TypeConfig>;
pub type LogState = openraft::storage::LogState<TypeConfig>;
pub type StoredMembership = alias::StoredMembershipOf<TypeConfig>;
pub type SnapshotMeta = alias::SnapshotMetaOf<TypeConfig>;
pub type Snapshot = alias::SnapshotOf<TypeConfig, Vec<u8>>;

/// Where a director's Raft service is reached: one address on each rail. A rail that is not there is not used.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Peer {
    pub addresses: BTreeMap<Rail, SocketAddr>,
}

impl Peer {
    pub fn on(&self, rail: Rail) -> Option<SocketAddr> {
        self.addresses.get(&rail).copied()
    }
}
