//! The progress and result of a task that deploys or moves a profile, and the descriptions of all tasks.

use std::collections::BTreeMap;
use std::time::Duration;

use twinrail_failover::spares::LONG_GRACE;
use twinrail_proto::domain::{
    Binding, Goal, MoveState, Name, Profile, ResourceKind, Revision, StorageAction, StorageGoal, Task,
};
use twinrail_proto::grpc::convert::write_move_problem;
use twinrail_proto::grpc::v1::{ProfileState, Reason, TaskAction};
use twinrail_raft_store::state::State;

use super::cluster_stop::of_start;
use super::observed::{Cause, Observed, ProfileReport, ServerReport, report_of};
pub use super::progress::Progress;
use super::storage;
use super::verdict::{ProfileStatus, activity, status};

/// How long a profile may wait on its new server for the agent or a device. The server limits a service's start itself.
const ARRIVAL_TIMEOUT: Duration = Duration::from_secs(60);

pub fn task_name(id: Revision) -> String {
    format!("tasks/t-{id}")
}

pub fn parse_task_name(name: &str) -> Option<Revision> {
    name.strip_prefix("tasks/t-")?.parse().ok().map(Revision)
}

/// The task that the change with this revision began or continued.
pub fn task_at(state: &State, revision: Revision, subject: Option<(ResourceKind, &Name)>) -> Option<Revision> {
    let mut tasks = state.tasks().range(..=revision).rev().filter(|(_, task)| !task.goal.is_for_storage());
    tasks.find(|(_, task)| task.goal.subject() == subject).map(|(id, _)| *id)
}

pub fn summary(goal: &Goal) -> String {
    match goal {
        Goal::Deploy { profile, server } => format!("deploy profile {profile} on server {server}"),
        Goal::Undeploy { profile } => format!("undeploy profile {profile}"),
        Goal::Move { profile, to } => format!("move profile {profile} to server {to}"),
        Goal::Start { profile } => format!("start profile {profile}"),
        Goal::Restart { profile } => format!("restart profile {profile}"),
        Goal::Stop { profile } => format!("stop profile {profile}"),
        Goal::Evacuate { server, to: _ } => format!("evacuate server {server}"),
        Goal::Refill { server } => format!("refill server {server}"),
        Goal::Drain { director } => format!("drain director {director}"),
        Goal::Roll(roll) if roll.reboot.is_some() => "reboot the machines".to_owned(),
        Goal::Roll(roll) => format!("upgrade the directors to {}", roll.version),
        Goal::StopCluster => "stop the cluster".to_owned(),
        Goal::StartCluster => "start the cluster".to_owned(),
        Goal::Storage(goal) => storage::summary(goal),
    }
}

/// Whether a failed task has left its work undone. If the profile has arrived, its own problems say the rest.
pub(super) fn needs_operator(state: &State, task: &Task) -> bool {
    task.is_open_failure() && task.parent.is_none() && is_undone(state, &task.goal)
}

/// The failed tasks whose goals have been reached after all, such as a deployment whose disk was then formatted.
pub fn reached_late(state: &State, observed: &Observed) -> Vec<Revision> {
    let is_reached = |id, goal: &Goal| match goal {
        Goal::Deploy { profile, .. }
        | Goal::Move { profile, .. }
        | Goal::Start { profile }
        | Goal::Restart { profile }
        | Goal::Stop { profile } => state.profiles().get(profile).is_some_and(|found| {
            of_profile(goal, &found.value, report_of(&observed.servers, found), Duration::ZERO) == Progress::Succeeded
        }),
        Goal::Evacuate { .. } | Goal::Refill { .. } => {
            !is_undone(state, goal) && !state.parts_of(id).any(Task::is_open)
        }
        Goal::StartCluster => of_start(state, &observed.servers, Duration::ZERO) == Progress::Succeeded,
        Goal::Storage(goal) => {
            is_repeated(goal)
                && !storage::is_given_up(state, goal)
                && of_storage(state, goal, &observed.servers, Duration::ZERO) == Progress::Succeeded
        }
        // Only a new task can reach these.
        Goal::Undeploy { .. } | Goal::Drain { .. } | Goal::Roll(_) | Goal::StopCluster => false,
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
        // The profiles that have not started have their own problems.
        Goal::StartCluster | Goal::Start { .. } | Goal::Restart { .. } | Goal::Stop { .. } => false,
        Goal::Storage(_) => true,
        goal => !has_arrived(state, goal),
    }
}

/// Whether the leader keeps trying after the task has failed.
fn is_repeated(goal: &StorageGoal) -> bool {
    !matches!(goal.action, StorageAction::Snapshot(_) | StorageAction::Restore(_))
}

