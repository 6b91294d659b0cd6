//! The progress and result of a task that deploys or moves a profile, and the descriptions of all tasks.

use std::time::Duration;

use twinrail_failover::spares::LONG_GRACE;
use twinrail_proto::domain::{Binding, BindingPhase, Goal, MoveState, Name, Profile, ResourceKind, Revision, Task};
use twinrail_proto::grpc::convert::write_move_problem;
use twinrail_proto::grpc::v1::{Reason, TaskAction};
use twinrail_raft_store::state::State;

use super::observed::{Application, Cause, Observed, ProfileReport, report_of};

/// How long a profile may wait on its new server for the agent or a device. The server limits a service's start itself.
const ARRIVAL_TIMEOUT: Duration = Duration::from_secs(60);

#[derive(Clone, Debug, PartialEq)]
pub enum Progress {
    /// What is happening, and what that waits for.
    Unfinished(String, Option<Cause>),
    Succeeded,
    Failed(Cause),
}

impl Progress {
    /// Whether the time in this state counts towards the arrival timeout. A grace or another profile may take longer.
    pub fn can_time_out(&self) -> bool {
        let Self::Unfinished(_, Some(cause)) = self else { return false };
        !matches!(cause.reason(), Reason::WaitingForGrace | Reason::WaitingForProfile)
    }
}

pub fn task_name(id: Revision) -> String {
    format!("tasks/t-{id}")
}

pub fn parse_task_name(name: &str) -> Option<Revision> {
    name.strip_prefix("tasks/t-")?.parse().ok().map(Revision)
}

/// The task that the change with this revision began or continued.
pub fn task_at(state: &State, revision: Revision, subject: Option<(ResourceKind, &Name)>) -> Option<Revision> {
    state.tasks().range(..=revision).rev().find(|(_, task)| task.goal.subject() == subject).map(|(id, _)| *id)
}

pub fn summary(goal: &Goal) -> String {
    match goal {
        Goal::Deploy { profile, server } => format!("deploy profile {profile} on server {server}"),
        Goal::Undeploy { profile } => format!("undeploy profile {profile}"),
        Goal::Move { profile, to } => format!("move profile {profile} to server {to}"),
        Goal::Evacuate { server, to: _ } => format!("evacuate server {server}"),
        Goal::Refill { server } => format!("refill server {server}"),
        Goal::Drain { director } => format!("drain director {director}"),
        Goal::Upgrade(upgrade) => format!("upgrade the directors to {}", upgrade.version),
    }
}

/// Whether a failed task has left its work undone. If the profile has arrived, its own problems say the rest.
pub(super) fn needs_operator(state: &State, task: &Task) -> bool {
    task.is_open_failure() && task.parent.is_none() && is_undone(state, &task.goal)
}

/// The failed tasks whose goals have been reached after all, such as a deployment whose disk was then formatted.
pub fn reached_late(state: &State, observed: &Observed) -> Vec<Revision> {
    let is_reached = |id, goal: &Goal| match goal {
        Goal::Deploy { profile, .. } | Goal::Move { profile, .. } => {
            state.profiles().get(profile).is_some_and(|found| {
                of_profile(goal, &found.value, report_of(&observed.servers, found), Duration::ZERO)
                    == Progress::Succeeded
            })
        }
        Goal::Evacuate { .. } | Goal::Refill { .. } => {
            !is_undone(state, goal) && !state.parts_of(id).any(Task::is_open)
        }
        // Only a new task can reach these.
        Goal::Undeploy { .. } | Goal::Drain { .. } | Goal::Upgrade(_) => false,
    };
    let failed = state.tasks().iter().filter(|(_, task)| task.is_open_failure());
    failed.filter(|(id, task)| is_reached(**id, &task.goal)).map(|(id, _)| *id).collect()
}

fn is_undone(state: &State, goal: &Goal) -> bool {
    match goal {
        Goal::Evacuate { server, to: _ } => state.profiles_on(server).next().is_some(),
        Goal::Refill { server } => {
            let bindings = state.profiles().values().filter_map(|profile| profile.value.binding.as_ref());
            bindings.flat_map(Binding::origins).any(|origin| origin == server)
        }
        goal => !has_arrived(state, goal),
    }
}

fn binding_of<'s>(state: &'s State, goal: &Goal) -> Option<&'s Binding> {
    state.profiles().get(goal.profile()?)?.value.binding.as_ref()
}

fn has_arrived(state: &State, goal: &Goal) -> bool {
    binding_of(state, goal).is_some_and(|binding| goal.target() == Some(&binding.server))
}

