//! `event watch`: streams changes and resumes after a lost connection.

use std::time::Duration;

use clap::Subcommand;
use tokio::time::{Instant, sleep};
use tonic::{Code, Status, Streaming};
use twinrail_proto::grpc::json::to_json;
use twinrail_proto::grpc::v1;
use v1::watch_response::Content;

use super::failover::{cause, profile_move};
use super::vhba::milliseconds;
use crate::Format;
use crate::failure::Failure;
use crate::output::say;
use crate::session::Session;
use crate::text::word;

/// Delay before reconnecting.
pub const RECONNECT_AFTER: Duration = Duration::from_millis(500);
/// Reported when a director is running but no longer receives changes.
const CUT_OFF: &str = "the director is cut off from the others";

#[derive(Subcommand, Debug)]
pub enum EventCommand {
    /// Print changes as they happen, until interrupted.
    ///
    /// If the connection is lost, the command resumes on another director without missing events.
    Watch {
        /// Start after this revision [default: the current revision]
        #[arg(long, value_name = "REVISION")]
        since: Option<u64>,
        /// Show only resources whose full name has this prefix, such as profiles/ or lans/prod (repeatable).
        #[arg(long, value_name = "PREFIX")]
        resource: Vec<String>,
    },
}

impl EventCommand {
    pub(crate) async fn run(self, session: &Session) -> Result<(), Failure> {
        let Self::Watch { since, resource } = self;
        session.endpoints().ping();
        let session = &session.with_all_directors().await;
        let mut after = since;
        // When the last stream broke. Reconnection is attempted until the timeout expires.
        let mut broken = None;
        // Whether `CUT_OFF` has been reported, so that it is not repeated while all directors are cut off.
        let mut told = false;
        loop {
            let request = v1::WatchRequest { after_revision: after, resource_prefixes: resource.clone() };
            let lost = match session.events().watch(session.ask_without_end(request)).await {
                Ok(response) => {
                    let lost = follow(session, response.into_inner(), &mut after, &mut told).await;
                    broken = Some(Instant::now());
                    session.endpoints().leave();
                    if can_resume(&lost) && !(lost.message() == CUT_OFF && std::mem::replace(&mut told, true)) {
                        note!("connection lost ({}); resuming from the last revision", lost.message());
                    }
                    lost
                }
                Err(status) => status,
            };
            if !can_resume(&lost) || broken.is_none_or(|since| since.elapsed() >= session.timeout()) {
                return Err(lost.into());
            }
            sleep(RECONNECT_AFTER).await;
        }
    }
}

/// Prints events until the stream breaks, and records the last revision in `after`.
async fn follow(
    session: &Session,
    mut stream: Streaming<v1::WatchResponse>,
    after: &mut Option<u64>,
    told: &mut bool,
) -> Status {
    loop {
        match stream.message().await {
            Ok(Some(response)) => {
                *after = Some(response.revision);
                let again = *told
                    && matches!((session.format(), &response.content), (Format::Table, Some(Content::Started(_))));
                if !again {
                    print(session.format(), &response);
                }
                match response.content {
                    Some(Content::Progress(v1::watch_response::Progress { cut_off: true })) => {
                        return Status::unavailable(CUT_OFF);
                    }
                    Some(Content::Started(_)) => {}
                    _ => *told = false,
                }
            }
            Ok(None) => return Status::unavailable("the director ended the stream"),
            Err(status) => return status,
        }
    }
}

/// A watch cannot resume if its events were compacted or the request is invalid.
pub fn can_resume(status: &Status) -> bool {
    matches!(
        status.code(),
        Code::Unavailable | Code::Unknown | Code::Cancelled | Code::ResourceExhausted | Code::Internal
    )
}

fn print(format: Format, response: &v1::WatchResponse) {
    match (format, &response.content) {
        // One message per line, including progress messages: a program can resume from any of them.
        (Format::Json, _) => say(to_json(response)),
        (Format::Table, Some(Content::Changes(changes))) => {
            changes.events.iter().for_each(|event| say(line(event)));
        }
        (Format::Table, Some(Content::Started(_))) => note!("watching after revision {}", response.revision),
        (Format::Table, Some(Content::Progress(_)) | None) => {}
    }
}

pub(super) fn line(event: &v1::Event) -> String {
    let change = word(event.change().as_str_name(), "CHANGE_TYPE_");
    format!("{:>8}  {change:7}  {}{}", event.revision, event.resource, move_text(event).unwrap_or_default())
}

/// The result of a profile's move, if the event is its receipt.
fn move_text(event: &v1::Event) -> Option<String> {
    let Some(v1::event::Content::Failover(failover)) = &event.content else { return None };
    let v1::ProfileMove { steps, problem, .. } = profile_move(failover)?;
    let steps = if steps.is_empty() { String::new() } else { format!(" (ms: {})", milliseconds(steps)) };
    let problem = problem.as_ref().map(|it| format!(": {}", it.text)).unwrap_or_default();
    Some(format!("  {}{steps}{problem}", cause(failover)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_event_is_one_line() {
        let change = v1::ChangeType::Created.into();
        let event = v1::Event { revision: 42, change, resource: "profiles/web-1".into(), content: None };
        assert_eq!(line(&event), "      42  created  profiles/web-1");
    }

    #[test]
    fn only_a_lost_connection_is_resumed() {
        assert!(can_resume(&Status::unavailable("")));
        assert!(can_resume(&Status::resource_exhausted("lagged")));
        assert!(!can_resume(&Status::out_of_range("compacted")));
        assert!(!can_resume(&Status::invalid_argument("")));
    }
}
