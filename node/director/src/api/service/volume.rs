//! Volumes, snapshots, clones and freezes.

use std::time::Duration;

use tokio::time::timeout_at;
use tonic::{Request, Response, Status};
use twinrail_proto::domain::{Name, Profile, ResourceKind, Revision, San, Snapshot, VlanId};
use twinrail_proto::grpc::convert::{
    Path, Problems, duration, parse_name, parse_optional_reference, parse_reference, resource_name, timestamp,
};
use twinrail_proto::grpc::v1;
use twinrail_raft_store::state::{CloneSpec, Operation, Rejection, State, StorageChange, UnknownVolume};

use crate::api::call::{ChangeHead, Head, Reply};
use crate::api::driver_test::DriverTest;
use crate::api::page::{Page, Pager};
use crate::api::resource::{addressed, checked, not_found};
use crate::api::volumes::{self, Arrays};
use crate::api::{Api, status};
use crate::cluster::calls::leader::digest;
use crate::control::inspection::freeze::{Freeze, FreezeError};
use crate::machine::vhba::iscsi_for_test;
use crate::monitoring::monitor::storage::driver_of;
use crate::raft::calls::{CallError, Intent};

const FREEZE_SECONDS: std::ops::RangeInclusive<u64> = 1..=300;

#[tonic::async_trait]
impl v1::volume_service_server::VolumeService for Api {
    async fn list_volumes(&self, request: Request<v1::ListVolumesRequest>) -> Reply<v1::ListVolumesResponse> {
        let (head, v1::ListVolumesRequest { page_size, page_token, stale_ok, ask_arrays }) = Head::split(request);
        let pager = checked(|problems| Pager::<Name>::read("volumes", page_size, &page_token, problems))?;
        let before = self.read(&head, stale_ok).await?;
        let arrays = if ask_arrays { Arrays::ask(&self.cluster, &before).await } else { Arrays::default() };
        let all = volumes::list(&before, &*self.read(&head, stale_ok || !ask_arrays).await?, &arrays);
        let Page { items: volumes, next_page_token, total_size } =
            pager.cut(all.into_iter(), |(name, _)| name.clone(), |(_, volume)| volume);
        Ok(Response::new(v1::ListVolumesResponse { volumes, next_page_token, total_size, problems: arrays.problems }))
    }

    async fn attach_volume(&self, request: Request<v1::AttachVolumeRequest>) -> Reply<v1::AttachVolumeResponse> {
        let (head, request) = Head::split(request);
        let v1::AttachVolumeRequest { name, profile, mount, raw, request_id, validate_only } = request;
        let asked = digest(format!("attach {name} {profile} {mount} {raw}").as_bytes());
        let (volume, profile, mount) = checked(|problems| {
            let volume = read_volume(&name, problems);
            let profile = parse_reference(ResourceKind::Profile, &profile, &Path::Root("profile"), problems);
            let mount = parse_name(&mount, &Path::Root("mount"), problems);
            Some((volume?, profile?, mount?))
        })?;
        let unknown = self.find_unknown(&head, &volume).await?;
        let change = StorageChange::AttachVolume { volume, unknown, profile, mount, raw };
        let outcome = self.change_storage(head.change(request_id, validate_only).asking(asked), change).await?;
        Ok(Response::new(v1::AttachVolumeResponse { outcome }))
    }

    async fn delete_volume(&self, request: Request<v1::DeleteVolumeRequest>) -> Reply<v1::DeleteVolumeResponse> {
        let (head, v1::DeleteVolumeRequest { name, request_id, validate_only }) = Head::split(request);
        let volume = checked(|problems| read_volume(&name, problems))?;
        let unknown = self.find_unknown(&head, &volume).await?;
        let head = head.change(request_id, validate_only).asking(digest(format!("delete {name}").as_bytes()));
        let outcome = self.change_storage(head, StorageChange::DeleteVolume { volume, unknown }).await?;
        Ok(Response::new(v1::DeleteVolumeResponse { outcome }))
    }

    async fn list_snapshots(&self, request: Request<v1::ListSnapshotsRequest>) -> Reply<v1::ListSnapshotsResponse> {
        let (head, v1::ListSnapshotsRequest { page_size, page_token, stale_ok, parent }) = Head::split(request);
        let (pager, parent) = checked(|problems| {
            let pager = Pager::<String>::read("snapshots", page_size, &page_token, problems);
            let parent = parse_optional_reference(ResourceKind::Profile, &parent, &Path::Root("parent"), problems);
            Some((pager?, parent?))
        })?;
        let state = self.read(&head, stale_ok).await?;
        let profiles: Vec<&Profile> = match &parent {
            Some(name) => vec![&state.profiles().get(name).ok_or_else(|| not_found::<Profile>(name))?.value],
            None => state.profiles().values().map(|stored| &stored.value).collect(),
        };
        let all = profiles.into_iter().flat_map(|profile| {
            profile.storage.snapshots.iter().map(|(name, snapshot)| (&profile.name, name, snapshot))
        });
        // A space sorts before every character of a name.
        let Page { items: snapshots, next_page_token, total_size } = pager.cut(
            all,
            |(profile, name, _)| format!("{profile} {name}"),
            |(profile, name, snapshot)| write_snapshot(&state, profile, name, snapshot),
        );
        Ok(Response::new(v1::ListSnapshotsResponse { snapshots, next_page_token, total_size }))
    }

