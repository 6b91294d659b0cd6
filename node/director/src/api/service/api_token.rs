//! The methods that register and revoke API tokens.

use prost_types::Timestamp;
use tonic::{Request, Response};
use twinrail_proto::domain::{ApiToken, KeyId, ResourceKind, UnixMillis};
use twinrail_proto::grpc::convert::{Path, parse_name, parse_reference};
use twinrail_proto::grpc::v1;
use twinrail_raft_store::state::Operation;
use twinrail_security::{Seconds, now};

use crate::api::call::{Head, Reply};
use crate::api::resource::checked;
use crate::api::{Api, status};
use crate::raft::calls::Intent;

const LONGEST_LIFE: Seconds = 10 * 366 * 24 * 3_600;

pub async fn create(api: &Api, request: Request<v1::CreateApiTokenRequest>) -> Reply<v1::CreateApiTokenResponse> {
    let (head, request) = Head::split(request);
    let v1::CreateApiTokenRequest { name, token_id, hash, expire_time, request_id, validate_only } = request;
    // In an open cluster, anyone could otherwise register a token for the time when it is secure.
    api.cluster.keys().map_err(status::of_call)?;
    let operation = checked(|problems| {
        let user = parse_reference(ResourceKind::User, &name, &Path::Root("name"), problems);
        let name = parse_name(&token_id, &Path::Root("token_id"), problems);
        let hash = problems.check(&Path::Root("hash"), read_hash(&hash));
        let expires = problems.check(&Path::Root("expire_time"), read_expiry(expire_time));
        Some(Operation::CreateApiToken { user: user?, name: name?, token: ApiToken { hash: hash?, expires: expires? } })
    })?;
    let head = head.change(request_id, validate_only);
    let applied = api.change(&head, Intent::Apply(operation)).await?;
    Ok(Response::new(v1::CreateApiTokenResponse { outcome: Some(head.outcome(applied)) }))
}

pub async fn delete(api: &Api, request: Request<v1::DeleteApiTokenRequest>) -> Reply<v1::DeleteApiTokenResponse> {
    let (head, v1::DeleteApiTokenRequest { name, token_id, request_id, validate_only }) = Head::split(request);
    let (user, name) = checked(|problems| {
        let user = parse_reference(ResourceKind::User, &name, &Path::Root("name"), problems);
        user.zip(parse_name(&token_id, &Path::Root("token_id"), problems))
    })?;
    let head = head.change(request_id, validate_only);
    let applied = api.change(&head, Intent::Apply(Operation::DeleteApiToken { user, name })).await?;
    Ok(Response::new(v1::DeleteApiTokenResponse { outcome: Some(head.outcome(applied)) }))
}

fn read_hash(text: &str) -> Result<KeyId, &'static str> {
    let hash = KeyId::try_from(text.to_owned()).ok().filter(|hash| hash.to_string().eq_ignore_ascii_case(text));
    hash.ok_or("must be 32 hexadecimal digits")
}

fn read_expiry(time: Option<Timestamp>) -> Result<UnixMillis, &'static str> {
    let seconds = time.and_then(|time| Seconds::try_from(time.seconds).ok());
    let seconds = seconds.filter(|seconds| (now() + 1..=now() + LONGEST_LIFE).contains(seconds));
    seconds.map(|seconds| seconds * 1_000).ok_or("must be within the next 10 years")
}
