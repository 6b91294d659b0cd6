//! `task`: changes that the directors follow to their result.

use std::time::{Duration, SystemTime};

use clap::{Args, Subcommand};
use tokio::time::{Instant, sleep};
use tonic::Code;
use twinrail_common::upgrade::STEP_TIMEOUT;
use twinrail_proto::grpc::v1::{self, TaskAction, TaskKind, TaskState};

use crate::failure::Failure;
use crate::output::Readable;
use crate::session::{Session, act, list_all};
use crate::text::{age, in_collection, or_nothing, short, some_names, time, word};

/// The bounds of the polling interval, which grows with the task's age.
const POLL: (Duration, Duration) = (Duration::from_millis(20), Duration::from_millis(200));

#[derive(Subcommand, Debug)]
pub enum TaskCommand {
    /// List unfinished and recent tasks, newest first.
    List {
        /// List only unfinished tasks, and failed ones that are not dismissed.
        #[arg(long)]
        open: bool,
    },
    /// Show a task's progress or result, and the commands for its possible actions.
    Show {
        /// Name of the task, such as t-42.
        name: String,
    },
    /// Wait until a task has ended.
    ///
    /// The exit status is 1 if the task fails or is cancelled, and 3 if it is unfinished after --timeout. Without
    /// --timeout, the command waits for as long as the task takes.
    Wait {
        /// Name of the task, such as t-42.
        name: String,
    },
    /// Record that a failed task needs no further attention.
    Dismiss {
        /// Name of the task, such as t-42.
        name: String,
    },
}

impl TaskCommand {
    pub(crate) async fn run(self, session: &Session) -> Result<(), Failure> {
        let stale_ok = session.stale_ok();
        match self {
            Self::List { open: open_only } => {
                let tasks = list_all!(session, tasks.list_tasks(ListTasksRequest { open_only, stale_ok }), tasks);
                session.print_list(&tasks);
            }
            Self::Show { name } => session.print_one(&get(session, &name, stale_ok).await?),
            Self::Wait { name } => wait(session, &name).await?,
            Self::Dismiss { name } => {
                let name = in_collection("tasks", &name);
                act!(session, tasks.dismiss_task(DismissTaskRequest { name }), "dismissed");
            }
        }
        Ok(())
    }
}

pub async fn get(session: &Session, name: &str, stale_ok: bool) -> Result<v1::Task, Failure> {
    let request = v1::GetTaskRequest { name: in_collection("tasks", name), stale_ok };
    Ok(session.tasks().get_task(session.ask(request)).await?.into_inner())
}

/// The unfinished task of a kind that concerns the whole cluster.
pub async fn running(session: &Session, kind: TaskKind) -> Result<Option<v1::Task>, Failure> {
    let tasks = list_all!(session, tasks.list_tasks(ListTasksRequest { open_only: true }), tasks);
    Ok(tasks.into_iter().find(|task| task.kind() == kind && task.end_time.is_none()))
}

async fn wait(session: &Session, name: &str) -> Result<(), Failure> {
    // A wrong endpoint fails here, and is not mistaken for a restarting director.
    get(session, name, false).await?;
    let session = &session.with_all_directors().await;
    let task = follow(session, name, session.options.timeout, STEP_TIMEOUT).await?;
    check_result(&task)?;
    session.print_one(&task);
    Ok(())
}

#[derive(Args, Debug)]
pub struct Waiting {
    /// Return as soon as the request is committed.
    #[arg(long)]
    no_wait: bool,
}

impl Waiting {
    /// Prints the response when its task has succeeded. `done` is a past participle, such as `created`.
    pub async fn print<R: prost::Message + prost::Name>(
        &self,
        session: &Session,
        response: &R,
        outcome: Option<&v1::Outcome>,
        done: &str,
    ) -> Result<(), Failure> {
        if self.no_wait {
            mention(outcome);
        } else {
            await_volumes(session, outcome).await?;
        }
        session.print_done(response, outcome, if self.no_wait { "requested" } else { done });
        Ok(())
    }
}

/// Waits for the drivers to carry out a change, if it needs them. A copy may take long, so only --timeout ends the wait.
pub(crate) async fn await_volumes(session: &Session, outcome: Option<&v1::Outcome>) -> Result<(), Failure> {
    let Some(outcome) = outcome.filter(|outcome| !outcome.validate_only && !outcome.task.is_empty()) else {
        return Ok(());
    };
    let session = &session.with_all_directors().await;
    check_result(&follow(session, &outcome.task, session.options.timeout, STEP_TIMEOUT).await?)
}

