//! The leader's side of a call: it plans the intent, commits it and answers. Other directors' requests to the leader
//! are here too.

use std::time::Duration;

use futures::StreamExt;
use futures::stream::BoxStream;
use tonic::{Request, Response, Status, Streaming};
use twinrail_proto::domain::{Name, Revision};
use twinrail_proto::grpc::internal::v1::leader_service_client::LeaderServiceClient;
use twinrail_proto::grpc::internal::v1::leader_service_server::LeaderService;
use twinrail_proto::grpc::internal::v1::{
    CallAnswer, CallRequest, ReadIndexRequest, ReadIndexResponse, RenewLeaseRequest, RenewLeaseResponse,
};
use twinrail_raft_store::state::{Command, Operation, Vocabulary};

use super::forward;
use crate::cluster::core::{Core, SharedCore};
use crate::cluster::upgrade::raise_old_level;
use crate::raft;
use crate::raft::calls::{Answer, CallError, Intent, LeaderRequest, NotLeader};
use crate::raft::encode;
use crate::raft::leadership::transfer_leadership;
use crate::raft::membership::revoke;

impl Core {
    /// Answers a call as the leader. Rare branches are boxed, because every call allocates and moves this future.
    pub(crate) async fn lead(&self, request: &LeaderRequest) -> Result<Answer, NotLeader> {
        if !self.consensus.founded() {
            return Err(NotLeader);
        }
        if request.validate_only {
            self.consensus.read_index().await?;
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
            return Box::pin(transfer_leadership(&self.consensus, to.as_ref(), request.validate_only)).await;
        }
        if let Intent::Apply(next) = &request.intent
            && !request.validate_only
            && let Some(update) = self.speed_update(Some(next))
        {
            Box::pin(self.consensus.propose_when_all_can_read(update)).await;
        }
        let operation = match self.operation(request) {
            Ok(operation) => operation,
            Err(error) => return Ok(Err(error)),
        };
        let command = Command {
            request_id: Some(request.request_id.clone()),
            at: self.consensus.cluster_time(),
            actor: request.actor.clone(),
            intent: request.asked.unwrap_or_else(|| digest_of_intent(&request.intent.asked())),
            rules: self.consensus.rules(),
            operation,
            premise: request.premise.clone(),
        };
        if request.validate_only {
            return Ok(self.preview(command).await);
        }
        // Agents ask again for as long as they run: a refusal is not written down each time.
        if let Operation::AttachServer { .. } | Operation::JoinServer { .. } = command.operation
            && let Err(rejection) = self.state.read().preview(&command)
        {
            return Ok(Err(CallError::Rejected(rejection)));
        }
        match revoke(&self.consensus, &command).await? {
            Ok(_revoked) => self.consensus.propose(command).await,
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
        let Revision(revision) = self.core.consensus.read_index().await.map_err(not_leader)?;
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
