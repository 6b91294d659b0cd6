//! `profile logs`.

use std::io::IsTerminal;
use std::time::Duration;

use clap::Args;
use tokio::time::{Instant, sleep};
use twinrail_proto::domain::ResourceKind;
use twinrail_proto::grpc::json::to_json;
use twinrail_proto::grpc::v1;

use super::event::can_resume;
use crate::Format;
use crate::failure::Failure;
use crate::output::{say, say_unescaped};
use crate::session::Session;
use crate::text::{full, full_or_nothing, short, time};

const POLL: Duration = Duration::from_secs(1);
const MOST_LINES: u32 = 1_000;

#[derive(Args, Debug)]
pub struct Logs {
    /// Name of the profile.
    name: String,
    /// Keep printing new lines until interrupted, also after the profile has moved.
    #[arg(long, short)]
    follow: bool,
    /// Number of recent lines to print, up to 1000.
    #[arg(long, short = 'n', default_value_t = 100, value_parser = clap::value_parser!(u32).range(1..=MOST_LINES as i64))]
    lines: u32,
    /// Read the log on this server, such as one that the profile has left [default: the profile's server]
    #[arg(long)]
    server: Option<String>,
}

impl Logs {
    pub async fn run(self, session: &Session) -> Result<(), Failure> {
        let request = v1::GetProfileLogsRequest {
            name: full(ResourceKind::Profile, &self.name),
            server: full_or_nothing(ResourceKind::Server, self.server.as_deref()),
            limit: self.lines,
            cursor: String::new(),
        };
        let logs = session.profiles().get_profile_logs(session.ask(request.clone())).await?.into_inner();
        if !self.follow && logs.entries.is_empty() && !logs.problem.is_empty() {
            return Err(Failure::Stopped(format!("cannot read the log: {}", logs.problem)));
        }
        print(session.format(), &logs, "");
        if self.follow { follow(&session.with_all_directors().await, request, logs).await } else { Ok(()) }
    }
}

async fn follow(session: &Session, first: v1::GetProfileLogsRequest, mut last: v1::ProfileLogs) -> Result<(), Failure> {
    let mut failing_since = None;
    loop {
        sleep(POLL).await;
        let request = v1::GetProfileLogsRequest { limit: MOST_LINES, cursor: last.cursor.clone(), ..first.clone() };
        match session.profiles().get_profile_logs(session.ask(request)).await.map(tonic::Response::into_inner) {
            Ok(logs) => {
                if !logs.entries.is_empty() || logs.problem != last.problem {
                    print(session.format(), &logs, &last.problem);
                }
                last = logs;
                failing_since = None;
            }
            Err(status) => {
                if !can_resume(&status) || failing_since.get_or_insert_with(Instant::now).elapsed() > session.timeout()
                {
                    return Err(status.into());
                }
                session.endpoints().leave();
            }
        }
    }
}

fn print(format: Format, logs: &v1::ProfileLogs, known_problem: &str) {
    if matches!(format, Format::Json) {
        return say(to_json(logs));
    }
    if !logs.problem.is_empty() && logs.problem != known_problem {
        note!("warning: {}", logs.problem);
    }
    if logs.truncated {
        note!("note: some lines before these are omitted");
    }
    let is_terminal = std::io::stdout().is_terminal();
    for entry in &logs.entries {
        let source = if entry.source() == v1::LogSource::Twinrail { "twinrail" } else { "service" };
        let line = format!("{} {} {source:8} {}", time(entry.time.as_ref()), short(&logs.server), entry.text);
        if is_terminal { say(line) } else { say_unescaped(line) }
    }
}
