//! A network behind a trait object.
//!
//! openraft's core is generic over the network, so it would be compiled in every crate that starts Raft, with that
//! crate's optimisation level. With one network type it is compiled once, here, and is fast in development builds too.

use futures::future::BoxFuture;
use openraft::errors::{RPCError, ReplicationClosed, StreamingError};
use openraft::network::v2::RaftNetworkV2;
use openraft::network::{Backoff, RPCOption, RaftNetworkFactory};
use openraft::raft::{
    AppendEntriesRequest, AppendResult, SnapshotResponse, TransferLeaderRequest, TransferLeaderResponse, VoteRequest,
    VoteResponse,
};

use super::{Peer, Snapshot, TypeConfig as C, Vote};

type Answer<T> = Result<T, RPCError<C>>;
type SnapshotAnswer = Result<SnapshotResponse<C>, StreamingError<C>>;
type Cancel = BoxFuture<'static, ReplicationClosed>;

pub(super) struct Network(Box<dyn DynNetwork>);

pub(super) struct Connection(Box<dyn DynConnection>);

trait DynNetwork: Send + Sync {
    fn connect<'a>(&'a mut self, target: u64, peer: &'a Peer) -> BoxFuture<'a, Connection>;
}

trait DynConnection: Send + Sync {
    fn append(&mut self, rpc: AppendEntriesRequest<C>, option: RPCOption) -> BoxFuture<'_, Answer<AppendResult<C>>>;
    fn ask_vote(&mut self, rpc: VoteRequest<C>, option: RPCOption) -> BoxFuture<'_, Answer<VoteResponse<C>>>;
    fn ask_pre_vote(&mut self, rpc: VoteRequest<C>, option: RPCOption) -> BoxFuture<'_, Answer<VoteResponse<C>>>;
    fn transfer(
        &mut self,
        rpc: TransferLeaderRequest<C>,
        option: RPCOption,
    ) -> BoxFuture<'_, Answer<TransferLeaderResponse<C>>>;
    fn snapshot(
        &mut self,
        vote: Vote,
        snapshot: Snapshot,
        cancel: Cancel,
        option: RPCOption,
    ) -> BoxFuture<'_, SnapshotAnswer>;
    fn pauses(&self) -> Option<Backoff>;
}

impl Network {
    pub fn new(network: impl RaftNetworkFactory<C, Network: RaftNetworkV2<C, SnapshotData = Vec<u8>>>) -> Self {
        Self(Box::new(network))
    }
}

impl<N: RaftNetworkFactory<C, Network: RaftNetworkV2<C, SnapshotData = Vec<u8>>>> DynNetwork for N {
    fn connect<'a>(&'a mut self, target: u64, peer: &'a Peer) -> BoxFuture<'a, Connection> {
        Box::pin(async move { Connection(Box::new(self.new_client(target, peer).await)) })
    }
}

impl<N: RaftNetworkV2<C, SnapshotData = Vec<u8>>> DynConnection for N {
    fn append(&mut self, rpc: AppendEntriesRequest<C>, option: RPCOption) -> BoxFuture<'_, Answer<AppendResult<C>>> {
        Box::pin(self.append_entries(rpc, option))
    }

    fn ask_vote(&mut self, rpc: VoteRequest<C>, option: RPCOption) -> BoxFuture<'_, Answer<VoteResponse<C>>> {
        Box::pin(self.vote(rpc, option))
    }

    fn ask_pre_vote(&mut self, rpc: VoteRequest<C>, option: RPCOption) -> BoxFuture<'_, Answer<VoteResponse<C>>> {
        Box::pin(self.pre_vote(rpc, option))
    }

    fn transfer(
        &mut self,
        rpc: TransferLeaderRequest<C>,
        option: RPCOption,
    ) -> BoxFuture<'_, Answer<TransferLeaderResponse<C>>> {
        Box::pin(self.transfer_leader(rpc, option))
    }

    fn snapshot(
        &mut self,
        vote: Vote,
        snapshot: Snapshot,
        cancel: Cancel,
        option: RPCOption,
    ) -> BoxFuture<'_, SnapshotAnswer> {
        Box::pin(self.full_snapshot(vote, snapshot, cancel, option))
    }

    fn pauses(&self) -> Option<Backoff> {
        self.backoff()
    }
}

impl RaftNetworkFactory<C> for Network {
    type Network = Connection;

    async fn new_client(&mut self, target: u64, peer: &Peer) -> Connection {
        self.0.connect(target, peer).await
    }
}

/// `stream_append` keeps its default, which calls `append_entries`.
impl RaftNetworkV2<C> for Connection {
    type SnapshotData = Vec<u8>;

    async fn append_entries(&mut self, rpc: AppendEntriesRequest<C>, option: RPCOption) -> Answer<AppendResult<C>> {
        self.0.append(rpc, option).await
    }

    async fn vote(&mut self, rpc: VoteRequest<C>, option: RPCOption) -> Answer<VoteResponse<C>> {
        self.0.ask_vote(rpc, option).await
    }

    async fn pre_vote(&mut self, rpc: VoteRequest<C>, option: RPCOption) -> Answer<VoteResponse<C>> {
        self.0.ask_pre_vote(rpc, option).await
    }

    async fn transfer_leader(
        &mut self,
        rpc: TransferLeaderRequest<C>,
        option: RPCOption,
    ) -> Answer<TransferLeaderResponse<C>> {
        self.0.transfer(rpc, option).await
    }

    async fn full_snapshot(
        &mut self,
        vote: Vote,
        snapshot: Snapshot,
        cancel: impl Future<Output = ReplicationClosed> + Send + 'static,
        option: RPCOption,
    ) -> SnapshotAnswer {
        self.0.snapshot(vote, snapshot, Box::pin(cancel), option).await
    }

    fn backoff(&self) -> Option<Backoff> {
        self.0.pauses()
    }
}
