use std::sync::Arc;
use std::sync::atomic::Ordering;

use openraft::async_runtime::WatchReceiver;
use openraft::raft::{AppendEntriesRequest, VoteRequest};
use serde::{Deserialize, Serialize};
use tokio_stream::{Stream, StreamExt};
use tonic::metadata::{Ascii, MetadataValue};
use tonic::{Request, Response, Status, Streaming};
use twinrail_common::clock::{self, unix_millis};
use twinrail_common::link::{DIRECTOR_KEY, STORE_KEY};
use twinrail_proto::domain::Revision;
use twinrail_proto::grpc::internal::v1::raft_service_server::{RaftService, RaftServiceServer};
use twinrail_proto::grpc::internal::v1::{
    DescribeStoreRequest, DescribeStoreResponse, NetworkReport, Payload, StoredChange, Term,
};
use twinrail_raft_store::raft::{LogId, Snapshot, SnapshotMeta, TypeConfig, Vote};
use twinrail_raft_store::state::Vocabulary;
use twinrail_raft_store::store::{check_snapshot, snapshot_state};

use super::branch::{read_branches, write_branches};
use super::codec::{decode, encode};
use super::consensus::Consensus;
use super::high_water::{APPLIED_KEY, HOLDS_KEY, Position};
use super::history::parted_logs;
use super::wire::{AppendAnswer, VoteMessage};
use super::{branch, history};

/// The largest message of the internal services: an append of the most entries that openraft batches.
pub const MAX_MESSAGE: usize = 64 << 20;
/// How a snapshot is cut for the wire.
pub const SNAPSHOT_PIECE: usize = 1 << 20;
/// The largest snapshot that is taken: a leader that sends more is broken, and memory is not endless.
const MAX_SNAPSHOT: usize = 1 << 30;

/// What stands before the pieces of a snapshot.
#[derive(Serialize, Deserialize)]
pub struct SnapshotHeader {
    pub vote: Vote,
    pub meta: SnapshotMeta,
}

/// The receiving side of Raft between directors. Every answer says of which store it is: a candidate or leader counts none
/// of a machine that has lost, or never had, the store that claimed its id.
pub struct RaftEndpoint {
    consensus: Arc<Consensus>,
    store_id: MetadataValue<Ascii>,
}

impl RaftEndpoint {
    pub fn service(consensus: Arc<Consensus>) -> RaftServiceServer<Self> {
        let endpoint = Self { store_id: consensus.store_id.parse().expect("it was sent in headers before"), consensus };
        RaftServiceServer::new(endpoint).max_decoding_message_size(MAX_MESSAGE).max_encoding_message_size(MAX_MESSAGE)
    }

    fn answer<T: Serialize>(&self, what: &'static str, answer: &T) -> Result<Response<Payload>, Status> {
        Ok(self.signed(encode(what, answer)?))
    }

    fn signed<T>(&self, answer: T) -> Response<T> {
        let mut response = Response::new(answer);
        response.metadata_mut().insert(STORE_KEY, self.store_id.clone());
        response
    }

    /// Whether it comes from a director of the same cluster. One without a state takes whatever it gets.
    fn check_branch<T>(&self, request: &Request<T>) -> Result<(), Status> {
        let Consensus { cluster, state, peers, .. } = &*self.consensus;
        let own = {
            let state = state.read();
            state.cluster().map(|_| state.branch())
        };
        let is_ahead = state.voters() > 1 && index_in(request, APPLIED_KEY) < state.applied().borrow().0;
        match own {
            Some(own) => branch::check(request, cluster, own, is_ahead),
            None => peers.history.first_branch.check(request, cluster, clock::now()),
        }
    }

    /// Of a director that leads alone, from an old copy of its store: whether its snapshot lacks changes that are here.
    fn check_snapshot_of(&self, alone: bool, data: &[u8]) -> Result<(), Status> {
        if !alone || self.consensus.state.voters() < 2 {
            return Ok(());
        }
        let theirs = snapshot_state(data).map_err(|error| Status::data_loss(error.to_string()))?;
        if self.consensus.state.read().would_lose_to(&theirs) { Err(parted_logs()) } else { Ok(()) }
    }

