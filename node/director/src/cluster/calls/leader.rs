//! The leader's side of a call: it plans the intent, commits it and answers. Other directors' requests to the leader
//! are here too.

use std::time::Duration;

use futures::StreamExt;
use futures::stream::BoxStream;
use openraft::errors::{ClientWriteError, ForwardReason, RaftError};
use openraft::{LinearizerOption, ReadPolicy};
use tonic::{Request, Response, Status, Streaming};
use twinrail_control::Event;
use twinrail_proto::domain::{Name, ResourceKind, Revision};
use twinrail_proto::grpc::internal::v1::leader_service_client::LeaderServiceClient;
use twinrail_proto::grpc::internal::v1::leader_service_server::LeaderService;
use twinrail_proto::grpc::internal::v1::{
    CallAnswer, CallRequest, ReadIndexRequest, ReadIndexResponse, RenewLeaseRequest, RenewLeaseResponse,
};
use twinrail_raft_store::proposal::Proposal;
use twinrail_raft_store::raft::TypeConfig;
use twinrail_raft_store::state::{Applied, Change, Command, Operation, Rejection, Vocabulary};

use super::forward;
use crate::cluster::core::{Core, SharedCore};
use crate::cluster::upgrade::raise_old_level;
use crate::raft::calls::{Answer, CallError, Intent, LeaderRequest, NotLeader};
use crate::raft::{self, encode};

impl Core {
    /// Answers a call as the leader. Rare branches are boxed, because every call allocates and moves this future.
    pub(crate) async fn lead(&self, request: &LeaderRequest) -> Result<Answer, NotLeader> {
        if !self.founded() {
            return Err(NotLeader);
        }
        if request.validate_only {
            self.read_index().await?;
        }
        if self.state.read().level() < Vocabulary::OLDEST
            && let Err(error) = Box::pin(raise_old_level(self)).await?
        {
            return Ok(Err(error));
        }
        if let Some(Err(denial)) = request.permit.as_ref().map(|it| it.check(&self.state.read()).map(drop))
            && !self.was_answered(request)
        {
            return Ok(Err(CallError::Denied(denial)));
        }
        if let Intent::TransferLeadership { to, done: None } = &request.intent
            && !self.was_answered(request)
        {
            return Box::pin(self.transfer_leadership(to.as_ref(), request.validate_only)).await;
        }
        if let Intent::Apply(next) = &request.intent
            && !request.validate_only
            && let Some(update) = self.speed_update(Some(next))
        {
            Box::pin(self.propose_when_all_can_read(update)).await;
        }
        let operation = match self.operation(request) {
            Ok(operation) => operation,
            Err(error) => return Ok(Err(error)),
        };
        let command = Command {
            request_id: Some(request.request_id.clone()),
            at: self.cluster_time(),
            actor: request.actor.clone(),
            intent: request.asked.unwrap_or_else(|| digest_of_intent(&request.intent.asked())),
            rules: self.rules(),
            operation,
        };
        if request.validate_only {
            return Ok(self.preview(&command));
        }
        // Agents ask again for as long as they run: a refusal is not written down each time.
        if let Operation::AttachServer { .. } | Operation::JoinServer { .. } = command.operation
            && let Err(rejection) = self.state.read().preview(&command)
        {
            return Ok(Err(CallError::Rejected(rejection)));
        }
        match self.revoke(&command).await? {
            Ok(_revoked) => self.propose(command).await,
            Err(error) => Ok(Err(error)),
        }
    }

    fn operation(&self, request: &LeaderRequest) -> Result<Operation, CallError> {
        if self.was_answered(request) {
            return Ok(Operation::RepeatAnswer);
        }
        self.plan_intent(&request.intent)
    }

    /// Whether it was answered before, so that it is not to be done again.
    fn was_answered(&self, request: &LeaderRequest) -> bool {
        !request.validate_only && self.state.read().answered(&request.request_id).is_some()
    }

    /// A command that this director makes by itself.
    pub fn own_command(&self, operation: Operation) -> Command {
        let (at, actor) = (self.cluster_time(), format!("director {}", self.own));
        Command { request_id: None, at, actor, intent: 0, rules: self.rules(), operation }
    }

    /// Commits a command. The answer may be a rejection, which is a deterministic answer and no failure.
    pub(crate) async fn propose(&self, command: Command) -> Result<Answer, NotLeader> {
        let proposal = match Proposal::new(command) {
            Ok(proposal) => proposal,
            Err(error) => return Ok(Err(CallError::Storage(format!("cannot encode the command: {error}")))),
        };
        let mut written = self.raft.client_write(proposal.clone()).await;
        if waits_for_majority(&written) && self.read_index().await.is_ok() {
            written = self.raft.client_write(proposal).await;
        }
        match written {
            Ok(written) => {
                self.note_commit(&written.data).await;
                Ok(written.data.map_err(CallError::Rejected))
            }
            Err(RaftError::APIError(ClientWriteError::ForwardToLeader(_))) => Err(NotLeader),
            // With its disk gone this director ends in a moment, and the others may have what it wrote.
            Err(RaftError::APIError(ClientWriteError::LogEntryDiscarded(_)) | RaftError::Fatal(_)) => {
                Ok(Err(CallError::Deposed))
            }
            Err(RaftError::APIError(error)) => Ok(Err(CallError::Storage(error.to_string()))),
        }
    }

