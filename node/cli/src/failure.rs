//! Error messages and exit statuses.

use std::process::ExitCode;

use tonic::{Code, Status};
use tonic_types::StatusExt;

use super::connect::NO_CREDENTIALS;
use super::endpoints::NoAnswer;
use super::session::{Session, list_all};
use super::text::short;

#[derive(Debug)]
pub enum Failure {
    /// A usage error that clap cannot detect.
    Usage(String),
    Unreachable(NoAnswer),
    /// A director rejected the request, or the transport failed.
    Refused(Box<Status>),
    /// The user declined the confirmation prompt.
    Declined,
    /// The change is committed but did not take effect within the timeout.
    NotInForce(String),
    /// The client could not complete the command.
    Stopped(String),
    /// The cluster did not match the file, and the user asked for an exit status that says so.
    Differed,
    /// With `--if-needed`, the result already exists. This ends the command successfully.
    AlreadyDone(String),
}

impl From<Status> for Failure {
    fn from(status: Status) -> Self {
        match NoAnswer::of(&status) {
            Some(none) => Self::Unreachable(none.clone()),
            None => Self::Refused(Box::new(status)),
        }
    }
}

/// Minimum Jaro-Winkler similarity (0 to 1) for a "did you mean" suggestion.
const ALIKE: f64 = 0.8;

impl Failure {
    /// For `--if-needed`: recognises the refusal which shows that the result of an API method already exists.
    pub fn unless_done(self, method: &str) -> Self {
        let verb = method.split('_').next().unwrap_or_default();
        match (&self, verb, self.reason().as_str()) {
            (Self::Refused(status), "create", "RESOURCE_EXISTS" | "ADAPTER_EXISTS")
            | (Self::Refused(status), "delete", "RESOURCE_NOT_FOUND" | "ADAPTER_NOT_FOUND")
            | (Self::Refused(status), "deploy", "PROFILE_ALREADY_BOUND")
            | (Self::Refused(status), "undeploy", "PROFILE_NOT_BOUND") => {
                // What follows a semicolon is advice for the failure.
                Self::AlreadyDone(status.message().split(';').next().unwrap_or_default().to_owned())
            }
            _ => self,
        }
    }

    pub fn exit_code(&self) -> ExitCode {
        ExitCode::from(match self {
            Self::AlreadyDone(_) => 0,
            Self::Usage(_) => 2,
            Self::Unreachable(_) | Self::Refused(_) | Self::Stopped(_) | Self::Declined => 1,
            Self::NotInForce(_) => 3,
            Self::Differed => 4,
        })
    }

    /// The director's reason code, or one of the client.
    pub fn reason(&self) -> String {
        let own = match self {
            Self::Refused(status) => match status.get_details_error_info() {
                Some(info) => return info.reason,
                None => "CALL_FAILED",
            },
            Self::Usage(_) => "INVALID_USAGE",
            Self::Unreachable(_) => "UNREACHABLE",
            Self::Declined | Self::Stopped(_) => "NOT_COMPLETED",
            Self::NotInForce(_) => "NOT_IN_EFFECT",
            Self::Differed => "DIFFERED",
            Self::AlreadyDone(_) => "UNCHANGED",
        };
        own.to_owned()
    }

    /// The message for standard error. If a resource was not found, queries the director for similar names.
    pub(crate) async fn explain(&self, session: &Session) -> String {
        let again = session.may_have_changed().then(|| session.request_id());
        match self {
            Self::Usage(problem) | Self::NotInForce(problem) | Self::Stopped(problem) => format!("error: {problem}"),
            Self::Differed => "the cluster differed from the file".to_owned(),
            Self::AlreadyDone(result) => format!("unchanged: {result}"),
            Self::Declined => "nothing was changed".to_owned(),
            Self::Unreachable(none) => unreachable(none, again),
            Self::Refused(status) => {
                let meant = match missing(status) {
                    Some(resource) => suggest(session, &resource).await,
                    _ => None,
                };
                refused(status, meant.as_deref(), session.endpoint(), again)
            }
        }
    }
}

