//! Tokens for servers and directors.

use std::time::Duration;

use tonic::{Request, Response, Status};
use twinrail_proto::domain::{Name, ResourceKey, ResourceKind};
use twinrail_proto::grpc::convert::{Path, parse_name, timestamp};
use twinrail_proto::grpc::v1;
use twinrail_raft_store::state::Operation;
use twinrail_security::Kind;

use crate::api::call::{ChangeHead, Head, Reply};
use crate::api::resource::checked;
use crate::api::{Api, status};
use crate::director::{CallError, Intent};

/// Root gets a director's token without an entry in the audit trail after this: the majority may wait for that director.
const NOTED_WITHIN: Duration = Duration::from_secs(1);

#[tonic::async_trait]
impl v1::token_service_server::TokenService for Api {
    async fn create_server_token(
        &self,
        request: Request<v1::CreateServerTokenRequest>,
    ) -> Reply<v1::CreateServerTokenResponse> {
        let (head, v1::CreateServerTokenRequest { server_id, request_id, validate_only }) = Head::split(request);
        let head = head.change(request_id, validate_only);
        let name = checked(|problems| parse_name(&server_id, &Path::Root("server_id"), problems))?;
        let token = self.token(&head, Kind::Server, &name, validate_only)?;
        let joined =
            self.read(head.head(), false).await?.server_called(&name).and_then(|it| it.key.map(|_| it.name.clone()));
        if let Some(server) = joined {
            return Err(status::of_call(CallError::InvalidTarget(format!(
                "server '{server}' has already joined; to replace its machine, first run `twinrail server update \
                 {server} --forget-machine`"
            ))));
        }
        let outcome = Some(self.note_token(&head, ResourceKind::Server, name).await?);
        Ok(Response::new(v1::CreateServerTokenResponse { token, outcome }))
    }

    async fn create_director_token(
        &self,
        request: Request<v1::CreateDirectorTokenRequest>,
    ) -> Reply<v1::CreateDirectorTokenResponse> {
        let (head, v1::CreateDirectorTokenRequest { director_id, request_id, validate_only }) = Head::split(request);
        let head = head.change(request_id, validate_only);
        let name = checked(|problems| parse_name(&director_id, &Path::Root("director_id"), problems))?;
        let token = self.token(&head, Kind::Director, &name, validate_only)?;
        // Only a majority knows whether a user still has the role.
        if head.head().permit().is_some() {
            let outcome = Some(self.note_token(&head, ResourceKind::Director, name).await?);
            return Ok(Response::new(v1::CreateDirectorTokenResponse { token, outcome }));
        }
        let noted =
            tokio::time::timeout(NOTED_WITHIN, self.note_token(&head, ResourceKind::Director, name.clone())).await;
        let outcome = match noted {
            Ok(Ok(outcome)) => outcome,
            _ => {
                tracing::warn!(
                    director = %name, by = head.head().actor(),
                    "created a token, but cannot record it in the audit trail"
                );
                v1::Outcome { validate_only, ..Default::default() }
            }
        };
        Ok(Response::new(v1::CreateDirectorTokenResponse { token, outcome: Some(outcome) }))
    }
}

impl Api {
    fn token(
        &self,
        head: &ChangeHead,
        kind: Kind,
        name: &Name,
        validate_only: bool,
    ) -> Result<Option<v1::Token>, Status> {
        let keys = self.cluster.keys().map_err(status::of_call)?;
        let (secret, ends) = self.cluster.make_token(keys, kind, name, head.head().permit().cloned());
        Ok((!validate_only).then(|| v1::Token { secret, expire_time: Some(timestamp(ends * 1_000)) }))
    }

    async fn note_token(&self, head: &ChangeHead, kind: ResourceKind, name: Name) -> Result<v1::Outcome, Status> {
        let operation = Operation::NoteToken { machine: ResourceKey { kind, name } };
        Ok(head.outcome(self.change(head, Intent::Apply(operation)).await?))
    }
}
