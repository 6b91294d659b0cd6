//! Profiles: created, listed and deleted as other resources; bound to servers by their own methods.

use tonic::{Request, Response, Status};
use twinrail_proto::domain::{LunNumber, Name, Profile, ResourceKind};
use twinrail_proto::grpc::convert::{Path, parse_optional_reference};
use twinrail_proto::grpc::v1;
use twinrail_raft_store::state::{MoveStep, Operation, ServiceAction, Shared, Versioned};

use crate::api::call::{ChangeHead, Head, Reply};
use crate::api::input::{Creation, read_creation, read_target};
use crate::api::page::{Page, Pager};
use crate::api::resource::{Changed, addressed, checked, stamp};
use crate::api::{Api, logs, status};
use crate::cluster::calls::leader::digest;
use crate::control::inspection::{Checked, warnings_of_new_deployment};
use crate::raft::calls::Intent;

#[tonic::async_trait]
impl v1::profile_service_server::ProfileService for Api {
    async fn list_profiles(&self, request: Request<v1::ListProfilesRequest>) -> Reply<v1::ListProfilesResponse> {
        let (head, v1::ListProfilesRequest { page_size, page_token, stale_ok, server }) = Head::split(request);
        let (pager, server) = checked(|problems| {
            let pager = Pager::<Name>::read("profiles", page_size, &page_token, problems);
            let server = parse_optional_reference(ResourceKind::Server, &server, &Path::Root("server"), problems);
            Some((pager?, server?))
        })?;
        let state = self.read(&head, stale_ok).await?;
        let wanted = |profile: &Profile| match &server {
            None => true,
            Some(server) => profile.binding.as_ref().is_some_and(|binding| binding.server == *server),
        };
        let profiles = state.profiles().iter().filter(|(_, found)| wanted(&found.value));
        let write =
            |(_, found): (&Name, &Shared<Versioned<Profile>>)| self.show_profile(&state, &found.value, stamp(found));
        let Page { items, next_page_token, total_size } = pager.cut(profiles, |(name, _)| (*name).clone(), write);
        let revision = state.revision().0;
        Ok(Response::new(v1::ListProfilesResponse { profiles: items, next_page_token, total_size, revision }))
    }

    async fn get_profile_logs(&self, request: Request<v1::GetProfileLogsRequest>) -> Reply<v1::ProfileLogs> {
        let (head, request) = Head::split(request);
        logs::read(self, &head, request).await.map(Response::new)
    }

    async fn get_profile(&self, request: Request<v1::GetProfileRequest>) -> Reply<v1::Profile> {
        let (head, v1::GetProfileRequest { name, stale_ok }) = Head::split(request);
        let mut profile = self.get::<Profile>(&head, &name, stale_ok).await?;
        self.explain(&mut profile).await;
        self.add_blockers(&head, &mut profile).await;
        Ok(Response::new(profile))
    }

    async fn create_profile(&self, request: Request<v1::CreateProfileRequest>) -> Reply<v1::CreateProfileResponse> {
        let (head, mut request) = Head::split(request);
        let head = head.change(request.request_id.clone(), request.validate_only);
        request.profile = Some(self.with_defaults(head.head(), request.profile).await?);
        let Creation { name, server, mut spec, omits_on_failure } = read_creation(request)?;
        if omits_on_failure {
            self.restart_by_default(head.head(), &mut spec).await?;
        }
        let operation = Operation::CreateProfile { name: name.clone(), spec };
        let (profile, outcome) = match server {
            Some(server) => self.create_deployed(&head, name, operation, server).await?,
            None => self.change_profile(&head, name, operation).await?,
        };
        Ok(Response::new(v1::CreateProfileResponse { profile, outcome: Some(outcome) }))
    }

    async fn update_profile(&self, request: Request<v1::UpdateProfileRequest>) -> Reply<v1::UpdateProfileResponse> {
        let (head, v1::UpdateProfileRequest { profile, update_mask, request_id, validate_only, force }) =
            Head::split(request);
        let head = head.change(request_id, validate_only).forced(force);
        let (profile, outcome) = self.update::<Profile>(&head, profile, update_mask.as_ref()).await?;
        Ok(Response::new(v1::UpdateProfileResponse { profile, outcome: Some(outcome) }))
    }

    async fn delete_profile(&self, request: Request<v1::DeleteProfileRequest>) -> Reply<v1::DeleteProfileResponse> {
        let (head, v1::DeleteProfileRequest { name, etag, request_id, validate_only }) = Head::split(request);
        let head = head.change(request_id, validate_only);
        let outcome = self.delete::<Profile>(&head, &name, &etag).await?;
        Ok(Response::new(v1::DeleteProfileResponse { outcome: Some(outcome) }))
    }

