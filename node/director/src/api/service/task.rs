//! Tasks: the replicated record, with the progress that the answering director observes.

use std::time::Duration;

use futures::future::join_all;
use tokio::time::Instant;
use tonic::{Request, Response, Status};
use twinrail_common::status::reason::problem;
use twinrail_proto::domain::{Goal, Name, ResourceKind, Revision, RollMachine, StorageAction, Task, TaskResult};
use twinrail_proto::grpc::convert::{Path, reference, resource_name, timestamp, write_move_problem};
use twinrail_proto::grpc::v1::{self, Reason, TaskState};
use twinrail_raft_store::state::{Operation, State, TaskChange};
use twinrail_status::tasks::{Progress, actions, parse_task_name, summary, task_name};

use crate::api::call::{Head, Reply};
use crate::api::page::{Newest, Page, Pager};
use crate::api::resource::checked;
use crate::api::{Api, status};
use crate::control::inspection::moves::blockers_of;
use crate::monitoring::monitor::cluster_stop::disk_obstacle;
use crate::monitoring::monitor::tasks::{CHECKING_DISKS, adapters_at, drain_obstacle, task_progress};
use crate::raft::calls::Intent;

/// The tasks of a page for which servers are asked what blocks them. GetTask always asks.
const MAX_EXPLAINED: usize = 16;
/// A server that does not answer must not hold up the list.
const EXPLAIN_WITHIN: Duration = Duration::from_secs(2);

#[tonic::async_trait]
impl v1::task_service_server::TaskService for Api {
    async fn list_tasks(&self, request: Request<v1::ListTasksRequest>) -> Reply<v1::ListTasksResponse> {
        let (head, v1::ListTasksRequest { page_size, page_token, stale_ok, open_only }) = Head::split(request);
        let pager = checked(|problems| Pager::<Newest>::read("tasks", page_size, &page_token, problems))?;
        let Page { items: mut tasks, next_page_token, total_size } = {
            let state = self.read(&head, stale_ok).await?;
            let wanted = state.tasks().iter().rev().filter(|(_, task)| !open_only || task.is_open());
            pager.cut(wanted, |(id, _)| Newest::new(**id), |(id, task)| write_task(&state, *id, task))
        };
        self.add_progress(&head, &mut tasks).await;
        Ok(Response::new(v1::ListTasksResponse { tasks, next_page_token, total_size }))
    }

    async fn get_task(&self, request: Request<v1::GetTaskRequest>) -> Reply<v1::Task> {
        let (head, v1::GetTaskRequest { name, stale_ok }) = Head::split(request);
        let mut task = self.find_task(&head, read_name(&name)?, stale_ok).await?;
        self.add_progress(&head, std::slice::from_mut(&mut task)).await;
        Ok(Response::new(task))
    }

    async fn dismiss_task(&self, request: Request<v1::DismissTaskRequest>) -> Reply<v1::DismissTaskResponse> {
        let (head, v1::DismissTaskRequest { name, request_id, validate_only }) = Head::split(request);
        let id = read_name(&name)?;
        self.find_task(&head, id, false).await?;
        let head = head.change(request_id, validate_only);
        let checked = self.change(&head, Intent::Apply(Operation::ChangeTask(TaskChange::Dismiss(id)))).await?;
        Ok(Response::new(v1::DismissTaskResponse { outcome: Some(head.outcome(checked)) }))
    }
}

fn read_name(name: &str) -> Result<Revision, Status> {
    checked(|problems| {
        problems.check(&Path::Root("name"), parse_task_name(name).ok_or("expected a name such as tasks/t-42"))
    })
}

impl Api {
    async fn find_task(&self, head: &Head, id: Revision, stale_ok: bool) -> Result<v1::Task, Status> {
        let state = self.read(head, stale_ok).await?;
        let task =
            state.tasks().get(&id).ok_or_else(|| status::not_found("task", &format!("t-{id}"), &task_name(id)))?;
        Ok(write_task(&state, id, task))
    }

    async fn add_progress(&self, head: &Head, tasks: &mut [v1::Task]) {
        let progress = &task_progress(&self.cluster, |_| Duration::ZERO).await;
        let deadline = head.deadline().min(Instant::now() + EXPLAIN_WITHIN);
        let mut updates = Vec::new();
        for (index, task) in tasks.iter_mut().filter(|task| task.end_time.is_none()).enumerate() {
            let Some(id) = parse_task_name(&task.name) else { continue };
            let Some(Progress::Unfinished(text, cause)) = progress.get(&id) else { continue };
            updates.push(async move {
                task.progress.clone_from(text);
                task.problem = self.cluster.core().reports.quorum_problem().or(cause.clone().map(Into::into));
                if task.problem.is_none() && index < MAX_EXPLAINED {
                    task.problem = self.obstacle(id, text, deadline).await;
                }
                if task.problem.is_some() {
                    task.set_state(TaskState::Waiting);
                }
            });
        }
        join_all(updates).await;
    }