/// `again` is the request ID of a write. It is shown if the outcome is unknown.
fn unreachable(none: &NoAnswer, again: Option<&str>) -> String {
    let NoAnswer { tried, sent } = none;
    if tried.iter().all(|(_, reason)| reason == NO_CREDENTIALS) {
        return format!("error: {NO_CREDENTIALS}");
    }
    let lines: Vec<String> = tried.iter().map(|(endpoint, reason)| format!("  {endpoint}: {reason}")).collect();
    let hint = "check that a director is running, and set its address with --endpoint or TWINRAIL_ENDPOINT";
    let again = again.filter(|_| *sent).map(repeat).unwrap_or_default();
    format!("error: no director can be reached; tried\n{}\n{hint}{again}", lines.join("\n"))
}

fn repeat(request_id: &str) -> String {
    format!(
        "\nthe change may or may not have been made; to retry safely, repeat the command with --request-id {request_id}"
    )
}

/// One message per invalid field, or else the status message.
pub fn problems_of(status: &Status) -> Vec<String> {
    match status.get_details_bad_request() {
        Some(it) if it.field_violations.len() > 1 => {
            it.field_violations.iter().map(|it| format!("{}: {}", it.field, it.description)).collect()
        }
        _ => vec![status.message().to_owned()],
    }
}

fn refused(status: &Status, meant: Option<&str>, endpoint: &str, again: Option<&str>) -> String {
    if let problems @ [_, _, ..] = problems_of(status).as_slice() {
        return format!("error: {} fields are invalid\n  {}", problems.len(), problems.join("\n  "));
    }
    let message = if status.message().is_empty() { status.code().description() } else { status.message() };
    let meant = meant.map(|meant| format!("; did you mean '{meant}'?")).unwrap_or_default();
    let again = again.map(repeat).unwrap_or_default();
    match (status.get_error_details().error_info().is_some(), status.code()) {
        (false, Code::Unimplemented) => {
            format!("error: the call to {endpoint} failed: {message}; the director may be older than this client")
        }
        // Not from our handlers: the transport failed.
        (false, _) => format!("error: the call to {endpoint} failed: {message}{again}"),
        (true, Code::DeadlineExceeded) => format!("error: {message}{again}"),
        (true, _) => format!("error: {message}{meant}"),
    }
}

/// The resource that does not exist, by its resource name.
fn missing(status: &Status) -> Option<String> {
    if status.code() != Code::NotFound {
        return None;
    }
    status.get_details_error_info()?.metadata.remove("resource")
}

async fn suggest(session: &Session, resource: &str) -> Option<String> {
    let names = names_beside(session, resource).await.ok()?;
    let names: Vec<String> = names.iter().map(|name| short(name)).collect();
    closest(&short(resource), &names)
}

pub fn closest(wanted: &str, names: &[String]) -> Option<String> {
    let scored = names.iter().map(|name| (strsim::jaro_winkler(wanted, name), name));
    let best = scored.filter(|(score, _)| *score >= ALIKE).max_by(|a, b| a.0.total_cmp(&b.0));
    best.map(|(_, name)| name.clone())
}

