//! Tokens for servers, directors and users.

use std::time::Duration;

use tonic::{Request, Response, Status};
use twinrail_proto::domain::{KeyId, Name, ResourceKey, ResourceKind, Role};
use twinrail_proto::grpc::convert::{Path, parse_name, parse_optional_reference, timestamp};
use twinrail_proto::grpc::v1;
use twinrail_raft_store::state::Operation;
use twinrail_security::{Kind, SESSION_LIFETIME, Seconds, SessionToken, now};

use crate::api::call::{ChangeHead, Head, Reply};
use crate::api::gate::Admitted;
use crate::api::resource::checked;
use crate::api::{Api, status};
use crate::machine::access::caller::Caller;
use crate::machine::access::caller::Proof;
use crate::machine::access::permission::Permission;
use crate::machine::access::security::Refusal;
use crate::raft::calls::CallError;
use crate::raft::calls::Intent;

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

    async fn create_login_token(
        &self,
        request: Request<v1::CreateLoginTokenRequest>,
    ) -> Reply<v1::CreateLoginTokenResponse> {
        let is_session = request.extensions().get::<Admitted>().is_some_and(|it| it.is_session);
        let (head, v1::CreateLoginTokenRequest { user, request_id, validate_only }) = Head::split(request);
        let keys = self.cluster.keys().map_err(status::of_call)?;
        let named = checked(|it| parse_optional_reference(ResourceKind::User, &user, &Path::Root("user"), it))?;
        // Only a cluster admin, who can issue certificates anyway, may use a session to get another.
        let is_privileged = named.is_some() || is_session;
        let head = if is_privileged { head.requiring(&[Role::ClusterAdmin]) } else { head };
        self.audit_denial(&head, "TokenService/CreateLoginToken").await;
        let user = self.login_user(&head, named, validate_only).await?;
        let head = head.change(request_id, validate_only);
        let outcome = Some(match is_privileged {
            true => self.note_token(&head, ResourceKind::User, user.user.clone()).await?,
            // An audit entry would let any viewer push all others out of the trail.
            false => v1::Outcome { validate_only, ..Default::default() },
        });
        let token = (!validate_only).then(|| write(keys.logins.create(user, head.head().permit().cloned(), now())));
        Ok(Response::new(v1::CreateLoginTokenResponse { token, outcome }))
    }

    async fn redeem_login_token(&self, request: Request<v1::RedeemLoginTokenRequest>) -> Reply<v1::Token> {
        let keys = self.cluster.keys().map_err(status::of_call)?;
        let is_private = !matches!(Caller::of(request.extensions()).proof, Proof::Nothing);
        let Some(login) = keys.logins.redeem(&request.get_ref().secret, now()).filter(|_| is_private) else {
            self.cluster.security().count(Refusal::Token);
            let problem = "the login token was already used, has expired, or is from another director";
            return Err(status::unauthenticated(problem.to_owned()));
        };
        login.creator.map(|it| self.cluster.permits(&it)).transpose().map_err(status::of_call)?;
        let principal = keys.principal(Kind::User, &self.cluster.permits(&login.user).map_err(status::of_call)?);
        let token = SessionToken { principal, key: login.user.key, ends: now() + SESSION_LIFETIME.as_secs() };
        Ok(Response::new(write((token.sign(keys.authorities().issuing()), token.ends))))
    }
}

fn write((secret, ends): (String, Seconds)) -> v1::Token {
    v1::Token { secret, expire_time: Some(timestamp(ends * 1_000)) }
}

impl Api {
    /// The named user, or else the caller. Permissions are tied to a key, so a user without one gets a placeholder.
    async fn login_user(&self, head: &Head, named: Option<Name>, validate_only: bool) -> Result<Permission, Status> {
        let caller = head.permit().map(|it| self.cluster.permits(it)).transpose().map_err(status::of_call)?;
        let no_user = || CallError::InvalidTarget("root cannot log in: name a user with --user".to_owned());
        let user = named.or(caller).ok_or_else(|| status::of_call(no_user()))?;
        let present = self.read(head, false).await?.users().get(&user).and_then(|it| it.value.key);
        let key = present.unwrap_or_else(|| KeyId::placeholder(rand::random()));
        if present.is_none() {
            let operation = Operation::SetUserKey { user: user.clone(), key };
            self.change(&head.clone().change(String::new(), validate_only), Intent::Apply(operation)).await?;
        }
        Ok(Permission::new(user, key, &Role::ALL))
    }

    fn token(
        &self,
        head: &ChangeHead,
        kind: Kind,
        name: &Name,
        validate_only: bool,
    ) -> Result<Option<v1::Token>, Status> {
        let keys = self.cluster.keys().map_err(status::of_call)?;
        let token = self.cluster.make_token(keys, kind, name, head.head().permit().cloned());
        Ok((!validate_only).then(|| write(token)))
    }

    async fn note_token(&self, head: &ChangeHead, kind: ResourceKind, name: Name) -> Result<v1::Outcome, Status> {
        let operation = Operation::NoteToken { machine: ResourceKey { kind, name } };
        Ok(head.outcome(self.change(head, Intent::Apply(operation)).await?))
    }
}