    async fn create_snapshot(&self, request: Request<v1::CreateSnapshotRequest>) -> Reply<v1::CreateSnapshotResponse> {
        let (head, v1::CreateSnapshotRequest { parent, snapshot_id, request_id, validate_only }) = Head::split(request);
        let change = checked(|problems| {
            let profile = parse_reference(ResourceKind::Profile, &parent, &Path::Root("parent"), problems);
            let snapshot = parse_name(&snapshot_id, &Path::Root("snapshot_id"), problems);
            Some(StorageChange::CreateSnapshot { profile: profile?, snapshot: snapshot? })
        })?;
        let outcome = self.change_storage(head.change(request_id, validate_only), change).await?;
        Ok(Response::new(v1::CreateSnapshotResponse { outcome }))
    }

    async fn restore_snapshot(
        &self,
        request: Request<v1::RestoreSnapshotRequest>,
    ) -> Reply<v1::RestoreSnapshotResponse> {
        let (head, v1::RestoreSnapshotRequest { name, request_id, validate_only }) = Head::split(request);
        let (profile, snapshot) = checked(|problems| read_snapshot(&name, "name", problems))?;
        let change = StorageChange::RestoreSnapshot { profile, snapshot };
        let outcome = self.change_storage(head.change(request_id, validate_only), change).await?;
        Ok(Response::new(v1::RestoreSnapshotResponse { outcome }))
    }

    async fn delete_snapshot(&self, request: Request<v1::DeleteSnapshotRequest>) -> Reply<v1::DeleteSnapshotResponse> {
        let (head, v1::DeleteSnapshotRequest { name, request_id, validate_only }) = Head::split(request);
        let (profile, snapshot) = checked(|problems| read_snapshot(&name, "name", problems))?;
        let change = StorageChange::DeleteSnapshot { profile, snapshot };
        let outcome = self.change_storage(head.change(request_id, validate_only), change).await?;
        Ok(Response::new(v1::DeleteSnapshotResponse { outcome }))
    }

    async fn clone_profile(&self, request: Request<v1::CloneProfileRequest>) -> Reply<v1::CloneProfileResponse> {
        let (head, request) = Head::split(request);
        let v1::CloneProfileRequest { snapshot, profile_id, lan, vlan, request_id, validate_only, force } = request;
        let spec = checked(|problems| {
            let source = read_snapshot(&snapshot, "snapshot", problems);
            let name = parse_name(&profile_id, &Path::Root("profile_id"), problems);
            let lan = parse_optional_reference(ResourceKind::Lan, &lan, &Path::Root("lan"), problems);
            let vlan = problems.check(&Path::Root("vlan"), (vlan != 0).then(|| VlanId::try_from(vlan)).transpose());
            let (original, snapshot) = source?;
            Some(CloneSpec { original, snapshot, name: name?, lan: lan?, vlan: vlan?, force })
        })?;
        let change = StorageChange::CloneProfile(spec);
        let outcome = self.change_storage(head.change(request_id, validate_only), change).await?;
        Ok(Response::new(v1::CloneProfileResponse { outcome }))
    }

    async fn freeze_profile(&self, request: Request<v1::FreezeProfileRequest>) -> Reply<v1::FreezeProfileResponse> {
        let (head, v1::FreezeProfileRequest { name, duration, request_id, validate_only }) = Head::split(request);
        let (profile, _) = addressed(ResourceKind::Profile, &name, "")?;
        let seconds = duration.and_then(|duration| Duration::try_from(duration).ok());
        let seconds = seconds.map(|it| it.as_secs_f64().ceil() as u64).filter(|it| FREEZE_SECONDS.contains(it));
        let seconds = seconds.ok_or("must be 1 second to 5 minutes");
        let seconds = checked(|problems| problems.check(&Path::Root("duration"), seconds))?;
        let change = StorageChange::NoteFreeze { profile: profile.clone() };
        let outcome = self.change_storage(head.clone().change(request_id, validate_only), change).await?;
        if let Some(outcome) = outcome.as_ref().filter(|_| !validate_only) {
            let freeze = self.freeze_of(&head, &profile, Revision(outcome.revision)).await?;
            let begun = timeout_at(head.deadline(), freeze.begin(&self.cluster, seconds as u32)).await;
            begun.map_err(|_| status::of_call(CallError::DeadlineExceeded))?.map_err(|it| not_frozen(&profile, it))?;
        }
        Ok(Response::new(v1::FreezeProfileResponse { outcome }))
    }

