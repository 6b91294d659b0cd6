use std::future::Future;
use std::sync::Arc;
use std::time::{Duration, Instant};

use openraft::errors::{RPCError, ReplicationClosed, StreamingError, Timeout, Unreachable};
use openraft::network::v2::RaftNetworkV2;
use openraft::network::{Backoff, RPCOption, RPCTypes, RaftNetworkFactory};
use openraft::raft::{
    AppendEntriesRequest, AppendResult, SnapshotResponse, TransferLeaderRequest, TransferLeaderResponse, VoteRequest,
    VoteResponse,
};
use serde::Serialize;
use serde::de::DeserializeOwned;
use tonic::transport::Channel;
use twinrail_common::clock;
use twinrail_common::link::{Identity, LinkError, Links, STORE_KEY, TARGET_KEY};
use twinrail_common::telemetry::log_throttle::LogThrottle;
use twinrail_proto::domain::{Name, Revision};
use twinrail_proto::grpc::internal::v1::raft_service_client::RaftServiceClient;
use twinrail_proto::grpc::internal::v1::{DescribeStoreRequest, Payload};
use twinrail_raft_store::raft::{Peer, Snapshot, TypeConfig, Vote};
use twinrail_raft_store::store::StateView;

use super::branch;
use super::codec::{decode, encode};
use super::high_water::{APPLIED_KEY, HOLDS_KEY, HighWater};
use super::history::{has_parted, newest_change};
use super::hopeless::Hopeless;
use super::service::{MAX_MESSAGE, SNAPSHOT_PIECE, SnapshotHeader, position};
use super::wire::{AppendAnswer, VoteMessage};
use crate::machine::members::Members;

/// The shortest time that an append may take: the disk of a follower stalls for up to 50 ms now and then, and an append
/// that is given up is sent again.
const APPEND_TIMEOUT: Duration = Duration::from_millis(500);
/// A snapshot of the largest state allowed, over a loaded rail.
const SNAPSHOT_TIMEOUT: Duration = Duration::from_secs(60);
/// Each is read from the disk and sent whole: not at once again to a director that is there and did not take it.
const SNAPSHOT_AGAIN: Duration = Duration::from_secs(2);

/// Makes openraft's connections to other directors.
#[derive(Clone)]
pub struct Network {
    pub own: u64,
    pub links: Links,
    pub identity: Identity,
    pub members: Members,
    pub state: StateView,
    /// What was told of answers that count for nothing.
    pub told: Arc<LogThrottle>,
    pub high_water: Arc<HighWater>,
    pub hopeless: Arc<Hopeless>,
    pub cluster: Arc<str>,
}

/// Of an answer of a director with another store than the one that claimed its id: the one that did.
pub(crate) fn foreign_store(state: &StateView, director: &Name, answering: &str) -> Option<String> {
    let state = state.read();
    let claimed = state.directors().get(director)?.value.store_id.as_deref()?;
    (claimed != answering).then(|| claimed.to_owned())
}

/// The connection to one director.
pub struct Connection {
    target: u64,
    network: Network,
    /// Its store was compared with this one, and it has answered ever since.
    same_history: bool,
    /// The newest committed entry that it has acknowledged. A store that lacks it is told so before it is caught up.
    seen: u64,
}

impl RaftNetworkFactory<TypeConfig> for Network {
    type Network = Connection;

    async fn new_client(&mut self, target: u64, _node: &Peer) -> Connection {
        Connection { target, network: self.clone(), same_history: false, seen: 0 }
    }
}

impl Connection {
    fn peer(&self) -> Result<Name, RPCError<TypeConfig>> {
        let unknown = || Unreachable::from_string(format!("no director has the id {}", self.target)).into();
        self.network.members.name_of(self.target).ok_or_else(unknown)
    }

