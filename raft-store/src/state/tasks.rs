//! Tasks. A deployment, move or drain becomes a task in the command that requests it, so none can be missed. A task
//! ends here if the state shows its result. Otherwise the leader observes the result, and proposes
//! [`TaskChange::Finish`].

use std::collections::BTreeMap;

use twinrail_proto::domain::{
    AdminState, Director, FailoverCause, Goal, Name, ProfileMove, Resource, ResourceKind, Revision, Roll, StorageGoal,
    Task, TaskEnd, TaskResult,
};

use super::audit::cut;
use super::limits::MAX_FINISHED_TASKS;
use super::{Change, Command, Event, MoveStep, Operation, Rejection, ServiceAction, State, TaskChange, Vocabulary};

impl Operation {
    /// The goal of the task that this operation begins or continues.
    pub fn goal(&self) -> Option<Goal> {
        let release = |profile: &Name, to: Option<&Name>| match to {
            Some(to) => Goal::Move { profile: profile.clone(), to: to.clone() },
            None => Goal::Undeploy { profile: profile.clone() },
        };
        Some(match self {
            Self::BindProfile { profile, server, .. } => {
                Goal::Deploy { profile: profile.clone(), server: server.clone() }
            }
            Self::AdvanceMove { profile, step: MoveStep::MakeRoom { .. }, .. } => release(profile, None),
            Self::ControlService { profile, action, .. } => match action {
                ServiceAction::Start => Goal::Start { profile: profile.clone() },
                ServiceAction::Restart => Goal::Restart { profile: profile.clone() },
                ServiceAction::Stop => Goal::Stop { profile: profile.clone() },
                ServiceAction::Settle => return None,
            },
            Self::DeferRelease { profile, release: pending, .. } => release(profile, pending.to.as_ref()),
            Self::ReleaseProfile { profile, to, .. }
            | Self::AdvanceMove { profile, step: MoveStep::Stop { to, .. }, .. } => release(profile, to.as_ref()),
            Self::AdvanceMove {
                profile,
                step:
                    MoveStep::Prepare { to }
                    | MoveStep::Revert { to, .. }
                    | MoveStep::Replace { spare: to, .. }
                    | MoveStep::HandOver { spare: to }
                    | MoveStep::Relocate { spare: to, .. },
                ..
            } => release(profile, Some(to)),
            Self::SetAdminState { director, admin_state: AdminState::Drained, .. }
            | Self::UpdateDirector {
                director: Director { name: director, admin_state: AdminState::Drained, .. },
                ..
            } => Goal::Drain { director: director.clone() },
            Self::ChangeTask(TaskChange::BeginEvacuation { server, to, .. }) => {
                Goal::Evacuate { server: server.clone(), to: to.clone() }
            }
            Self::ChangeTask(TaskChange::BeginRefill { server, .. }) => Goal::Refill { server: server.clone() },
            Self::ChangeTask(TaskChange::BeginRoll(roll)) => Goal::Roll(roll.clone()),
            Self::ChangeTask(TaskChange::StopCluster) => Goal::StopCluster,
            Self::ChangeTask(TaskChange::StartCluster) => Goal::StartCluster,
            _ => return None,
        })
    }
}

impl State {
    pub fn tasks(&self) -> &BTreeMap<Revision, Task> {
        &self.record.tasks
    }

    pub fn unfinished_tasks(&self) -> impl Iterator<Item = (Revision, &Task)> {
        self.record.tasks.iter().filter(|(_, task)| task.end.is_none()).map(|(&id, task)| (id, task))
    }

    pub fn parts_of(&self, parent: Revision) -> impl Iterator<Item = &Task> + Clone {
        self.record.tasks.values().filter(move |task| task.parent == Some(parent))
    }

    pub fn running_roll(&self) -> Option<(Revision, &Roll)> {
        let (id, task) = self.unfinished_task_of(None)?;
        if let Goal::Roll(roll) = &task.goal { Some((id, roll)) } else { None }
    }

    /// The subject `None` is the whole cluster.
    pub fn unfinished_task_of(&self, subject: Option<(ResourceKind, &Name)>) -> Option<(Revision, &Task)> {
        self.unfinished_tasks().find(|(_, task)| task.goal.subject() == subject && !task.goal.is_for_storage())
    }

    pub(super) fn check_task_change(&self, change: &TaskChange) -> Result<(), Rejection> {
        let problem = match (change, self.running_roll().map(|(id, _)| id)) {
            (TaskChange::BeginRoll(_), Some(running)) => {
                format!("an upgrade or reboot is already running as task t-{running}")
            }
            (TaskChange::BeginRoll(_), _) if self.cluster_stop().is_some() => "the cluster is stopped".to_owned(),
            (TaskChange::StartCluster, _) if self.cluster_stop().is_none() => "the cluster is not stopped".to_owned(),
            (TaskChange::CancelRoll, None) => "no upgrade is running, and no reboot".to_owned(),
            (TaskChange::AdvanceRoll { task, .. }, running) if running != Some(*task) => {
                format!("task t-{task} has ended")
            }
            (TaskChange::Dismiss(task), _) if self.tasks().get(task).and_then(Task::failure).is_none() => {
                format!("task t-{task} cannot be dismissed, because it has not failed")
            }
            _ => return Ok(()),
        };
        Err(Rejection::TaskRefused { problem })
    }