/// New volumes of a deployed profile count when its application runs on them. `waited` is as for [`of_profile`].
pub fn of_storage(
    state: &State,
    goal: &StorageGoal,
    servers: &BTreeMap<Name, ServerReport>,
    waited: Duration,
) -> Progress {
    let on_server = || {
        let stored = state.profiles().get(goal.profile()?).filter(|stored| stored.value.binding.is_some())?;
        let report = report_of(servers, stored);
        let start = Goal::Start { profile: stored.value.name.clone() };
        let is_restore = matches!(goal.action, StorageAction::Restore(_));
        let growth = storage::of_growth(report).filter(|_| !is_restore);
        Some(match growth.unwrap_or_else(|| of_profile(&start, &stored.value, report, waited)) {
            Progress::Failed(cause) if is_restore => {
                Progress::Failed(Cause::new(cause.reason(), format!("the data is restored, but {}", cause.text)))
            }
            progress => progress,
        })
    };
    let uses_them = matches!(goal.action, StorageAction::Provision | StorageAction::Restore(_));
    storage::before_server(state, goal).or_else(|| on_server().filter(|_| uses_them)).unwrap_or(Progress::Succeeded)
}

fn binding_of<'s>(state: &'s State, goal: &Goal) -> Option<&'s Binding> {
    state.profiles().get(goal.profile()?)?.value.binding.as_ref()
}

fn has_arrived(state: &State, goal: &Goal) -> bool {
    binding_of(state, goal).is_some_and(|binding| goal.target() == Some(&binding.server))
}

/// `waited`: for how long the profile has been on its target without being ready.
pub fn of_profile(goal: &Goal, profile: &Profile, report: Option<&ProfileReport>, waited: Duration) -> Progress {
    let Some(binding) = &profile.binding else {
        return Progress::Failed(Cause::new(Reason::TaskCancelled, "the profile is no longer deployed"));
    };
    let activity = activity(profile, report);
    if let Some(record) = profile.unfinished_move().filter(|record| record.state == MoveState::Returning) {
        let cause = record.problem.as_ref().map(|problem| write_move_problem(problem).into());
        return Progress::Unfinished(format!("returning to server {}", record.from), cause);
    }
    if !goal.is_for_service() && goal.target() != Some(&binding.server) {
        let waiting =
            if binding.prepared.is_some() { "waiting for the guest to migrate" } else { "preparing to leave" };
        return Progress::Unfinished(activity.unwrap_or(waiting.to_owned()), None);
    }
    let status = status(profile, report);
    let has_failed = has_failed(&status, report);
    // A move with a record ends with that record.
    let is_recorded = profile.unfinished_move().is_some();
    // A diskless server is silent while it starts the profile's kernel.
    let timeout = if profile.boots() { LONG_GRACE } else { ARRIVAL_TIMEOUT };
    match (activity, status.cause) {
        (None, _) if !is_recorded => Progress::Succeeded,
        (_, Some(cause)) if !is_recorded && (has_failed || waited >= timeout) => Progress::Failed(cause),
        (activity, obstacle) => Progress::Unfinished(activity.unwrap_or("finishing".to_owned()), obstacle),
    }
}

/// Whether waiting is useless. The agent tries to create a device again only after the next change.
fn has_failed(status: &ProfileStatus, report: Option<&ProfileReport>) -> bool {
    let is_final = |fault: &Cause| matches!(fault.reason(), Reason::DeviceNameTaken | Reason::DeviceFailed);
    status.state == ProfileState::Failed || report.is_some_and(|report| report.faults.values().any(is_final))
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
            Goal::Roll(_) | Goal::Drain { .. } | Goal::StopCluster => vec![Retry, Dismiss],
            Goal::StartCluster | Goal::Storage(_) => vec![Dismiss],
            _ if goal.is_for_service() => vec![Retry, Dismiss],
            _ if has_arrived(state, goal) => vec![Undeploy, Dismiss],
            _ => vec![Retry, Force, Dismiss],
        };
    }
    let can_force = |goal: &Goal| {
        binding_of(state, goal).and_then(|binding| binding.pending.as_ref()).is_some_and(|release| !release.force)
    };
    match goal {
        Goal::Roll(_) | Goal::Drain { .. } => vec![Cancel],
        Goal::StopCluster => vec![Retry, Cancel],
        Goal::Storage(_) => Vec::new(),
        Goal::Evacuate { .. } | Goal::Refill { .. } if state.parts_of(id).any(|part| can_force(&part.goal)) => {
            vec![Force]
        }
        _ if can_force(goal) => vec![Force, Cancel],
        _ if binding_of(state, goal).is_some_and(|binding| binding.prepared.is_some()) => vec![Cancel],
        _ => Vec::new(),
    }
}
