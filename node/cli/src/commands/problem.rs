//! `problem`: the directors' list of what is wrong. The client only displays it.

use std::io::IsTerminal;
use std::time::{Duration, SystemTime};

use clap::{Args, Subcommand};
use prost_types::Timestamp;
use tokio::time::{Instant, sleep};
use tonic::Status;
use twinrail_proto::domain::ResourceKind;
use twinrail_proto::grpc::json::to_json;
use twinrail_proto::grpc::v1;

use super::event::{RECONNECT_AFTER, can_resume};
use crate::Format;
use crate::failure::Failure;
use crate::output::{print_json, say};
use crate::session::{Session, act};
use crate::text::{age, full_or_nothing, in_collection, short, some_names, time, word, wrap};

/// The width of the text on a terminal.
const COLUMNS: usize = 100;
/// Maximum number of a problem's profiles in a list. `problem show` names them all.
const MOST_NAMED: usize = 8;
/// Maximum number of problems in `cluster show`.
const MOST_IN_OVERVIEW: usize = 20;
/// A director sends the list at least every 5 seconds.
const SILENCE: Duration = Duration::from_secs(15);

#[derive(Subcommand, Debug)]
pub enum ProblemCommand {
    /// List the open problems, the most severe first.
    ///
    /// This works without a quorum: the director then reports what it knows, and that the list is incomplete.
    List(Selection),
    /// Show an open or cleared problem, with all affected profiles and adapters.
    Show {
        /// Name of the problem, as in `twinrail problem list`.
        name: String,
    },
    /// Print the list whenever it changes, until interrupted.
    ///
    /// If the connection is lost, the command resumes on another director. JSON output has one list per line.
    Watch(Selection),
    /// Record that you know of a problem.
    ///
    /// The problem stays listed, but the supplied alert rules ignore it until it spreads to another profile or adapter.
    Acknowledge {
        /// Name of the problem, as in `twinrail problem list`.
        name: String,
        /// Withdraw the acknowledgement.
        #[arg(long)]
        withdraw: bool,
    },
}

#[derive(Args, Debug)]
pub struct Selection {
    /// Also list cleared problems.
    #[arg(long)]
    all: bool,
    /// List only the problems that affect this profile.
    #[arg(long)]
    profile: Option<String>,
}

impl ProblemCommand {
    pub(crate) async fn run(self, session: &Session) -> Result<(), Failure> {
        match self {
            Self::List(selection) => {
                let list = selection.list(session).await?;
                match session.format() {
                    Format::Json => print_json(&to_json(&list)),
                    Format::Table => print(&list_text(&list, usize::MAX, SystemTime::now())),
                }
            }
            Self::Show { name } => show(session, &in_collection("problems", &name)).await?,
            Self::Watch(selection) => selection.watch(session).await?,
            Self::Acknowledge { name, withdraw } => {
                let name = in_collection("problems", &name);
                let done = if withdraw { "acknowledgement withdrawn" } else { "acknowledged" };
                act!(session, problems.acknowledge_problem(AcknowledgeProblemRequest { name, withdraw }), done);
            }
        }
        Ok(())
    }
}

impl Selection {
    fn profile(&self) -> String {
        full_or_nothing(ResourceKind::Profile, self.profile.as_deref())
    }

    async fn list(&self, session: &Session) -> Result<v1::ProblemList, Failure> {
        let request = v1::ListProblemsRequest { with_cleared: self.all, profile: self.profile() };
        Ok(session.problems().list_problems(session.ask(request)).await?.into_inner())
    }