    /// Runs after the command's other changes. Until the upgrade is finalised, the state must equal that of 0.3.
    pub(super) fn commit_tasks(&mut self, command: &Command, events: &[Event]) {
        let operation = &command.operation;
        if self.level() < Vocabulary::RELEASE_0_4 {
            return;
        }
        if let Some(goal) = operation.goal().filter(|goal| self.follows(goal)) {
            self.begin_task(goal, &command.actor);
        }
        match operation {
            Operation::ChangeTask(change) => self.change_task(change),
            Operation::Rename { key, to, .. } => {
                self.record.tasks.values_mut().for_each(|task| task.goal.follow_rename(key, to));
            }
            Operation::CancelRelease { profile, .. } => {
                self.end_task_of(Some((ResourceKind::Profile, profile)), TaskResult::Cancelled);
            }
            Operation::CompleteRelease { .. } | Operation::AdvanceMove { step: MoveStep::Finish { .. }, .. } => {
                events
                    .iter()
                    .filter_map(|event| event.resource.as_ref())
                    .for_each(|changed| self.end_move_task(changed));
            }
            _ => events.iter().for_each(|event| self.cancel_obsolete_task(event)),
        }
        self.drop_oldest_tasks();
    }

    /// A new task dismisses the failure of the same action, which it repeats.
    pub(super) fn commit_storage_tasks(
        &mut self,
        command: &Command,
        begun: Option<StorageGoal>,
        ended: Option<(Revision, TaskResult)>,
    ) {
        if let Some((id, result)) = ended {
            self.end_task(id, result);
        }
        let Some(goal) = begun else { return };
        self.dismiss_tasks(|task| {
            matches!(&task.goal, Goal::Storage(other) if other.subject == goal.subject && other.action == goal.action)
        });
        let task = self.new_task(Goal::Storage(Box::new(goal)), &command.actor, None);
        self.record.tasks.insert(self.record.revision, task);
    }

    fn new_task(&self, goal: Goal, actor: &str, parent: Option<Revision>) -> Task {
        Task { goal, actor: cut(actor), began: self.record.last_at, parent, end: None, dismissed: false }
    }

    /// A restored or recovered cluster must not continue what its former self was doing, least of all an upgrade.
    pub(super) fn cancel_tasks(&mut self) {
        let end = TaskEnd { at: self.record.last_at, result: TaskResult::Cancelled };
        for task in self.record.tasks.values_mut() {
            task.end.get_or_insert_with(|| end.clone());
        }
    }

    /// A request for a service has no task while the profile is not deployed, or another task is taking it to a server.
    fn follows(&self, goal: &Goal) -> bool {
        let Some(profile) = goal.profile().filter(|_| goal.is_for_service()) else { return true };
        self.level() >= Vocabulary::RELEASE_0_6
            && self.profiles().get(profile).is_some_and(|stored| stored.value.binding.is_some())
            && self.unfinished_task_of(goal.subject()).is_none_or(|(_, task)| task.goal.is_for_service())
    }

    /// A repeated request, such as one that forces a pending move, continues its task.
    fn begin_task(&mut self, goal: Goal, actor: &str) {
        if !goal.is_for_service() && self.unfinished_task_of(goal.subject()).is_some_and(|(_, task)| task.goal == goal)
        {
            return;
        }
        let id = self.record.revision;
        self.end_task_of(goal.subject(), TaskResult::Replaced(id));
        // A deployment that has failed may still succeed by a start.
        let is_superseded =
            |task: &Task| !task.goal.is_for_storage() && (task.goal.is_for_service() || !goal.is_for_service());
        self.dismiss_tasks(|task| task.goal.subject() == goal.subject() && is_superseded(task));
        let parent = self.running_roll().map(|(id, _)| id).filter(|_| matches!(goal, Goal::Drain { .. }));
        let task = self.new_task(goal, actor, parent);
        self.record.tasks.insert(id, task);
    }