    /// The leader of the cluster that this director belongs to, if that has lived for a while, or 0.
    fn settled_leader(&self) -> u64 {
        let leader = self.consensus.raft.server_metrics().borrow_watched().current_leader;
        leader.filter(|_| self.consensus.peers.settled.lasts(clock::now())).unwrap_or(0)
    }

    /// The request of a candidate that openraft may vote for.
    async fn electable(
        &self,
        what: &'static str,
        request: &Request<Payload>,
    ) -> Result<VoteRequest<TypeConfig>, Status> {
        let peers = &self.consensus.peers;
        if !peers.history.looked_around.load(Ordering::Relaxed) {
            return Err(Status::unavailable(
                "this director has just started and is still checking for another cluster",
            ));
        }
        self.check_branch(request)?;
        let candidate_has = index_in(request, APPLIED_KEY).max(index_in(request, HOLDS_KEY));
        peers.high_water.check(self.consensus.newest_entry(), candidate_has)?;
        let message: VoteMessage = decode(what, request.get_ref())?;
        let rpc =
            message.request(self.consensus.raft.with_raft_state(|state| *state.vote_ref()).await.map_err(failed)?);
        peers.high_water.check_candidate(position(rpc.last_log_id), clock::now())?;
        Ok(rpc)
    }
}

pub fn position(last: Option<LogId>) -> Position {
    last.map_or((0, 0, 0), |it| (it.committed_leader_id().term, it.committed_leader_id().node_id, it.index))
}

/// As an answer has it.
pub fn read_position(term: Option<Term>, index: u64) -> Position {
    term.map_or((0, 0, 0), |it| (it.number, it.leader, index))
}

fn term_of((number, leader, _): Position) -> Option<Term> {
    Some(Term { number, leader })
}

/// The index of a log entry in a header, or 0 if the sender did not set it.
fn index_in<T>(request: &Request<T>, key: &str) -> u64 {
    request.metadata().get(key).and_then(|it| it.to_str().ok()?.parse().ok()).unwrap_or(0)
}

/// tonic ends a stream that its sender gave up as though it were complete.
async fn receive_snapshot(
    mut pieces: impl Stream<Item = Result<Payload, Status>> + Unpin,
) -> Result<(SnapshotHeader, Vec<u8>), Status> {
    let first = pieces.next().await.ok_or_else(|| Status::invalid_argument("the snapshot has no header"))??;
    let header = decode("a snapshot header", &first)?;
    let mut data = Vec::new();
    while let Some(piece) = pieces.next().await {
        data.extend_from_slice(&piece?.data);
        if data.len() > MAX_SNAPSHOT {
            return Err(Status::resource_exhausted(format!("the snapshot exceeds {MAX_SNAPSHOT} bytes")));
        }
    }
    check_snapshot(&data).map_err(|error| Status::data_loss(error.to_string()))?;
    Ok((header, data))
}

fn failed(error: impl std::fmt::Display) -> Status {
    Status::internal(format!("the Raft request failed: {error}"))
}

#[tonic::async_trait]
impl RaftService for RaftEndpoint {
    async fn append_entries(&self, request: Request<Payload>) -> Result<Response<Payload>, Status> {
        self.check_branch(&request)?;
        let rpc: AppendEntriesRequest<TypeConfig> = decode("an append", request.get_ref())?;
        self.consensus.peers.history.check_leader(&self.consensus.raft, &rpc).await?;
        let answer = AppendAnswer::new(self.consensus.raft.append_entries(rpc).await.map_err(failed)?);
        if !matches!(answer, AppendAnswer::HigherVote(_)) {
            self.consensus.peers.settled.note(clock::now());
        }
        self.answer("an append's answer", &answer)
    }

    async fn vote(&self, request: Request<Payload>) -> Result<Response<Payload>, Status> {
        let rpc = self.electable("a vote request", &request).await?;
        let answer = self.consensus.raft.vote(rpc).await.map_err(failed)?;
        self.answer("a vote", &answer)
    }

    async fn pre_vote(&self, request: Request<Payload>) -> Result<Response<Payload>, Status> {
        let rpc = self.electable("a pre-vote request", &request).await?;
        let answer = self.consensus.raft.pre_vote(rpc).await.map_err(failed)?;
        self.answer("a pre-vote", &answer)
    }

