//! Current and past rates.

use std::time::SystemTime;

use prost_types::Timestamp;
use tonic::{Request, Response, Status};
use twinrail_common::clock::unix_millis;
use twinrail_proto::domain::{AdapterKind, Name, ResourceKind, UnixMillis};
use twinrail_proto::grpc::convert::{Path, parse_adapter, parse_reference};
use twinrail_proto::grpc::v1;
use twinrail_raft_store::state::State;

use crate::api::Api;
use crate::api::call::{Head, Reply};
use crate::api::resource::checked;
use crate::api::status::not_found;
use crate::serving::timeline::query::profile_history;
use crate::serving::traffic::gather::cluster_traffic;
use crate::serving::traffic::history::{Subject as HistorySubject, cluster_history};

/// Three lists of this length fit on a screen.
const DEFAULT_LIMIT: u32 = 10;
/// As for the pages of lists.
const MAX_LIMIT: u32 = 1000;
const HOUR: UnixMillis = 3_600_000;
const LONGEST_PERIOD: UnixMillis = 31 * 24 * HOUR;

#[tonic::async_trait]
impl v1::traffic_service_server::TrafficService for Api {
    async fn get_traffic(&self, request: Request<v1::GetTrafficRequest>) -> Reply<v1::Traffic> {
        let (head, v1::GetTrafficRequest { limit }) = Head::split(request);
        let limit = if limit == 0 { DEFAULT_LIMIT } else { limit.min(MAX_LIMIT) };
        let directors: Vec<_> = self.read(&head, true).await?.directors().keys().cloned().collect();
        Ok(Response::new(cluster_traffic(&self.cluster, &directors, limit).await))
    }

    async fn get_history(&self, request: Request<v1::GetHistoryRequest>) -> Reply<v1::History> {
        let (head, v1::GetHistoryRequest { resource, director, span }) = Head::split(request);
        let span = checked(|problems| problems.check(&Path::Root("span"), v1::HistorySpan::try_from(span)))?;
        let subject = find_subject(&*self.read(&head, true).await?, &resource, &director)?;
        Ok(Response::new(cluster_history(&self.cluster, subject, span.into()).await?))
    }

    async fn get_profile_history(&self, request: Request<v1::GetProfileHistoryRequest>) -> Reply<v1::ProfileHistory> {
        let (head, v1::GetProfileHistoryRequest { name: resource, start_time, end_time }) = Head::split(request);
        let name =
            checked(|problems| parse_reference(ResourceKind::Profile, &resource, &Path::Root("name"), problems))?;
        let until = read_time("end_time", end_time)?.unwrap_or_else(unix_millis);
        let since = read_time("start_time", start_time)?.unwrap_or(until.saturating_sub(HOUR));
        if since >= until {
            return invalid("start_time", "must be before the end, which defaults to the director's time");
        }
        let exists = self.read(&head, true).await?.profiles().contains_key(&name);
        let since = since.max(until.saturating_sub(LONGEST_PERIOD));
        let history = profile_history(self.cluster.core(), name.clone(), since, until).await;
        // A mistyped name must not look like a quiet night.
        if !exists && history.points.is_empty() {
            return Err(not_found("profile", name.as_str(), &resource));
        }
        Ok(Response::new(history))
    }
}

fn read_time(field: &'static str, time: Option<Timestamp>) -> Result<Option<UnixMillis>, Status> {
    let Some(time) = time else { return Ok(None) };
    let age = SystemTime::try_from(time).ok().and_then(|time| time.duration_since(SystemTime::UNIX_EPOCH).ok());
    age.and_then(|age| age.as_millis().try_into().ok())
        .map_or_else(|| invalid(field, "must be a time after 1970"), |ms| Ok(Some(ms)))
}

fn find_subject(state: &State, resource: &str, director: &str) -> Result<HistorySubject, Status> {
    let find = |kind| find_resource(state, kind, "resource", resource);
    let subject = match resource.split('/').collect::<Vec<_>>()[..] {
        ["servers", _] => HistorySubject::Server(find(ResourceKind::Server)?),
        ["lans", _] => HistorySubject::Network(AdapterKind::Vnic, find(ResourceKind::Lan)?),
        ["sans", _] => HistorySubject::Network(AdapterKind::Vhba, find(ResourceKind::San)?),
        ["profiles", _, "vnics", _] => find_adapter(state, AdapterKind::Vnic, resource)?,
        ["profiles", _, "vhbas", _] => find_adapter(state, AdapterKind::Vhba, resource)?,
        _ => return invalid("resource", "expected the name of a vNIC, vHBA, server, LAN or SAN, such as servers/s1"),
    };
    match subject {
        _ if director.is_empty() => Ok(subject),
        HistorySubject::Network(kind, network) => {
            let director = find_resource(state, ResourceKind::Director, "director", director)?;
            Ok(HistorySubject::Uplink { kind, network, director })
        }
        _ => invalid("director", "applies only to a LAN or SAN"),
    }
}

fn find_resource(state: &State, kind: ResourceKind, field: &'static str, resource: &str) -> Result<Name, Status> {
    let name = checked(|problems| parse_reference(kind, resource, &Path::Root(field), problems))?;
    let exists = match kind {
        ResourceKind::Server => state.servers().contains_key(&name),
        ResourceKind::Lan => state.lans().contains_key(&name),
        ResourceKind::San => state.sans().contains_key(&name),
        ResourceKind::Director => state.directors().contains_key(&name),
        _ => false,
    };
    if exists { Ok(name) } else { Err(not_found(kind.noun(), name.as_str(), resource)) }
}

fn find_adapter(state: &State, kind: AdapterKind, resource: &str) -> Result<HistorySubject, Status> {
    let (profile, name) = checked(|problems| parse_adapter(kind, resource, &Path::Root("resource"), problems))?;
    let mut adapters = state.profiles().get(&profile).into_iter().flat_map(|profile| profile.value.adapters());
    let adapter = adapters.find(|adapter| adapter.kind == kind && *adapter.name == name);
    let adapter = adapter.ok_or_else(|| not_found("adapter", &format!("{profile}/{name}"), resource))?;
    Ok(HistorySubject::Adapter(adapter.id))
}

fn invalid<T>(field: &'static str, problem: &str) -> Result<T, Status> {
    checked(|problems| problems.check(&Path::Root(field), Err(problem)))
}