/// Reports a task's progress until it ends or the timeout expires. The directors may be unavailable for `patience`,
/// because drains and upgrades change the leader and restart them.
pub async fn follow(
    session: &Session,
    name: &str,
    timeout: Option<Duration>,
    patience: Duration,
) -> Result<v1::Task, Failure> {
    let start = Instant::now();
    let mut last_response = start;
    let mut reported = String::new();
    loop {
        let result = get(session, name, false).await;
        let is_late = timeout.is_some_and(|timeout| start.elapsed() >= timeout);
        match result {
            Ok(task) if task.end_time.is_some() || is_late => return Ok(task),
            Ok(task) => {
                last_response = Instant::now();
                if status(&task) != reported {
                    reported = status(&task);
                    note!("{reported}");
                }
            }
            Err(failure) if is_late || is_permanent(&failure) || last_response.elapsed() >= patience => {
                return Err(failure);
            }
            Err(_) => session.endpoints().leave(),
        }
        sleep((start.elapsed() / 10).clamp(POLL.0, POLL.1)).await;
    }
}

fn is_permanent(failure: &Failure) -> bool {
    let Failure::Refused(status) = failure else { return false };
    matches!(status.code(), Code::NotFound | Code::PermissionDenied)
}

/// Fails unless the task has succeeded.
pub fn check_result(task: &v1::Task) -> Result<(), Failure> {
    let explain = |result: &str| {
        let mut lines = vec![format!("task {} {result}: {}", short(&task.name), status(task))];
        lines.extend(actions(task).map(|(label, command)| format!("  {label}: {command}")));
        lines.join("\n")
    };
    match task.state() {
        TaskState::Succeeded => Ok(()),
        TaskState::Failed => Err(Failure::Stopped(explain("has failed"))),
        TaskState::Cancelled => Err(Failure::Stopped(explain("did not complete"))),
        TaskState::Unspecified | TaskState::Running | TaskState::Waiting => {
            Err(Failure::NotInForce(explain("is unfinished")))
        }
    }
}

/// Names the task of a change whose result the command does not wait for.
pub fn mention(outcome: Option<&v1::Outcome>) {
    hint(outcome).iter().for_each(|hint| note!("{hint}"));
}

/// Names the task in the error of a command that has stopped waiting for it.
pub fn mention_in(failure: Failure, outcome: Option<&v1::Outcome>) -> Failure {
    match (failure, hint(outcome)) {
        (Failure::NotInForce(text), Some(hint)) => Failure::NotInForce(format!("{text}\n{hint}")),
        (failure, _) => failure,
    }
}

fn hint(outcome: Option<&v1::Outcome>) -> Option<String> {
    let outcome = outcome.filter(|outcome| !outcome.validate_only && !outcome.task.is_empty())?;
    Some(format!("For the result, run `twinrail task wait {}`.", short(&outcome.task)))
}

pub fn status(task: &v1::Task) -> String {
    match &task.problem {
        Some(problem) if task.progress.is_empty() => problem.text.clone(),
        Some(problem) => format!("{}: {}", task.progress, problem.text),
        None if task.progress.is_empty() => task.summary.clone(),
        None => task.progress.clone(),
    }
}

/// States that need attention are in capitals.
fn state(task: &v1::Task) -> String {
    let name = word(task.state().as_str_name(), "TASK_STATE_");
    match task.state() {
        TaskState::Failed | TaskState::Waiting if !task.dismissed => name.to_uppercase(),
        _ => name,
    }
}

/// The label and command line of each possible action.
fn actions(task: &v1::Task) -> impl Iterator<Item = (&'static str, String)> {
    task.actions().filter_map(|action| {
        let (label, arguments) = match action {
            TaskAction::Unspecified => return None,
            TaskAction::Retry => ("to retry", start_command(task)?),
            TaskAction::Force => ("to force", format!("{} --force", start_command(task)?)),
            TaskAction::Cancel => ("to cancel", cancel_command(task)?),
            TaskAction::Dismiss => ("to dismiss", format!("task dismiss {}", short(&task.name))),
            TaskAction::Undeploy => ("to undeploy", format!("profile undeploy {}", short(&task.subject))),
        };
        Some((label, format!("twinrail {arguments}")))
    })
}

