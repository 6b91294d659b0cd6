//! Users: the standard methods, and their certificates.

use tonic::{Request, Response, Status};
use twinrail_proto::domain::{Name, ResourceKind, Role, User};
use twinrail_proto::grpc::convert::{Path, parse_reference, reference, timestamp, write_role};
use twinrail_proto::grpc::v1;
use twinrail_raft_store::state::Operation;
use twinrail_security::{Certificate, Kind, PublicKey};

use super::api_token;
use super::standard::standard_service;
use crate::api::call::{Head, Reply};
use crate::api::page::Page;
use crate::api::resource::checked;
use crate::api::{Api, status};
use crate::machine::access::caller::Caller;
use crate::raft::calls::CallError;
use crate::raft::calls::Intent;

standard_service! {
    user_service_server::UserService of User:
    list_users, ListUsersRequest, ListUsersResponse { users };
    get_user, GetUserRequest, User;
    create_user, CreateUserRequest { user_id, user }, CreateUserResponse;
    update_user, UpdateUserRequest, UpdateUserResponse;
    delete_user, DeleteUserRequest, DeleteUserResponse;
    rename_user, RenameUserRequest, RenameUserResponse;
    also {
        async fn issue_certificate(
            &self,
            request: Request<v1::IssueCertificateRequest>,
        ) -> Reply<v1::IssueCertificateResponse> {
            let (head, v1::IssueCertificateRequest { name, public_key, request_id, validate_only }) = Head::split(request);
            let head = head.change(request_id, validate_only);
            let (user, key) = checked(|problems| {
                let user = parse_reference(ResourceKind::User, &name, &Path::Root("name"), problems);
                let key = problems.check(&Path::Root("public_key"), PublicKey::from_der(&public_key));
                user.zip(key)
            })?;
            let (issued, certificate) = self.certify(&user, &key)?;
            let applied = self.change(&head, Intent::Apply(Operation::SetUserKey { user, key: key.id() })).await?;
            if !validate_only {
                self.cluster.confirm_certificate(&issued).await;
            }
            let certificate = (!validate_only).then_some(certificate);
            Ok(Response::new(v1::IssueCertificateResponse { certificate, outcome: Some(head.outcome(applied)) }))
        }

        async fn create_api_token(&self, request: Request<v1::CreateApiTokenRequest>) -> Reply<v1::CreateApiTokenResponse> {
            api_token::create(self, request).await
        }

        async fn delete_api_token(&self, request: Request<v1::DeleteApiTokenRequest>) -> Reply<v1::DeleteApiTokenResponse> {
            api_token::delete(self, request).await
        }

        async fn get_caller(&self, request: Request<v1::GetCallerRequest>) -> Reply<v1::Caller> {
            let (head, _) = Head::split(request);
            let state = self.read(&head, true).await?;
            let user = head.permit().and_then(|it| it.check(&state).ok());
            let roles = user.map_or(vec![Role::ClusterAdmin], |it| it.roles.iter().copied().collect());
            Ok(Response::new(v1::Caller {
                user: reference(ResourceKind::User, user.map(|it| &it.name)),
                roles: roles.into_iter().map(|it| write_role(it).into()).collect(),
                ca_certificate: self.cluster.keys().map(|it| it.authorities().user_pem()).unwrap_or_default(),
            }))
        }

        async fn get_own_certificate(&self, request: Request<v1::GetOwnCertificateRequest>) -> Reply<v1::Certificate> {
            let (caller, (head, _)) = (Caller::of(request.extensions()), Head::split(request));
            let no_user = || status::of_call(CallError::InvalidTarget("this call requires a user certificate".to_owned()));
            let (permit, certified) = head.permit().zip(caller.certified()).ok_or_else(no_user)?;
            drop(self.read(&head, false).await?);
            let user = self.cluster.permits(permit).map_err(status::of_call)?;
            self.certify(&user, &certified.certificate.key).map(|(_, message)| Response::new(message))
        }
    }
}

impl Api {
    fn certify(&self, user: &Name, key: &PublicKey) -> Result<(Certificate, v1::Certificate), Status> {
        let keys = self.cluster.keys().map_err(status::of_call)?;
        let authorities = keys.authorities();
        // It could give a user who has followed the rotation a certificate of the old CA again.
        if self.cluster.lags_behind_rotation(&authorities) {
            return Err(Status::unavailable("this director is taking a step in the rotation of the CA; try again"));
        }
        let issued =
            keys.issue(&authorities, Kind::User, user, key).map_err(|error| status::internal(error.to_string()))?;
        let expire_time = Some(timestamp(issued.not_after * 1_000));
        let message =
            v1::Certificate { certificate: issued.pem(), ca_certificate: authorities.user_pem(), expire_time };
        Ok((issued, message))
    }
}