    async fn rename_profile(&self, request: Request<v1::RenameProfileRequest>) -> Reply<v1::RenameProfileResponse> {
        let (head, v1::RenameProfileRequest { name, new_id, etag, request_id, validate_only }) = Head::split(request);
        let head = head.change(request_id, validate_only);
        let (profile, outcome) = self.rename::<Profile>(&head, (&name, &new_id, &etag)).await?;
        Ok(Response::new(v1::RenameProfileResponse { profile, outcome: Some(outcome) }))
    }

    async fn deploy_profile(&self, request: Request<v1::DeployProfileRequest>) -> Reply<v1::DeployProfileResponse> {
        let (head, v1::DeployProfileRequest { name, server, etag, request_id, validate_only }) = Head::split(request);
        let head = head.change(request_id, validate_only);
        if server.is_empty() {
            let (profile, outcome) = self.deploy_on_shared_spare(head, &name, &etag).await?;
            return Ok(Response::new(v1::DeployProfileResponse { profile, outcome: Some(outcome) }));
        }
        let (profile, server, if_match) = read_target(&name, &server, &etag)?;
        // No homes: the leader plans them when it gets the call.
        let operation = Operation::BindProfile { profile: profile.clone(), server, homes: Vec::new(), if_match };
        let (profile, outcome) = self.change_profile(&head, profile, operation).await?;
        Ok(Response::new(v1::DeployProfileResponse { profile, outcome: Some(outcome) }))
    }

    async fn undeploy_profile(
        &self,
        request: Request<v1::UndeployProfileRequest>,
    ) -> Reply<v1::UndeployProfileResponse> {
        let (head, v1::UndeployProfileRequest { name, etag, request_id, validate_only, force }) = Head::split(request);
        let head = head.change(request_id, validate_only).forced(force);
        let (profile, if_match) = addressed(ResourceKind::Profile, &name, &etag)?;
        let operation = Operation::ReleaseProfile { profile: profile.clone(), to: None, if_match };
        let (profile, outcome) = self.change_profile(&head, profile, operation).await?;
        Ok(Response::new(v1::UndeployProfileResponse { profile, outcome: Some(outcome) }))
    }

    async fn move_profile(&self, request: Request<v1::MoveProfileRequest>) -> Reply<v1::MoveProfileResponse> {
        let (head, v1::MoveProfileRequest { name, server, live, etag, request_id, validate_only, force }) =
            Head::split(request);
        let head = head.change(request_id, validate_only).forced(force);
        let (profile, server, if_match) = read_target(&name, &server, &etag)?;
        let operation = match live {
            true => {
                Operation::AdvanceMove { profile: profile.clone(), step: MoveStep::Prepare { to: server }, if_match }
            }
            false => Operation::ReleaseProfile { profile: profile.clone(), to: Some(server), if_match },
        };
        let (profile, outcome) = self.change_profile(&head, profile, operation).await?;
        Ok(Response::new(v1::MoveProfileResponse { profile, outcome: Some(outcome) }))
    }

    async fn stop_profile(&self, request: Request<v1::StopProfileRequest>) -> Reply<v1::StopProfileResponse> {
        let (head, v1::StopProfileRequest { name, etag, request_id, validate_only }) = Head::split(request);
        let head = head.change(request_id, validate_only);
        let (profile, outcome) = self.control_service(&head, &name, &etag, ServiceAction::Stop).await?;
        Ok(Response::new(v1::StopProfileResponse { profile, outcome: Some(outcome) }))
    }

    async fn start_profile(&self, request: Request<v1::StartProfileRequest>) -> Reply<v1::StartProfileResponse> {
        let (head, v1::StartProfileRequest { name, etag, request_id, validate_only }) = Head::split(request);
        let head = head.change(request_id, validate_only);
        let (profile, outcome) = self.control_service(&head, &name, &etag, ServiceAction::Start).await?;
        Ok(Response::new(v1::StartProfileResponse { profile, outcome: Some(outcome) }))
    }

    async fn restart_profile(&self, request: Request<v1::RestartProfileRequest>) -> Reply<v1::RestartProfileResponse> {
        let (head, v1::RestartProfileRequest { name, etag, request_id, validate_only }) = Head::split(request);
        let head = head.change(request_id, validate_only);
        let (profile, outcome) = self.control_service(&head, &name, &etag, ServiceAction::Restart).await?;
        Ok(Response::new(v1::RestartProfileResponse { profile, outcome: Some(outcome) }))
    }