    async fn transfer_leader(&self, request: Request<Payload>) -> Result<Response<Payload>, Status> {
        self.check_branch(&request)?;
        let rpc = decode("a leadership transfer", request.get_ref())?;
        let answer = self.consensus.raft.handle_transfer_leader(rpc).await.map_err(failed)?;
        self.answer("a transfer's answer", &answer)
    }

    async fn install_snapshot(&self, request: Request<Streaming<Payload>>) -> Result<Response<Payload>, Status> {
        self.check_branch(&request)?;
        let alone = branch::is_alone(&request);
        let (SnapshotHeader { vote, meta }, data) = receive_snapshot(request.into_inner()).await?;
        self.check_snapshot_of(alone, &data)?;
        let snapshot = Snapshot { meta, snapshot: data };
        let answer = self.consensus.raft.install_full_snapshot(vote, snapshot).await.map_err(failed)?;
        self.answer("a snapshot's answer", &answer)
    }

    async fn describe_store(
        &self,
        request: Request<DescribeStoreRequest>,
    ) -> Result<Response<DescribeStoreResponse>, Status> {
        let Consensus { directors, raft, state, peers, .. } = &*self.consensus;
        let &DescribeStoreRequest { seen, branch, lacks, newest: theirs, ref branches } = request.get_ref();
        let asking = request.metadata().get(DIRECTOR_KEY).and_then(|it| it.to_str().ok()?.parse().ok());
        if branch == state.read().branch() {
            peers.callers.note(clock::now());
            peers.high_water.remember(seen, self.consensus.newest_entry());
        }
        // This store may be another one by now.
        let is_here = |it: StoredChange| state.read().has_change(Revision(it.revision), it.at);
        if let Some(asking) = asking
            && lacks.is_some_and(is_here)
            && !peers.settled.is_led(clock::now())
        {
            peers.history.is_lacked_by(asking, state.voters(), clock::now());
        }
        let parted = branch == state.read().branch() && history::lacks(state, theirs);
        let (newest, removed, would_lose, own) = {
            let state = state.read();
            let removed = state.removed_directors().map(|it| it.0).collect();
            (state.newest_change(), removed, state.would_lose(&read_branches(branches)), state.branches().to_vec())
        };
        let used = raft.is_initialized().await.map_err(failed)?;
        let last_applied = raft.metrics().borrow_watched().last_applied;
        let last = raft.with_raft_state(|it| it.log_ids.last().copied()).await.map_err(failed)?;
        let report = directors.own();
        Ok(self.signed(DescribeStoreResponse {
            used,
            applied: last_applied.map_or(0, |it| it.index),
            applied_in: term_of(position(last_applied)),
            newest: newest.map(|(revision, at)| StoredChange { revision: revision.0, at }),
            last: position(last).2,
            last_in: term_of(position(last)),
            votes: peers.history.looked_around.load(Ordering::Relaxed),
            hears: peers.history.hears.load(Ordering::Relaxed),
            follows: Some(peers.settled.is_led(clock::now())),
            leader: self.settled_leader(),
            clock: unix_millis(),
            disk_used: report.disk_used,
            version: report.version.clone(),
            network: Some(NetworkReport::clone(&report.network)),
            carrier: report.datapath.clone(),
            security: report.security.into(),
            vocabulary: Vocabulary::NEWEST.0,
            branches: write_branches(&own),
            stays: would_lose || peers.history.stays.load(Ordering::Relaxed),
            parted,
            removed,
            voters: raft.metrics().borrow_watched().membership_config.membership().voter_ids().count() as u32,
        }))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_snapshot_that_was_given_up_on_the_way_does_not_count() {
        let header = SnapshotHeader { vote: Vote::new(1, 1), meta: SnapshotMeta::default() };
        let header = encode("a header", &header).expect("it can be written");
        let piece = Payload { data: vec![1; 100] };
        for pieces in [vec![header.clone()], vec![header, piece]] {
            let answer = receive_snapshot(tokio_stream::iter(pieces.into_iter().map(Ok))).await;
            assert_eq!(answer.map(|it| it.1).map_err(|it| it.code()), Err(tonic::Code::DataLoss));
        }
    }
}
