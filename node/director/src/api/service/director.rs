//! Directors: the standard methods, rename, drain, resume, and the leadership.

use tonic::{Request, Response, Status};
use twinrail_proto::domain::{AdminState, Director, ResourceKind};
use twinrail_proto::grpc::convert::{Path, parse_optional_reference};
use twinrail_proto::grpc::v1;
use twinrail_raft_store::state::Operation;

use super::standard::standard_service;
use crate::api::call::{ChangeHead, Head, Reply};
use crate::api::page::Page;
use crate::api::resource::{Changed, addressed, checked};
use crate::api::{Api, status};
use crate::control::inspection::ports::director_ports;
use crate::raft::calls::Intent;

standard_service! {
    director_service_server::DirectorService of Director:
    list_directors, ListDirectorsRequest, ListDirectorsResponse { directors };
    get_director, GetDirectorRequest, Director + with_version_and_problems;
    create_director, CreateDirectorRequest { director_id, director }, CreateDirectorResponse;
    update_director, UpdateDirectorRequest, UpdateDirectorResponse;
    delete_director, DeleteDirectorRequest, DeleteDirectorResponse;
    rename_director, RenameDirectorRequest, RenameDirectorResponse;
    also {
        async fn drain_director(&self, request: Request<v1::DrainDirectorRequest>) -> Reply<v1::DrainDirectorResponse> {
            let (head, v1::DrainDirectorRequest { name, etag, request_id, validate_only, force }) = Head::split(request);
            let head = head.change(request_id, validate_only).forced(force);
            let (director, outcome) = self.set_admin_state(&head, &name, &etag, AdminState::Drained).await?;
            Ok(Response::new(v1::DrainDirectorResponse { director, outcome: Some(outcome) }))
        }

        async fn resume_director(
            &self,
            request: Request<v1::ResumeDirectorRequest>,
        ) -> Reply<v1::ResumeDirectorResponse> {
            let (head, v1::ResumeDirectorRequest { name, etag, request_id, validate_only }) = Head::split(request);
            let head = head.change(request_id, validate_only);
            let (director, outcome) = self.set_admin_state(&head, &name, &etag, AdminState::Enabled).await?;
            Ok(Response::new(v1::ResumeDirectorResponse { director, outcome: Some(outcome) }))
        }

        async fn confirm_director_off(
            &self,
            request: Request<v1::ConfirmDirectorOffRequest>,
        ) -> Reply<v1::ConfirmDirectorOffResponse> {
            let (head, v1::ConfirmDirectorOffRequest { name, request_id, validate_only, force }) = Head::split(request);
            let head = head.change(request_id, validate_only);
            let outcome = self.confirm_off(&head, ResourceKind::Director, &name, force).await?;
            Ok(Response::new(v1::ConfirmDirectorOffResponse { outcome: Some(outcome) }))
        }

        async fn restart_director(
            &self,
            request: Request<v1::RestartDirectorRequest>,
        ) -> Reply<v1::RestartDirectorResponse> {
            let (head, request) = Head::split(request);
            let (director, _) = addressed(ResourceKind::Director, &request.name, "")?;
            self.get::<Director>(&head, &request.name, false).await?;
            let response = self.cluster.restart_director(&director, request).await.map_err(status::of_call)?;
            if response.restarting {
                tracing::info!(%director, by = head.actor(), "requested a restart");
            }
            Ok(Response::new(response))
        }

        async fn list_director_ports(
            &self,
            request: Request<v1::ListDirectorPortsRequest>,
        ) -> Reply<v1::ListDirectorPortsResponse> {
            let (head, v1::ListDirectorPortsRequest { name }) = Head::split(request);
            let (director, _) = addressed(ResourceKind::Director, &name, "")?;
            self.get::<Director>(&head, &name, true).await?;
            director_ports(&self.cluster, &director).await.map(Response::new).map_err(status::of_call)
        }

        async fn transfer_leadership(
            &self,
            request: Request<v1::TransferLeadershipRequest>,
        ) -> Reply<v1::TransferLeadershipResponse> {
            let (head, v1::TransferLeadershipRequest { name, request_id, validate_only }) = Head::split(request);
            let head = head.change(request_id, validate_only);
            let at = Path::Root("name");
            let to = checked(|problems| parse_optional_reference(ResourceKind::Director, &name, &at, problems))?;
            let applied = self.change(&head, Intent::TransferLeadership { to, done: None }).await?;
            Ok(Response::new(v1::TransferLeadershipResponse { outcome: Some(head.outcome(applied)) }))
        }
    }
}

impl Api {
    async fn set_admin_state(
        &self,
        head: &ChangeHead,
        name: &str,
        etag: &str,
        admin_state: AdminState,
    ) -> Result<Changed<v1::Director>, Status> {
        let (director, if_match) = addressed(ResourceKind::Director, name, etag)?;
        let operation = Operation::SetAdminState { director: director.clone(), admin_state, if_match };
        self.change_resource::<Director>(head, director, Intent::Apply(operation)).await
    }
}