    /// A request names its target, because a removed director may still run at an address that belongs to another one now.
    fn request<T>(&self, message: T) -> tonic::Request<T> {
        let mut request = self.network.identity.request(message);
        request.metadata_mut().insert(TARGET_KEY, self.target.into());
        let Revision(applied) = *self.network.state.applied().borrow();
        request.metadata_mut().insert(APPLIED_KEY, applied.into());
        request.metadata_mut().insert(HOLDS_KEY, self.network.high_water.holds().into());
        // One lock at a time.
        let branch = self.network.state.read().branch();
        let voters = self.network.state.voters();
        branch::set(request.metadata_mut(), &self.network.cluster, branch, voters);
        request
    }

    async fn unary<T, R, F, Fut>(
        &self,
        kind: RPCTypes,
        timeout: Duration,
        message: &T,
        call: F,
    ) -> Result<R, RPCError<TypeConfig>>
    where
        T: Serialize,
        R: DeserializeOwned,
        F: Fn(RaftServiceClient<Channel>, tonic::Request<Payload>) -> Fut,
        Fut: Future<Output = Result<tonic::Response<Payload>, tonic::Status>>,
    {
        let peer = self.peer()?;
        let payload = encode("a Raft request", message).map_err(|error| unreachable(&error))?;
        let answer = self
            .network
            .links
            .call(&peer, timeout, |channel| call(client(channel), self.request(payload.clone())))
            .await
            .map_err(|error| self.rpc_error(kind, error))?;
        self.check_store(&peer, &answer)?;
        decode("a Raft answer", answer.get_ref()).map_err(|error| unreachable(&error))
    }

    /// An answer of a machine whose store is not the one that claimed the director's id counts for nothing.
    fn check_store(&self, peer: &Name, answer: &tonic::Response<Payload>) -> Result<(), RPCError<TypeConfig>> {
        let answering = answer.metadata().get(STORE_KEY).and_then(|value| value.to_str().ok()).unwrap_or("");
        let Some(claimed) = foreign_store(&self.network.state, peer, answering) else { return Ok(()) };
        let problem =
            format!("director {peer} responded with store {answering:?}, but is registered with store {claimed:?}");
        if self.network.told.due(&problem, Instant::now()) {
            tracing::warn!(%peer, problem, "the peer does not count towards the quorum");
        }
        Err(RPCError::Unreachable(Unreachable::from_string(problem)))
    }

    /// Checks that the follower shares this leader's history before sending it the log. openraft compares only entry
    /// IDs, and two leaders may have issued the same IDs if a majority of the stores was rolled back.
    async fn check_history(&mut self) -> Result<(), RPCError<TypeConfig>> {
        if self.same_history {
            return Ok(());
        }
        let peer = self.peer()?;
        let branch = self.network.state.read().branch();
        let asked = self.network.links.call(&peer, APPEND_TIMEOUT, |channel| {
            let newest = newest_change(&self.network.state);
            let request = self.request(DescribeStoreRequest { seen: self.seen, branch, newest, ..Default::default() });
            async move { client(channel).describe_store(request).await }
        });
        let answer = asked.await.map_err(|error| self.rpc_error(RPCTypes::AppendEntries, error))?.into_inner();
        match has_parted(&self.network.state, &answer) {
            Some(true) => {
                let problem = format!("the store of director {peer} has changes that this cluster lacks");
                if self.network.told.due(&problem, Instant::now()) {
                    tracing::warn!(
                        %peer,
                        "the peer's store has changes that this cluster lacks, so it does not count towards the \
                         quorum; see its log for recovery steps"
                    );
                }
                Err(RPCError::Unreachable(Unreachable::from_string(problem)))
            }
            Some(false) => {
                self.same_history = true;
                Ok(())
            }
            // This leader has yet to apply what it has.
            None => Ok(()),
        }
    }