    async fn watch(&self, session: &Session) -> Result<(), Failure> {
        session.endpoints().ping();
        let session = &session.with_all_directors().await;
        let mut broken = None;
        loop {
            let request = v1::WatchProblemsRequest { with_cleared: self.all, profile: self.profile() };
            let lost = match session.problems().watch_problems(session.ask_without_end(request)).await {
                Ok(response) => {
                    let lost = print_changes(session.format(), response.into_inner()).await;
                    note!("connection lost ({})", lost.message());
                    broken = Some(Instant::now());
                    session.endpoints().leave();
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

/// Returns when the stream breaks.
async fn print_changes(format: Format, mut stream: tonic::Streaming<v1::ProblemList>) -> Status {
    let mut printed = None;
    loop {
        let list = match tokio::time::timeout(SILENCE, stream.message()).await {
            Ok(Ok(Some(list))) => list,
            Ok(Ok(None)) | Err(_) => return Status::unavailable("the director stopped sending the list"),
            Ok(Err(status)) => return status,
        };
        let now = SystemTime::now();
        match format {
            _ if printed.as_ref() == Some(&list) => {}
            Format::Json => say(to_json(&list)),
            Format::Table => print(&format!("--- {}\n{}", time(Some(&now.into())), list_text(&list, usize::MAX, now))),
        }
        printed = Some(list);
    }
}

async fn show(session: &Session, name: &str) -> Result<(), Failure> {
    let list = Selection { all: true, profile: None }.list(session).await?;
    if !list.incomplete.is_empty() {
        note!("warning: {}", list.incomplete);
    }
    let unknown =
        || Failure::Stopped(format!("problem '{}' is not listed; see `twinrail problem list --all`", short(name)));
    let problem = list.problems.iter().find(|problem| problem.name == name).ok_or_else(unknown)?;
    match session.format() {
        Format::Json => print_json(&to_json(problem)),
        Format::Table => print(&details(problem, SystemTime::now())),
    }
    Ok(())
}

/// The last part of `cluster show`.
pub fn print_overview(cluster: &v1::Cluster) {
    if let Some(list) = &cluster.problem_list {
        print(&format!("\nproblems\n{}", list_text(list, MOST_IN_OVERVIEW, SystemTime::now())));
    }
}

/// Output to a pipe is not wrapped, so that `grep` finds whole sentences.
fn print(text: &str) {
    if std::io::stdout().is_terminal() { say(wrap(text, COLUMNS)) } else { say(text) }
}

fn list_text(list: &v1::ProblemList, most: usize, now: SystemTime) -> String {
    let mut blocks = Vec::new();
    if !list.incomplete.is_empty() {
        blocks.push(format!("INCOMPLETE: {}", list.incomplete));
    }
    blocks.extend(list.problems.iter().take(most).map(|problem| entry(problem, MOST_NAMED, now)));
    if list.problems.len() > most {
        blocks.push(format!("and {} more; see `twinrail problem list`", list.problems.len() - most));
    }
    if blocks.is_empty() { "none".to_owned() } else { blocks.join("\n\n") }
}

fn entry(problem: &v1::ClusterProblem, most_named: usize, now: SystemTime) -> String {
    let mut lines = vec![headline(problem, now), problem.text.clone()];
    if !problem.profiles.is_empty() {
        lines.push(format!("profiles: {}", some_names(&problem.profiles, most_named)));
    }
    lines.extend(occurrences(problem, most_named));
    if problem.clear_time.is_none() && !problem.next_step.is_empty() {
        lines.push(format!("next step: {}", problem.next_step));
    }
    if !problem.acknowledged_by.is_empty() {
        let ago = age(problem.acknowledge_time.as_ref(), now);
        lines.push(format!("acknowledged {ago} ago by {}", problem.acknowledged_by));
    }
    lines.join("\n  ")
}

/// A severity that needs attention is in capitals.
fn headline(problem: &v1::ClusterProblem, now: SystemTime) -> String {
    let mut severity = word(problem.severity().as_str_name(), "SEVERITY_");
    if problem.clear_time.is_none() && problem.severity() != v1::Severity::Info {
        severity.make_ascii_uppercase();
    }
    let mut when = match &problem.clear_time {
        Some(cleared) => format!("cleared {} ago", age(Some(cleared), now)),
        None => format!("began {} ago", age(problem.start_time.as_ref(), now)),
    };
    if let Some(worsened) = &problem.worsen_time {
        when += &format!(", spread {} ago", age(Some(worsened), now));
    }
    if problem.occurrences > 1 {
        when += &format!(", {} times", problem.occurrences);
    }
    let reason = problem.reason().as_str_name().trim_start_matches("REASON_");
    format!("{}  {severity}  {reason}  {}  ({when})", short(&problem.name), problem.subject)
}

fn details(problem: &v1::ClusterProblem, now: SystemTime) -> String {
    let mut lines = vec![entry(problem, usize::MAX, now)];
    if !problem.adapters.is_empty() {
        lines.push(format!("adapters: {}", some_names(&problem.adapters, usize::MAX)));
    }
    lines.push(format!("began: {}", time(problem.start_time.as_ref())));
    lines.extend(problem.clear_time.as_ref().map(|cleared| format!("cleared: {}", time(Some(cleared)))));
    lines.join("\n  ")
}

/// The latest ones, oldest first. An open occurrence is in the headline.
fn occurrences(problem: &v1::ClusterProblem, most: usize) -> Vec<String> {
    let earlier = problem.earlier_occurrences.iter().map(|past| (past.start_time, past.clear_time));
    let all: Vec<_> = earlier.chain([(problem.start_time, problem.clear_time)]).collect();
    let describe = |(start, end): &(Option<Timestamp>, Option<Timestamp>)| {
        let end = SystemTime::try_from((*end)?).ok()?;
        Some(format!("from {} for {}", time(start.as_ref()), age(start.as_ref(), end)))
    };
    all[all.len().saturating_sub(most)..].iter().filter_map(describe).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_list_fits_a_terminal() {
        let start = SystemTime::UNIX_EPOCH;
        let open = v1::ClusterProblem {
            name: "problems/p-7".into(),
            reason: v1::Reason::DiskErrors.into(),
            severity: v1::Severity::Critical.into(),
            subject: "sans/fast".into(),
            profiles: (0..30).map(|number| format!("profiles/database-{number}")).collect(),
            start_time: Some(start.into()),
            text: "reads and writes on SAN fast are failing".into(),
            next_step: "check that the target exists on the array".into(),
            occurrences: 3,
            ..Default::default()
        };
        let cleared = v1::ClusterProblem { clear_time: Some(start.into()), profiles: Vec::new(), ..open.clone() };
        let list = v1::ProblemList { problems: vec![open, cleared.clone(), cleared], ..Default::default() };
        let text = wrap(&list_text(&list, 2, start + Duration::from_secs(300)), COLUMNS);
        assert!(text.lines().all(|line| line.len() <= COLUMNS), "{text}");
        insta::assert_snapshot!(text);
    }

    #[test]
    fn an_incomplete_list_never_reads_as_healthy() {
        let mut list = v1::ProblemList::default();
        assert_eq!(list_text(&list, 1, SystemTime::UNIX_EPOCH), "none");
        list.incomplete = "d1 has just started".into();
        assert_eq!(list_text(&list, 1, SystemTime::UNIX_EPOCH), "INCOMPLETE: d1 has just started");
    }
}