/// The names of all resources of the same collection.
pub async fn names_beside(session: &Session, resource: &str) -> Result<Vec<String>, Status> {
    macro_rules! names {
        ($client:ident.$method:ident($Request:ident { $($more:ident),* }), $field:ident) => {{
            let items = list_all!(session, $client.$method($Request { stale_ok: true $(, $more)* }), $field);
            Ok(items.into_iter().map(|item| item.name).collect())
        }};
    }
    match resource.split('/').collect::<Vec<_>>()[..] {
        ["directors", _] => names!(directors.list_directors(ListDirectorsRequest {}), directors),
        ["servers", _] => names!(servers.list_servers(ListServersRequest {}), servers),
        ["lans", _] => names!(lans.list_lans(ListLansRequest {}), lans),
        ["sans", _] => names!(sans.list_sans(ListSansRequest {}), sans),
        ["pools", _] => names!(pools.list_pools(ListPoolsRequest {}), pools),
        ["qosPolicies", _] => names!(qos_policies.list_qos_policies(ListQosPoliciesRequest {}), qos_policies),
        ["accessLists", _] => names!(access_lists.list_access_lists(ListAccessListsRequest {}), access_lists),
        ["templates", _] => names!(templates.list_templates(ListTemplatesRequest {}), templates),
        ["profiles", _] => names!(profiles.list_profiles(ListProfilesRequest {}), profiles),
        ["users", _] => names!(users.list_users(ListUsersRequest {}), users),
        ["failovers", _] => names!(failovers.list_failovers(ListFailoversRequest {}), failovers),
        ["volumes", _] => names!(volumes.list_volumes(ListVolumesRequest {}), volumes),
        ["profiles", profile, "vnics", _] => {
            let parent = format!("profiles/{profile}");
            names!(vnics.list_vnics(ListVnicsRequest { parent }), vnics)
        }
        ["profiles", profile, "vhbas", _] => {
            let parent = format!("profiles/{profile}");
            names!(vhbas.list_vhbas(ListVhbasRequest { parent }), vhbas)
        }
        _ => Ok(Vec::new()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::HashMap;
    use tonic_types::{ErrorDetails, FieldViolation};

    const ENDPOINT: &str = "http://a:7400";

    fn names(names: &[&str]) -> Vec<String> {
        names.iter().map(ToString::to_string).collect()
    }

    #[test]
    fn what_is_alike_is_suggested_and_nothing_else() {
        let known = names(&["web-1", "web-12", "db-1", "mail"]);
        assert_eq!(closest("web1", &known).as_deref(), Some("web-1"));
        assert_eq!(closest("mial", &known).as_deref(), Some("mail"));
        assert_eq!(closest("zebra", &known), None);
        assert_eq!(closest("web1", &[]), None);
    }

    #[test]
    fn a_missing_resource_is_told_with_what_was_meant() {
        let metadata = HashMap::from([("resource".to_owned(), "profiles/web1".to_owned())]);
        let details = ErrorDetails::with_error_info("RESOURCE_NOT_FOUND", "twinrail.v1", metadata);
        let status = Status::with_error_details(Code::NotFound, "there is no profile 'web1'", details);
        assert_eq!(missing(&status).as_deref(), Some("profiles/web1"));
        assert_eq!(
            refused(&status, Some("web-1"), ENDPOINT, Some("4711")),
            "error: there is no profile 'web1'; did you mean 'web-1'?"
        );
    }

    #[test]
    fn wrong_fields_stand_one_on_a_line() {
        let violations = vec![FieldViolation::new("lan.a", "is wrong"), FieldViolation::new("lan.b", "too")];
        let status = Status::with_error_details(Code::InvalidArgument, "x", ErrorDetails::with_bad_request(violations));
        assert_eq!(
            refused(&status, None, ENDPOINT, Some("4711")),
            "error: 2 fields are invalid\n  lan.a: is wrong\n  lan.b: too"
        );
    }

    #[test]
    fn after_an_unknown_outcome_the_way_to_repeat_is_told() {
        let lost = Status::unavailable("connection reset");
        assert!(refused(&lost, None, ENDPOINT, Some("4711")).ends_with("--request-id 4711"));
        assert!(!refused(&lost, None, ENDPOINT, None).contains("request-id"), "a read can simply be repeated");
        let details = ErrorDetails::with_error_info("NO_LEADER", "twinrail.v1", HashMap::new());
        let refusal = Status::with_error_details(Code::Unavailable, "no leader", details);
        assert_eq!(refused(&refusal, None, ENDPOINT, Some("4711")), "error: no leader");
    }

    #[test]
    fn missing_credentials_are_not_told_as_a_fault_of_the_network() {
        let none = NoAnswer { tried: vec![(ENDPOINT.to_owned(), NO_CREDENTIALS.to_owned())], sent: false };
        assert!(unreachable(&none, None).starts_with("error: https needs a user's certificate"));
    }

    #[test]
    fn every_endpoint_that_was_tried_is_told() {
        let tried =
            vec![(ENDPOINT.to_owned(), "refused".to_owned()), ("http://b:7400".to_owned(), "no route".to_owned())];
        let unsent = NoAnswer { tried, sent: false };
        insta::assert_snapshot!(unreachable(&unsent, Some("4711")));
        let sent = NoAnswer { sent: true, ..unsent };
        assert!(unreachable(&sent, Some("4711")).ends_with("--request-id 4711"));
        assert!(!unreachable(&sent, None).contains("request-id"));
    }
}