    fn change_task(&mut self, change: &TaskChange) {
        match change {
            TaskChange::BeginEvacuation { server, to: _, parts } | TaskChange::BeginRefill { server, parts } => {
                let Some((id, _)) = self.unfinished_task_of(Some((ResourceKind::Server, server))) else { return };
                for (part, task) in self.record.tasks.iter_mut() {
                    if parts.contains(part) {
                        task.parent = Some(id);
                    } else if task.dismissed {
                        // The request was repeated, and has a new attempt for this profile.
                        task.parent.take_if(|parent| *parent == id);
                    }
                }
                self.end_group(id);
            }
            TaskChange::BeginRoll(_) => {}
            TaskChange::AdvanceRoll { task, roll } => {
                self.record.tasks.entry(*task).and_modify(|task| task.goal = Goal::Roll(roll.clone()));
            }
            TaskChange::CancelRoll => self.end_task_of(None, TaskResult::Cancelled),
            TaskChange::StopCluster => self.stop_cluster(),
            TaskChange::Halt(profiles) => self.halt(profiles),
            TaskChange::StartCluster => self.record.stop = None,
            TaskChange::Finish(results) => {
                for (id, cause) in results {
                    self.end_task(*id, cause.clone().map_or(TaskResult::Succeeded, TaskResult::Failed));
                }
            }
            TaskChange::GoalsReached(tasks) => {
                for id in tasks {
                    if let Some(task) = self.record.tasks.get_mut(id).filter(|task| task.is_open_failure()) {
                        task.end = Some(TaskEnd { at: self.record.last_at, result: TaskResult::Succeeded });
                    }
                }
            }
            TaskChange::Dismiss(dismissed) => {
                let tasks = self.record.tasks.iter_mut();
                for (_, task) in tasks.filter(|(id, task)| *id == dismissed || task.parent == Some(*dismissed)) {
                    task.dismissed = task.failure().is_some();
                }
            }
        }
    }

    fn end_move_task(&mut self, changed: &Resource) {
        match changed {
            Resource::Profile(profile) if profile.binding.is_none() => {
                self.end_task_of(Some((ResourceKind::Profile, &profile.name)), TaskResult::Succeeded);
            }
            Resource::Failover(receipt) => {
                if let FailoverCause::ProfileMove { profile, record } = &receipt.cause
                    && let Some(result) = self.result_of_move(profile, record)
                {
                    self.end_task_of(Some((ResourceKind::Profile, profile)), result);
                }
            }
            _ => {}
        }
    }

    /// The record of a profile without an application is complete before its devices exist.
    fn result_of_move(&self, profile: &Name, record: &ProfileMove) -> Option<TaskResult> {
        let has_started = self.profiles().get(profile)?.value.has_application();
        record.problem.clone().map(TaskResult::Failed).or(has_started.then_some(TaskResult::Succeeded))
    }

    fn cancel_obsolete_task(&mut self, event: &Event) {
        let is_resumed = matches!(&event.resource, Some(Resource::Director(director)) if director.admin_state == AdminState::Enabled);
        if is_resumed || event.change == Change::Deleted {
            let subject = Some((event.key.kind, &event.key.name));
            self.end_task_of(subject, TaskResult::Cancelled);
            self.dismiss_tasks(|task| task.goal.subject() == subject);
        }
    }

    fn dismiss_tasks(&mut self, is_obsolete: impl Fn(&Task) -> bool) {
        for task in self.record.tasks.values_mut().filter(|task| is_obsolete(task)) {
            task.dismissed = task.failure().is_some();
        }
    }

    fn end_task_of(&mut self, subject: Option<(ResourceKind, &Name)>, result: TaskResult) {
        if let Some((id, _)) = self.unfinished_task_of(subject) {
            self.end_task(id, result);
        }
    }

    fn end_task(&mut self, id: Revision, result: TaskResult) {
        let Some(task) = self.record.tasks.get_mut(&id).filter(|task| task.end.is_none()) else { return };
        task.end = Some(TaskEnd { at: self.record.last_at, result });
        if let Some(parent) = task.parent.filter(|_| task.goal.profile().is_some()) {
            self.end_group(parent);
        }
    }

    /// An evacuation or a refill ends with its last move, and has the result of the worst one.
    fn end_group(&mut self, id: Revision) {
        let Some(results) = self.parts_of(id).map(Task::result).collect::<Option<Vec<_>>>() else { return };
        let result = match self.parts_of(id).find_map(Task::failure) {
            Some(cause) => TaskResult::Failed(cause.clone()),
            None if results.iter().all(|result| **result == TaskResult::Succeeded) => TaskResult::Succeeded,
            None => TaskResult::Cancelled,
        };
        self.end_task(id, result);
    }

    /// The parts of an unfinished task are kept, because they decide its result.
    fn drop_oldest_tasks(&mut self) {
        let tasks = &mut self.record.tasks;
        if tasks.len() <= MAX_FINISHED_TASKS {
            return;
        }
        let is_needed = |task: &Task| {
            let parent = task.parent.and_then(|id| tasks.get(&id));
            task.end.is_none() || parent.is_some_and(|parent| parent.end.is_none())
        };
        let finished = tasks.iter().filter(|(_, task)| !is_needed(task));
        let rank = |(&id, task): (&Revision, &Task)| (task.is_open(), task.end.as_ref().map(|end| end.at), id);
        let mut ranked: Vec<_> = finished.map(rank).collect();
        ranked.sort();
        for (_, _, id) in ranked.iter().rev().skip(MAX_FINISHED_TASKS) {
            tasks.remove(id);
        }
    }
}
