//! The leader's part of a rolling upgrade or reboot: it observes the cluster, lets [`step`] decide, and performs the action.
//!
//! The current step is replicated in the task. Its timer is not, so a new leader gives the step its full time again.

pub(super) mod observe;
mod step;
#[cfg(test)]
mod tests;

use std::time::Duration;

use futures::future::join_all;
use tokio::time::{Instant, sleep};
use twinrail_control::fleet;
use twinrail_proto::domain::{AdminState, MoveProblem, Moves, Revision, Roll, RollMachine, RollStep};
use twinrail_proto::grpc::internal::v1::RebootStep;
use twinrail_proto::grpc::v1;
use twinrail_raft_store::state::{Operation, TaskChange};

use crate::cluster::calls::cluster::Cluster;
use crate::cluster::core::SharedCore;
use crate::control::inspection::GuardError;
use crate::control::inspection::guard::call_checked;
use crate::control::inspection::inspect::reboot_step;
use crate::raft::calls::{CallError, Intent, LeaderRequest, new_request_id};
use step::{Action, Observation};

/// The interval at which an idle director looks for a roll.
const IDLE_POLL: Duration = Duration::from_secs(1);
/// The pause between observations, each of which visits all servers and adapters.
const POLL: Duration = Duration::from_millis(400);
const CALL_TIMEOUT: Duration = Duration::from_secs(5);

/// Never returns.
pub(crate) async fn follow_roll(core: SharedCore) {
    let cluster = Cluster::new(core);
    loop {
        match Driver::of_current_step(&cluster) {
            Some(driver) => Box::pin(driver.run()).await,
            None => sleep(IDLE_POLL).await,
        }
    }
}

/// Works on one step.
struct Driver<'a> {
    cluster: &'a Cluster,
    task: Revision,
    roll: Roll,
    began: Instant,
    last_error: Option<String>,
}

impl<'a> Driver<'a> {
    fn of_current_step(cluster: &'a Cluster) -> Option<Self> {
        if !cluster.core().consensus.leads() {
            return None;
        }
        let state = cluster.local_state();
        let (task, roll) = state.running_roll()?;
        Some(Self { cluster, task, roll: roll.clone(), began: Instant::now(), last_error: None })
    }

    /// The driver lasts while only the explanation of a wait changes.
    fn is_current(&mut self) -> bool {
        let state = self.cluster.local_state();
        let is_same = |(task, roll): &(Revision, &Roll)| {
            (*task, &roll.remaining, &roll.step) == (self.task, &self.roll.remaining, &self.roll.step)
        };
        let Some((_, roll)) = state.running_roll().filter(is_same) else { return false };
        self.roll.clone_from(roll);
        self.cluster.core().consensus.leads()
    }

    async fn run(mut self) {
        tracing::info!(task = self.task.0, "{}: {}", self.roll.noun(), self.roll.progress());
        while self.is_current() {
            if let Err(error) = self.act().await {
                self.last_error = Some(match error {
                    GuardError::Call(error) => error.to_string(),
                    GuardError::Blocked(blockers) => blockers.into_iter().next().unwrap_or_default().text,
                });
            }
            if self.is_current() {
                sleep(POLL).await;
            }
        }
    }

