//! Fetches a profile's log from the agent of a server.

use tonic::Status;
use twinrail_proto::domain::{Name, Profile, ResourceKind};
use twinrail_proto::grpc::convert::{Path, parse_optional_reference, parse_reference, resource_name};
use twinrail_proto::grpc::internal::v1::inspect_server_response::Contact;
use twinrail_proto::grpc::internal::v1::{Inspection, LogExcerpt, LogQuery};
use twinrail_proto::grpc::v1;
use twinrail_status::observed::printable;

use super::Api;
use super::call::Head;
use super::evacuation::require_server;
use super::resource::{checked, not_found};
use crate::control::inspection::inspect::inspect_server;

const DEFAULT_ENTRIES: u32 = 100;
const MAX_ENTRIES: u32 = 1_000;

pub(super) async fn read(
    api: &Api,
    head: &Head,
    request: v1::GetProfileLogsRequest,
) -> Result<v1::ProfileLogs, Status> {
    let v1::GetProfileLogsRequest { name, server, limit, cursor } = request;
    let (name, server, last) = checked(|problems| {
        let name = parse_reference(ResourceKind::Profile, &name, &Path::Root("name"), problems);
        let server = parse_optional_reference(ResourceKind::Server, &server, &Path::Root("server"), problems);
        let last = problems.check(&Path::Root("cursor"), read_cursor(&cursor));
        Some((name?, server?, last?))
    })?;
    let follows_profile = server.is_none();
    let (profile, server) = {
        let state = api.read(head, true).await?;
        let profile = &state.profiles().get(&name).ok_or_else(|| not_found::<Profile>(&name))?.value;
        server.iter().try_for_each(|server| require_server(&state, server))?;
        (profile.name_there().to_string(), server.or(profile.binding.as_ref().map(|binding| binding.server.clone())))
    };
    let limit = if limit == 0 { DEFAULT_ENTRIES } else { limit.min(MAX_ENTRIES) };
    // The last lines of the server that the profile has left come first.
    if let Some((former, after)) = last.clone().filter(|(asked, _)| follows_profile && Some(asked) != server.as_ref()) {
        let rest = ask(api, &former, LogQuery { profile: profile.clone(), after, limit }).await;
        if !rest.entries.is_empty() {
            return Ok(response(&former, rest));
        }
    }
    let Some(server) = server else {
        let problem = format!("profile {name} is not deployed; name the server on which it ran");
        return Ok(v1::ProfileLogs { cursor, problem, ..Default::default() });
    };
    let after = last.filter(|(asked, _)| *asked == server).map_or(0, |(_, position)| position);
    Ok(response(&server, ask(api, &server, LogQuery { profile, after, limit }).await))
}

fn response(server: &Name, LogExcerpt { entries, position, truncated, problem }: LogExcerpt) -> v1::ProfileLogs {
    v1::ProfileLogs {
        entries,
        server: resource_name(ResourceKind::Server, server),
        cursor: format!("{server}/{position}"),
        truncated,
        problem: if problem.is_empty() { problem } else { printable(&format!("server {server}: {problem}")) },
    }
}

async fn ask(api: &Api, server: &Name, query: LogQuery) -> LogExcerpt {
    let position = query.after;
    let answer = inspect_server(&api.cluster, server, Inspection { log: Some(query), ..Inspection::default() }).await;
    let problem = match answer.contact() {
        Contact::Inspected | Contact::NoAnswer => "the agent does not answer",
        Contact::Silent | Contact::Recent => "the server is offline, or its agent is not attached",
    };
    answer.log.unwrap_or_else(|| LogExcerpt { position, problem: problem.to_owned(), ..LogExcerpt::default() })
}

/// A server, and a position in its log.
fn read_cursor(cursor: &str) -> Result<Option<(Name, u64)>, &'static str> {
    let read = cursor.split_once('/').and_then(|(server, position)| server.parse().ok().zip(position.parse().ok()));
    if read.is_none() && !cursor.is_empty() { Err("is not from a previous response") } else { Ok(read) }
}