    /// What blocks a drain, a pending move or the cluster's stop. Finding it takes a plan, or a question to the server.
    async fn obstacle(&self, id: Revision, progress: &str, deadline: Instant) -> Option<v1::Problem> {
        if progress == CHECKING_DISKS {
            return disk_obstacle(&self.cluster, false, deadline)
                .await
                .map(|found| problem(found.reason(), found.text));
        }
        let goal = self.cluster.local_state().tasks().get(&id)?.goal.clone();
        if let Goal::Drain { director } = &goal {
            return drain_obstacle(&self.cluster, director).map(Into::into);
        }
        if goal.is_for_storage() {
            return None;
        }
        let profile = blocked_profile(&self.cluster.local_state(), id, &goal)?;
        let blockers = blockers_of(&self.cluster, &profile, deadline).await;
        let texts: Vec<&str> = blockers.iter().map(|blocker| blocker.text.as_str()).collect();
        Some(problem(blockers.first()?.reason(), texts.join("; ")))
    }
}

fn blocked_profile(state: &State, id: Revision, goal: &Goal) -> Option<Name> {
    let is_blocked = |name: &&Name| {
        let pending = state.profiles().get(*name).and_then(|profile| profile.value.binding.as_ref()?.pending.as_ref());
        pending.is_some_and(|release| release.stopping_since.is_none())
    };
    state.parts_of(id).map(|part| &part.goal).chain([goal]).filter_map(Goal::profile).find(is_blocked).cloned()
}

fn write_task(state: &State, id: Revision, task: &Task) -> v1::Task {
    let Task { goal, actor, began, parent, end, dismissed } = task;
    let (task_state, problem) = match task.result() {
        None => (TaskState::Running, None),
        Some(TaskResult::Succeeded) => (TaskState::Succeeded, None),
        Some(TaskResult::Failed(cause)) => (TaskState::Failed, Some(write_move_problem(cause))),
        Some(TaskResult::Cancelled) => (TaskState::Cancelled, Some(problem(Reason::TaskCancelled, "it was cancelled"))),
        Some(TaskResult::Replaced(by)) => {
            (TaskState::Cancelled, Some(problem(Reason::TaskCancelled, format!("task t-{by} has replaced it"))))
        }
    };
    v1::Task {
        name: task_name(id),
        kind: kind(goal).into(),
        subject: goal.subject().map_or("cluster".to_owned(), |(kind, name)| resource_name(kind, name)),
        target: reference(ResourceKind::Server, goal.target()),
        state: task_state.into(),
        actor: actor.clone(),
        start_time: Some(timestamp(*began)),
        end_time: end.as_ref().map(|end| timestamp(end.at)),
        summary: summary(goal),
        progress: String::new(),
        problem,
        remaining: if task.is_open() { remaining(state, id, goal) } else { Vec::new() },
        actions: actions(state, id, task).into_iter().map(Into::into).collect(),
        parent: parent.map(task_name).unwrap_or_default(),
        dismissed: *dismissed,
    }
}

fn kind(goal: &Goal) -> v1::TaskKind {
    match goal {
        Goal::Deploy { .. } => v1::TaskKind::Deployment,
        Goal::Undeploy { .. } => v1::TaskKind::Undeployment,
        Goal::Move { .. } => v1::TaskKind::Move,
        Goal::Start { .. } => v1::TaskKind::Start,
        Goal::Restart { .. } => v1::TaskKind::Restart,
        Goal::Stop { .. } => v1::TaskKind::Stop,
        Goal::Evacuate { .. } => v1::TaskKind::Evacuation,
        Goal::Refill { .. } => v1::TaskKind::Refill,
        Goal::Drain { .. } => v1::TaskKind::Drain,
        Goal::Roll(roll) if roll.reboot.is_some() => v1::TaskKind::Reboot,
        Goal::Roll(_) => v1::TaskKind::Upgrade,
        Goal::StopCluster => v1::TaskKind::ClusterStop,
        Goal::StartCluster => v1::TaskKind::ClusterStart,
        Goal::Storage(goal) => match goal.action {
            StorageAction::Provision => v1::TaskKind::Provisioning,
            StorageAction::Snapshot(_) => v1::TaskKind::Snapshot,
            StorageAction::Restore(_) => v1::TaskKind::Restore,
            StorageAction::DeleteSnapshot(_) | StorageAction::DeleteVolume(_) => v1::TaskKind::Deletion,
        },
    }
}

fn remaining(state: &State, id: Revision, goal: &Goal) -> Vec<String> {
    match goal {
        Goal::Deploy { .. } | Goal::Undeploy { .. } | Goal::Move { .. } => Vec::new(),
        Goal::Evacuate { .. } | Goal::Refill { .. } => {
            let open = state.parts_of(id).filter(|part| part.is_open());
            open.map(|part| reference(ResourceKind::Profile, part.goal.profile())).collect()
        }
        Goal::Drain { director } => adapters_at(state, director).collect(),
        Goal::Roll(roll) => {
            roll.remaining.iter().map(RollMachine::key).map(|(kind, name)| resource_name(kind, name)).collect()
        }
        Goal::StopCluster | Goal::StartCluster | Goal::Storage(_) => Vec::new(),
        Goal::Start { .. } | Goal::Restart { .. } | Goal::Stop { .. } => Vec::new(),
    }
}