    async fn thaw_profile(&self, request: Request<v1::ThawProfileRequest>) -> Reply<v1::ThawProfileResponse> {
        let (head, v1::ThawProfileRequest { name }) = Head::split(request);
        let (profile, _) = addressed(ResourceKind::Profile, &name, "")?;
        let freeze = self.freeze_of(&head, &profile, Revision(0)).await?;
        let ended = timeout_at(head.deadline(), freeze.end(&self.cluster)).await;
        let pause = ended.map_err(|_| status::of_call(CallError::DeadlineExceeded))?;
        Ok(Response::new(v1::ThawProfileResponse {
            pause: Some(duration(pause.map_err(|it| not_frozen(&profile, it))?)),
        }))
    }

    async fn test_driver(&self, request: Request<v1::TestDriverRequest>) -> Reply<v1::TestDriverResponse> {
        let (head, v1::TestDriverRequest { name }) = Head::split(request);
        let (name, _) = addressed(ResourceKind::San, &name, "")?;
        let state = self.read(&head, false).await?;
        let san = &state.sans().get(&name).ok_or_else(|| not_found::<San>(&name))?.value;
        let driver = driver_of(&self.cluster, &state, &name).await.map_err(|error| refused(error.cause.text))?;
        let array = iscsi_for_test(san, self.cluster.own());
        let has_read_data = array.is_some();
        // It removes its volumes even if the caller has left.
        let checks = tokio::spawn(DriverTest::new(driver, san, array).run()).await;
        let checks = checks.map_err(|error| status::internal(error.to_string()))?;
        let director = resource_name(ResourceKind::Director, self.cluster.own());
        Ok(Response::new(v1::TestDriverResponse { checks, has_read_data, director }))
    }
}

impl Api {
    async fn change_storage(&self, head: ChangeHead, change: StorageChange) -> Result<Option<v1::Outcome>, Status> {
        let checked = self.change(&head, Intent::Apply(Operation::ChangeStorage(change))).await?;
        Ok(Some(head.outcome(checked)))
    }

    /// The drivers are asked only for a volume of which the cluster has no record.
    async fn find_unknown(&self, head: &Head, volume: &Name) -> Result<Option<UnknownVolume>, Status> {
        let state = self.read(head, false).await?;
        if state.volumes().contains_key(volume) {
            return Ok(None);
        }
        Ok(Arrays::ask(&self.cluster, &state).await.found.remove(volume))
    }

    async fn freeze_of(&self, head: &Head, name: &Name, id: Revision) -> Result<Freeze, Status> {
        let state = self.read(head, false).await?;
        let profile = &state.profiles().get(name).ok_or_else(|| not_found::<Profile>(name))?.value;
        let undeployed = || status::of_call(CallError::Rejected(Rejection::NotBound { profile: name.clone() }));
        Freeze::of(profile, id, false).ok_or_else(undeployed)
    }
}

fn refused(problem: String) -> Status {
    status::of_call(CallError::Rejected(Rejection::StorageRefused { problem }))
}

fn not_frozen(profile: &Name, error: FreezeError) -> Status {
    refused(format!("the freeze of profile '{profile}' has failed or ended early: {}", error.text))
}

fn read_volume(name: &str, problems: &mut Problems) -> Option<Name> {
    let own = name.strip_prefix("volumes/").ok_or("expected a name such as volumes/db-data-19b8c4f2a10");
    parse_name(problems.check(&Path::Root("name"), own)?, &Path::Root("name"), problems)
}

/// Returns the profile and the snapshot.
fn read_snapshot(name: &str, field: &'static str, problems: &mut Problems) -> Option<(Name, Name)> {
    let at = Path::Root(field);
    let parts = name.split_once("/snapshots/").ok_or("expected a name such as profiles/db/snapshots/monday");
    let (profile, snapshot) = problems.check(&at, parts)?;
    parse_reference(ResourceKind::Profile, profile, &at, problems).zip(parse_name(snapshot, &at, problems))
}

fn write_snapshot(state: &State, profile: &Name, name: &Name, snapshot: &Snapshot) -> v1::Snapshot {
    let Snapshot { created, pause_ms, parts } = snapshot;
    v1::Snapshot {
        name: format!("{}/snapshots/{name}", resource_name(ResourceKind::Profile, profile)),
        create_time: Some(timestamp(*created)),
        mounts: parts.iter().map(|(mount, part)| (mount.to_string(), state.volumes()[&part.volume].bytes)).collect(),
        pause: Some(duration(Duration::from_millis(*pause_ms))),
    }
}