    /// A failover that this director decided is committed: the one time of a receipt that its own command cannot hold.
    async fn note_commit(&self, outcome: &Result<Applied, Rejection>) {
        let Some(applied) = outcome.as_ref().ok().filter(|it| !it.replayed) else { return };
        let receipts = applied.events.iter().filter(|it| it.key.kind == ResourceKind::Failover);
        for receipt in receipts.filter(|it| it.change == Change::Created) {
            self.control.send(Event::Committed(receipt.key.name.clone())).await;
        }
    }

    /// Confirms with a quorum that this director leads, and says up to where a linearizable read must have applied.
    pub(crate) async fn read_index(&self) -> Result<Revision, NotLeader> {
        self.read_index_by(ReadPolicy::ReadIndex.into()).await
    }

    /// The same, from the next heartbeat: no majority is asked for it.
    pub(crate) async fn next_read_index(&self) -> Result<Revision, NotLeader> {
        self.read_index_by(LinearizerOption::new(Some(Duration::ZERO), false)).await
    }

    async fn read_index_by(&self, option: LinearizerOption) -> Result<Revision, NotLeader> {
        let linearizer = self.raft.get_read_linearizer(option).await.map_err(|_| NotLeader)?;
        Ok(Revision(linearizer.read_log_id().index()))
    }

    /// Returns `Parted` if the applied state has diverged from the leader's history.
    pub(crate) async fn ask_read_index(&self, leader: &Name, timeout: Duration) -> Option<Result<Revision, CallError>> {
        // A director cannot have applied more than was committed before its request.
        let applied = *self.state.applied().borrow();
        let answer = self.links.call(leader, timeout, |channel| {
            let request = self.identity.request(ReadIndexRequest { newest: raft::newest_change(&self.state) });
            async move { LeaderServiceClient::new(channel).read_index(request).await }
        });
        let ReadIndexResponse { revision, newest, parted } = answer.await.ok()?.into_inner();
        let has_parted = parted || applied.0 > revision || raft::lacks(&self.state, newest);
        Some(if has_parted { Err(CallError::Parted) } else { Ok(Revision(revision)) })
    }

    pub(crate) async fn ask_lease(
        &self,
        leader: &Name,
        message: &RenewLeaseRequest,
        timeout: Duration,
    ) -> Option<RenewLeaseResponse> {
        let answer = self.links.call(leader, timeout, |channel| {
            let request = self.identity.request(message.clone());
            async move { LeaderServiceClient::new(channel).renew_lease(request).await }
        });
        answer.await.ok().map(Response::into_inner)
    }
}

/// A leader may write from when a majority has answered it; one that was elected just now is asked to write before that.
fn waits_for_majority<T>(written: &Result<T, RaftError<TypeConfig, ClientWriteError<TypeConfig>>>) -> bool {
    matches!(written, Err(RaftError::APIError(ClientWriteError::ForwardToLeader(it))) if it.reason == ForwardReason::LeaseExpired)
}

pub(crate) fn digest_of_intent(intent: &Intent) -> u64 {
    digest(&encode("an intent", intent).map(|payload| payload.data).unwrap_or_default())
}

/// A digest of what a client asked for (FNV-1a, 64 bits): the same on every director and in every build.
pub fn digest(bytes: &[u8]) -> u64 {
    bytes.iter().fold(0xcbf2_9ce4_8422_2325, |hash, &byte| (hash ^ u64::from(byte)).wrapping_mul(0x0100_0000_01b3))
}

/// The leader's side of the internal service.
pub struct LeaderEndpoint {
    pub core: SharedCore,
}

fn not_leader(_: NotLeader) -> Status {
    Status::failed_precondition("this director is not the leader")
}

#[tonic::async_trait]
impl LeaderService for LeaderEndpoint {
    type CallStream = BoxStream<'static, Result<CallAnswer, Status>>;

    async fn call(&self, calls: Request<Streaming<CallRequest>>) -> Result<Response<Self::CallStream>, Status> {
        Ok(Response::new(forward::answers(self.core.clone(), calls.into_inner()).boxed()))
    }

    async fn read_index(&self, request: Request<ReadIndexRequest>) -> Result<Response<ReadIndexResponse>, Status> {
        let Revision(revision) = self.core.read_index().await.map_err(not_leader)?;
        let (newest, parted) = {
            let state = &self.core.state;
            (raft::newest_change(state), raft::lacks(state, request.get_ref().newest))
        };
        Ok(Response::new(ReadIndexResponse { revision, newest, parted }))
    }

    async fn renew_lease(&self, request: Request<RenewLeaseRequest>) -> Result<Response<RenewLeaseResponse>, Status> {
        let answer = self.core.grant_lease(request.into_inner()).await.map_err(not_leader)?;
        Ok(Response::new(answer))
    }
}