/// What a deployed profile is doing, unless it is ready on its server.
pub(super) fn activity(binding: &Binding, report: Option<&ProfileReport>) -> Option<String> {
    let server = &binding.server;
    if binding.phase != BindingPhase::Active {
        return Some(format!("leaving server {server}"));
    }
    match report.map(|report| &report.application) {
        None | Some(Application::Unreported) => Some(format!("waiting for a report from server {server}")),
        Some(Application::Busy { step, waits_for: _ }) => Some(format!("at step `{step}` on server {server}")),
        Some(Application::Failed { .. }) => Some(format!("failed on server {server}")),
        Some(Application::Ready) if report?.faults.is_empty() => None,
        Some(Application::Ready) => Some(format!("waiting for its adapters on server {server}")),
    }
}

/// `waited`: for how long the profile has been on its target without being ready.
pub fn of_profile(goal: &Goal, profile: &Profile, report: Option<&ProfileReport>, waited: Duration) -> Progress {
    let Some(binding) = &profile.binding else {
        return Progress::Failed(Cause::new(Reason::TaskCancelled, "the profile is no longer deployed"));
    };
    let activity = activity(binding, report);
    if let Some(record) = profile.unfinished_move().filter(|record| record.state == MoveState::Returning) {
        let cause = record.problem.as_ref().map(|problem| write_move_problem(problem).into());
        return Progress::Unfinished(format!("returning to server {}", record.from), cause);
    }
    if goal.target() != Some(&binding.server) {
        let waiting =
            if binding.prepared.is_some() { "waiting for the guest to migrate" } else { "preparing to leave" };
        return Progress::Unfinished(activity.unwrap_or(waiting.to_owned()), None);
    }
    let obstacle = obstacle(profile, binding, report);
    // A move with a record ends with that record.
    let is_recorded = profile.unfinished_move().is_some();
    // A diskless server is silent while it starts the profile's kernel.
    let timeout = if profile.boots() { LONG_GRACE } else { ARRIVAL_TIMEOUT };
    match (activity, obstacle) {
        (None, _) if !is_recorded => Progress::Succeeded,
        (_, Some(cause)) if !is_recorded && (report.is_some_and(has_failed) || waited >= timeout) => {
            Progress::Failed(cause)
        }
        (activity, obstacle) => Progress::Unfinished(activity.unwrap_or("finishing".to_owned()), obstacle),
    }
}

fn has_failed(report: &ProfileReport) -> bool {
    let is_final = |fault: &Cause| matches!(fault.reason(), Reason::DeviceNameTaken | Reason::DeviceFailed);
    matches!(report.application, Application::Failed { .. }) || report.faults.values().any(is_final)
}

fn obstacle(profile: &Profile, binding: &Binding, report: Option<&ProfileReport>) -> Option<Cause> {
    let silent =
        || Cause::new(Reason::AgentNotAttached, format!("server {} has not reported the profile", binding.server));
    let Some(report) = report else { return Some(silent()) };
    for adapter in profile.adapters() {
        if let Some(fault) = report.faults.get(&adapter.id) {
            let text = if fault.text.is_empty() { "the server has not created the device" } else { &fault.text };
            return Some(Cause::new(fault.reason(), format!("{}/{}: {text}", profile.name, adapter.name)));
        }
    }
    match &report.application {
        Application::Ready => None,
        Application::Unreported => Some(silent()),
        Application::Busy { step: _, waits_for } => waits_for.clone(),
        Application::Failed { cause, gave_up: _ } => Some(cause.clone()),
    }
}

/// The calls that the cluster would accept for this task now.
pub fn actions(state: &State, id: Revision, task: &Task) -> Vec<TaskAction> {
    use TaskAction::*;
    if !task.is_open() {
        return Vec::new();
    }
    let goal = &task.goal;
    if task.failure().is_some() {
        return match goal {
            Goal::Upgrade(_) | Goal::Drain { .. } => vec![Retry, Dismiss],
            _ if has_arrived(state, goal) => vec![Undeploy, Dismiss],
            _ => vec![Retry, Force, Dismiss],
        };
    }
    let can_force = |goal: &Goal| {
        binding_of(state, goal).and_then(|binding| binding.pending.as_ref()).is_some_and(|release| !release.force)
    };
    match goal {
        Goal::Upgrade(_) | Goal::Drain { .. } => vec![Cancel],
        Goal::Evacuate { .. } | Goal::Refill { .. } if state.parts_of(id).any(|part| can_force(&part.goal)) => {
            vec![Force]
        }
        _ if can_force(goal) => vec![Force, Cancel],
        _ if binding_of(state, goal).is_some_and(|binding| binding.prepared.is_some()) => vec![Cancel],
        _ => Vec::new(),
    }
}