    async fn send_snapshot(
        &mut self,
        peer: &Name,
        vote: Vote,
        snapshot: Snapshot,
    ) -> Result<SnapshotResponse<TypeConfig>, RPCError<TypeConfig>> {
        self.check_history().await?;
        let header = encode("a snapshot header", &SnapshotHeader { vote, meta: snapshot.meta })
            .map_err(|error| unreachable(&error))?;
        let pieces = snapshot.snapshot.chunks(SNAPSHOT_PIECE).map(|piece| Payload { data: piece.to_vec() });
        let messages: Vec<Payload> = std::iter::once(header).chain(pieces).collect();
        let sent = self.network.links.call(peer, SNAPSHOT_TIMEOUT, |channel| {
            let request = self.request(tokio_stream::iter(messages.clone()));
            async move { client(channel).install_snapshot(request).await }
        });
        let answer = sent.await.map_err(|error| self.rpc_error(RPCTypes::InstallSnapshot, error))?;
        self.check_store(peer, &answer)?;
        decode("a snapshot answer", answer.get_ref()).map_err(|error| unreachable(&error))
    }

    fn may_stand(&self, rpc: &VoteRequest<TypeConfig>) -> Result<(), RPCError<TypeConfig>> {
        let last = rpc.last_log_id.map_or(0, |it| it.index);
        let checked = self.network.high_water.check(last, 0);
        let checked =
            checked.and_then(|()| self.network.high_water.check_candidate(position(rpc.last_log_id), clock::now()));
        checked.map_err(|status| unreachable(&status))
    }

    fn rpc_error(&self, action: RPCTypes, error: LinkError) -> RPCError<TypeConfig> {
        match error {
            LinkError::Timeout { after, .. } => {
                RPCError::Timeout(Timeout { action, id: self.network.own, target: self.target, timeout: after })
            }
            error => unreachable(&error),
        }
    }
}

/// The newest committed entry that a log has when it has taken this append. Later ones may still be taken back.
fn committed_by(rpc: &AppendEntriesRequest<TypeConfig>) -> u64 {
    rpc.last_log_id().min(rpc.leader_commit).map_or(0, |it| it.index)
}