    async fn accept_volume(&self, request: Request<v1::AcceptVolumeRequest>) -> Reply<v1::AcceptVolumeResponse> {
        let (head, v1::AcceptVolumeRequest { name, mount, vhba, lun, etag, request_id, validate_only }) =
            Head::split(request);
        let head = head.change(request_id, validate_only);
        let (profile, if_match) = addressed(ResourceKind::Profile, &name, &etag)?;
        let disk = if vhba.is_empty() { format!("the LUN of mount {mount}") } else { format!("LUN {lun} of {vhba}") };
        let text = format!(
            "if {disk} is missing or another volume, the writes that wait for it are lost, and the profile uses the next \
             volume that appears there, even after this call has returned"
        );
        let operation = checked(|problems| {
            let profile = profile.clone();
            if vhba.is_empty() {
                let mount = problems.check(&Path::Root("mount"), Name::new(mount))?;
                return Some(Operation::AcceptVolume { profile, mount, if_match });
            }
            problems.check(&Path::Root("mount"), mount.is_empty().then_some(()).ok_or("cannot be set with `vhba`"))?;
            let vhba = problems.check(&Path::Root("vhba"), Name::new(vhba))?;
            let lun = problems.check(&Path::Root("lun"), LunNumber::new(lun))?;
            Some(Operation::AcceptLunVolume { profile, vhba, lun, if_match })
        })?;
        let (profile, mut outcome) = self.change_profile(&head, profile, operation).await?;
        if profile.as_ref().is_none_or(|profile| profile.binding.is_some()) {
            let reason = v1::Reason::VolumeChanged.into();
            outcome.disruptions.push(v1::Disruption { resource: name, reason, text, blocking: false });
        }
        Ok(Response::new(v1::AcceptVolumeResponse { profile, outcome: Some(outcome) }))
    }

    async fn cancel_release(&self, request: Request<v1::CancelReleaseRequest>) -> Reply<v1::CancelReleaseResponse> {
        let (head, v1::CancelReleaseRequest { name, etag, request_id, validate_only, force }) = Head::split(request);
        let head = head.change(request_id, validate_only).forced(force);
        let (profile, if_match) = addressed(ResourceKind::Profile, &name, &etag)?;
        let operation = Operation::CancelRelease { profile: profile.clone(), if_match };
        let (profile, outcome) = self.change_profile(&head, profile, operation).await?;
        Ok(Response::new(v1::CancelReleaseResponse { profile, outcome: Some(outcome) }))
    }
}

impl Api {
    /// The calls at one director take turns, so that only those at different directors can outdate each other's choice.
    async fn deploy_on_shared_spare(
        &self,
        head: ChangeHead,
        name: &str,
        etag: &str,
    ) -> Result<Changed<v1::Profile>, Status> {
        let (profile, if_match) = addressed(ResourceKind::Profile, name, etag)?;
        let _turn = self.turns.wait_for("shared spares".to_owned(), &head).await;
        // A retry may choose another server.
        let head = head.asking(digest(format!("deploy {profile} {etag}").as_bytes()));
        loop {
            let (server, premise) = {
                let state = self.read(head.head(), false).await?;
                let server = self.choose_server(&state, &profile)?;
                let premise = state.premise_on(&server, []);
                (server, premise)
            };
            let operation = Operation::BindProfile { profile: profile.clone(), server, homes: Vec::new(), if_match };
            match self.change_profile(&head.clone().assuming(premise), profile.clone(), operation).await {
                Err(refusal) if head.may_plan_again(&refusal) => {}
                answer => return answer,
            }
        }
    }

    async fn create_deployed(
        &self,
        head: &ChangeHead,
        name: Name,
        create: Operation,
        server: Name,
    ) -> Result<Changed<v1::Profile>, Status> {
        let is_retry = head.answered(&*self.read(head.head(), false).await?).is_some();
        let preview = (!is_retry).then(|| self.cluster.preview_deployment(&create, &name, &server));
        let preview = preview.transpose().map_err(status::of_call)?.unwrap_or_default();
        let (profile, created) = self.change_profile(head, name.clone(), create).await?;
        let (profile, deployed) = if created.validate_only {
            let warnings = warnings_of_new_deployment(&self.cluster, &preview, head.head().deadline()).await;
            (profile, head.outcome(Checked { applied: preview, warnings, ..Checked::default() }))
        } else {
            let head = head.last_part(&server, &name);
            let deploy = Operation::BindProfile { profile: name.clone(), server, homes: Vec::new(), if_match: None };
            self.change_profile(&head, name, deploy).await?
        };
        let mut warnings = created.warnings;
        warnings.retain(|warning| !deployed.warnings.contains(warning));
        warnings.extend_from_slice(&deployed.warnings);
        Ok((profile, v1::Outcome { warnings, effects: [created.effects, deployed.effects].concat(), ..deployed }))
    }

    async fn control_service(
        &self,
        head: &ChangeHead,
        name: &str,
        etag: &str,
        action: ServiceAction,
    ) -> Result<Changed<v1::Profile>, Status> {
        let (profile, if_match) = addressed(ResourceKind::Profile, name, etag)?;
        self.change_profile(head, profile.clone(), Operation::ControlService { profile, action, if_match }).await
    }

    async fn change_profile(
        &self,
        head: &ChangeHead,
        profile: Name,
        operation: Operation,
    ) -> Result<Changed<v1::Profile>, Status> {
        self.change_resource::<Profile>(head, profile, Intent::Apply(operation)).await
    }
}