    async fn act(&mut self) -> Result<(), GuardError> {
        let Some(machine) = &self.roll.remaining.first().cloned() else { return self.finish(None).await };
        let process = observe::process(self.cluster, self.task, &self.roll, machine).await;
        // The read needs a quorum, and the etag rejects a drain that is delayed until after the next leader's resume.
        let deadline = Instant::now() + CALL_TIMEOUT;
        let director = {
            let state = self.cluster.read(false, deadline).await?;
            machine.director().map(|name| (name.clone(), state.directors().get(name).map(|found| found.modified)))
        };
        let seen = observe::observe(self.cluster, &self.roll, machine, process).await;
        let seen = Observation { elapsed: self.began.elapsed(), last_error: self.last_error.clone(), ..seen };
        if !self.is_current() {
            return Ok(());
        }
        let action = step::next(&self.roll, machine, &seen);
        // The record of a wait's cause does not replace that cause.
        if !matches!(action, Action::Advance(_)) {
            self.last_error = None;
        }
        match (&action, director) {
            (Action::Drain | Action::Resume, Some((director, if_match))) => {
                let admin_state = if action == Action::Drain { AdminState::Drained } else { AdminState::Enabled };
                self.apply(Operation::SetAdminState { director, admin_state, if_match }, self.roll.force).await
            }
            (Action::Wait | Action::Drain | Action::Resume, _) => Ok(()),
            (Action::SetEvacuated(evacuated), _) => {
                let server = machine.key().1.clone();
                self.apply(Operation::SetEvacuated { server, evacuated: *evacuated }, false).await
            }
            (Action::Move(moves), _) => self.begin_moves(moves).await,
            (Action::Restart { instance }, _) => self.restart(machine, instance.clone()).await,
            (Action::Advance(roll), _) => {
                self.record(TaskChange::AdvanceRoll { task: self.task, roll: roll.clone() }).await
            }
            (Action::Fail(reason, text), _) => {
                tracing::warn!(task = self.task.0, "{text}");
                self.finish(Some(MoveProblem { reason: reason.as_str_name().to_owned(), text: text.clone() })).await
            }
        }
    }

    /// A move is never forced, because that could lose data.
    async fn begin_moves(&self, moves: &Moves) -> Result<(), GuardError> {
        let plan = {
            let state = self.cluster.local_state();
            let agents = self.cluster.core().reports.running_agents(&state);
            let planned = moves.iter().filter_map(|(profile, to)| Some((&state.profiles().get(profile)?.value, to)));
            if matches!(self.roll.step, RollStep::Evacuate { .. })
                && let Some(misfit) = fleet(&state, &agents).recheck(planned)
            {
                return Err(CallError::InvalidTarget(misfit.text).into());
            }
            let release = |(profile, to)| Operation::ReleaseProfile { profile, to: Some(to), if_match: None };
            state.with_premises(moves.clone().into_iter().map(release).collect())
        };
        let deadline = Instant::now() + CALL_TIMEOUT;
        let begin = |(operation, premise)| {
            call_checked(self.cluster, LeaderRequest { premise, ..self.request(operation) }, false, deadline)
        };
        join_all(plan.into_iter().map(begin)).await.into_iter().try_for_each(|answer| answer.map(drop))
    }

    async fn restart(&self, machine: &RollMachine, instance: String) -> Result<(), GuardError> {
        if let (None, Some(director)) = (&self.roll.reboot, machine.director()) {
            self.cluster
                .restart_director(director, v1::RestartDirectorRequest { instance, ..Default::default() })
                .await?;
        } else {
            let step = RebootStep { end_boot: instance, ..RebootStep::default() };
            reboot_step(self.cluster, machine, step).await.map_err(CallError::InvalidTarget)?;
        }
        Ok(())
    }

    async fn finish(&self, failure: Option<MoveProblem>) -> Result<(), GuardError> {
        self.record(TaskChange::Finish(vec![(self.task, failure)])).await
    }

    /// Is not forwarded to the next leader, which may already be at a later step.
    async fn record(&self, change: TaskChange) -> Result<(), GuardError> {
        let request = self.request(Operation::ChangeTask(change));
        match tokio::time::timeout(CALL_TIMEOUT, self.cluster.core().lead(&request)).await {
            Ok(Ok(answer)) => answer.map(drop).map_err(GuardError::Call),
            Ok(Err(_)) | Err(_) => Err(CallError::Deposed.into()),
        }
    }

    async fn apply(&self, operation: Operation, force: bool) -> Result<(), GuardError> {
        let deadline = Instant::now() + CALL_TIMEOUT;
        call_checked(self.cluster, self.request(operation), force, deadline).await.map(drop)
    }

    fn request(&self, operation: Operation) -> LeaderRequest {
        LeaderRequest {
            intent: Intent::Apply(operation),
            request_id: new_request_id(),
            actor: format!("director {} ({} t-{})", self.cluster.own(), self.roll.noun(), self.task),
            validate_only: false,
            asked: None,
            permit: None,
            premise: None,
        }
    }
}