fn start_command(task: &v1::Task) -> Option<String> {
    let subject = short(&task.subject);
    let target = short(&task.target);
    Some(match task.kind() {
        TaskKind::Unspecified => return None,
        TaskKind::Provisioning | TaskKind::Snapshot | TaskKind::Restore | TaskKind::Deletion => return None,
        TaskKind::Deployment => format!("profile deploy {subject} --server {target}"),
        TaskKind::Undeployment => format!("profile undeploy {subject}"),
        TaskKind::Move => format!("profile move {subject} --server {target}"),
        TaskKind::Start => format!("profile start {subject}"),
        TaskKind::Restart => format!("profile restart {subject}"),
        TaskKind::Stop => format!("profile stop {subject}"),
        TaskKind::Evacuation if task.target.is_empty() => format!("server evacuate {subject}"),
        TaskKind::Evacuation => format!("server evacuate {subject} --to {target}"),
        TaskKind::Refill => format!("server refill {subject}"),
        TaskKind::Drain => format!("director drain {subject}"),
        TaskKind::Upgrade => "cluster upgrade".to_owned(),
        TaskKind::Reboot => "cluster reboot --continue".to_owned(),
        TaskKind::ClusterStop => "cluster stop".to_owned(),
        TaskKind::ClusterStart => "cluster start".to_owned(),
    })
}

fn cancel_command(task: &v1::Task) -> Option<String> {
    match task.kind() {
        TaskKind::Undeployment | TaskKind::Move => Some(format!("profile cancel {}", short(&task.subject))),
        TaskKind::Drain => Some(format!("director resume {}", short(&task.subject))),
        TaskKind::Upgrade => Some("cluster upgrade --cancel".to_owned()),
        TaskKind::Reboot => Some("cluster reboot --cancel".to_owned()),
        TaskKind::ClusterStop => Some("cluster start".to_owned()),
        TaskKind::Provisioning | TaskKind::Snapshot | TaskKind::Restore | TaskKind::Deletion => None,
        TaskKind::ClusterStart | TaskKind::Start | TaskKind::Restart | TaskKind::Stop => None,
        TaskKind::Unspecified | TaskKind::Deployment | TaskKind::Evacuation | TaskKind::Refill => None,
    }
}

impl Readable for v1::Task {
    const HEADINGS: &'static [&'static str] = &["NAME", "STATE", "AGE", "TASK", "PROGRESS"];

    fn row(&self, now: SystemTime) -> Vec<String> {
        let age = age(self.start_time.as_ref(), now);
        vec![short(&self.name), state(self), age, self.summary.clone(), or_nothing(&self.progress)]
    }

    fn facts(&self, _now: SystemTime) -> Vec<(&'static str, String)> {
        let mut facts = vec![("name", short(&self.name)), ("task", self.summary.clone()), ("state", state(self))];
        facts.extend(self.dismissed.then(|| ("dismissed", "yes".to_owned())));
        facts.extend((!self.progress.is_empty()).then(|| ("progress", self.progress.clone())));
        facts.extend(self.problem.as_ref().map(|problem| ("cause", problem.text.clone())));
        facts.extend((!self.remaining.is_empty()).then(|| ("remaining", some_names(&self.remaining, usize::MAX))));
        facts.extend((!self.parent.is_empty()).then(|| ("part of", short(&self.parent))));
        facts.push(("started", format!("{} by {}", time(self.start_time.as_ref()), self.actor)));
        facts.extend(self.end_time.as_ref().map(|end| ("ended", time(Some(end)))));
        facts.extend(actions(self));
        facts
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn evacuation(state: TaskState) -> v1::Task {
        v1::Task {
            name: "tasks/t-7".into(),
            kind: TaskKind::Evacuation.into(),
            subject: "servers/s1".into(),
            state: state.into(),
            problem: Some(v1::Problem { text: "/data is busy".into(), ..Default::default() }),
            // 99 is an action of a later release.
            actions: vec![TaskAction::Force.into(), 99, TaskAction::Dismiss.into()],
            ..Default::default()
        }
    }

    #[test]
    fn a_failure_has_its_cause_and_a_command_for_each_action() {
        let Err(Failure::Stopped(text)) = check_result(&evacuation(TaskState::Failed)) else { panic!("no failure") };
        let expected = [
            "task t-7 has failed: /data is busy",
            "  to force: twinrail server evacuate s1 --force",
            "  to dismiss: twinrail task dismiss t-7",
        ];
        assert_eq!(text, expected.join("\n"));
    }

    #[test]
    fn the_exit_status_separates_unfinished_from_cancelled() {
        assert!(check_result(&evacuation(TaskState::Succeeded)).is_ok());
        assert!(matches!(check_result(&evacuation(TaskState::Cancelled)), Err(Failure::Stopped(_))));
        assert!(matches!(check_result(&evacuation(TaskState::Waiting)), Err(Failure::NotInForce(_))));
    }
}