fn unreachable(error: &(impl std::error::Error + 'static)) -> RPCError<TypeConfig> {
    RPCError::Unreachable(Unreachable::new(error))
}

fn client(channel: Channel) -> RaftServiceClient<Channel> {
    RaftServiceClient::new(channel).max_decoding_message_size(MAX_MESSAGE).max_encoding_message_size(MAX_MESSAGE)
}

impl RaftNetworkV2<TypeConfig> for Connection {
    type SnapshotData = Vec<u8>;

    async fn append_entries(
        &mut self,
        rpc: AppendEntriesRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<AppendResult<TypeConfig>, RPCError<TypeConfig>> {
        self.check_history().await?;
        let timeout = option.soft_ttl().max(APPEND_TIMEOUT);
        let answer = self.unary(RPCTypes::AppendEntries, timeout, &rpc, |mut client, request| async move {
            client.append_entries(request).await
        });
        let answer: Result<AppendAnswer, _> = answer.await;
        match &answer {
            Ok(AppendAnswer::Success) => self.seen = self.seen.max(committed_by(&rpc)),
            // It has come back with another store, or it may.
            Ok(AppendAnswer::Conflict) if self.seen > 0 => self.same_history = false,
            Err(_) => self.same_history = false,
            Ok(_) => {}
        }
        answer?.result(&rpc).ok_or_else(|| Unreachable::from_string("the peer reported an impossible conflict").into())
    }

    async fn vote(
        &mut self,
        rpc: VoteRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<VoteResponse<TypeConfig>, RPCError<TypeConfig>> {
        self.may_stand(&rpc)?;
        let message = VoteMessage::new(&rpc);
        let asked = self.unary(RPCTypes::Vote, option.soft_ttl(), &message, |mut client, request| async move {
            client.vote(request).await
        });
        let answer = asked.await?;
        self.network.hopeless.hear(self.target, &rpc, &answer);
        Ok(answer)
    }

    async fn pre_vote(
        &mut self,
        rpc: VoteRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<VoteResponse<TypeConfig>, RPCError<TypeConfig>> {
        self.may_stand(&rpc)?;
        self.unary(RPCTypes::Vote, option.soft_ttl(), &VoteMessage::new(&rpc), |mut client, request| async move {
            client.pre_vote(request).await
        })
        .await
    }

    async fn transfer_leader(
        &mut self,
        rpc: TransferLeaderRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<TransferLeaderResponse<TypeConfig>, RPCError<TypeConfig>> {
        self.unary(RPCTypes::TransferLeader, option.soft_ttl(), &rpc, |mut client, request| async move {
            client.transfer_leader(request).await
        })
        .await
    }

    async fn full_snapshot(
        &mut self,
        vote: Vote,
        snapshot: Snapshot,
        cancel: impl Future<Output = ReplicationClosed> + Send + 'static,
        _option: RPCOption,
    ) -> Result<SnapshotResponse<TypeConfig>, StreamingError<TypeConfig>> {
        let (peer, links) = (self.peer()?, self.network.links.clone());
        tokio::pin!(cancel);
        let answer = tokio::select! {
            closed = &mut cancel => return Err(StreamingError::Closed(closed)),
            answer = self.send_snapshot(&peer, vote, snapshot) => answer,
        };
        // For a director that may be away for weeks it is neither kept nor read again and again.
        if answer.is_err() {
            tokio::select! {
                closed = &mut cancel => return Err(StreamingError::Closed(closed)),
                () = links.worth_another_try(&peer, SNAPSHOT_AGAIN) => {}
            }
        }
        Ok(answer?)
    }

    /// A director that is away is asked again soon: its hellos say within milliseconds that it is back.
    fn backoff(&self) -> Option<Backoff> {
        Some(Backoff::new(std::iter::repeat(Duration::from_millis(50))))
    }
}

#[cfg(test)]
mod tests {
    use std::net::Ipv4Addr;

    use openraft::storage::SnapshotMeta;
    use tokio::sync::watch;
    use twinrail_common::link::{Dial, PathTable};
    use twinrail_proto::domain::{AdminState, Director, DirectorId, DirectorRole, Rail, RailAddresses};
    use twinrail_raft_store::store::{Checks, Identity as StoreIdentity, Store};

    use super::*;

    /// For each try openraft reads the whole state from the disk.
    #[tokio::test]
    async fn a_snapshot_for_a_director_that_is_away_waits_for_a_path() {
        let folder = tempfile::tempdir().unwrap();
        let identity = StoreIdentity {
            cluster: "lab".to_owned(),
            director: DirectorId(1),
            store_id: uuid::Uuid::new_v4().to_string(),
        };
        let store = Store::open_directory(folder.path(), identity, Checks::None).unwrap();
        let (_paths, paths) = watch::channel(Arc::new(PathTable::default()));
        let (members, rails) =
            (Members::default(), RailAddresses { a: Ipv4Addr::LOCALHOST.into(), b: Ipv4Addr::LOCALHOST.into() });
        let away = Director {
            name: Name::new("d2").unwrap(),
            id: DirectorId(2),
            role: DirectorRole::Active,
            admin_state: AdminState::Enabled,
            rails,
            api_address: String::new(),
            store_id: None,
            server: None,
            labels: Default::default(),
            rail_mbps: None,
            description: Default::default(),
        };
        members.update([&away].into_iter());
        let mut network = Network {
            own: 1,
            links: Links::new(paths, Rail::A, Dial::tcp()),
            identity: Identity::agent("lab").unwrap(),
            members,
            state: store.view.clone(),
            told: Arc::default(),
            high_water: Arc::default(),
            hopeless: Arc::default(),
            cluster: "lab".into(),
        };
        let mut away = network.new_client(2, &Peer::default()).await;
        let snapshot = Snapshot { meta: SnapshotMeta::default(), snapshot: Vec::new() };
        let option = RPCOption::new(Duration::from_secs(1));
        let sending = away.full_snapshot(Vote::new(1, 1), snapshot, std::future::pending(), option);
        assert!(tokio::time::timeout(Duration::from_millis(200), sending).await.is_err(), "it came back at once");
    }
}
