//! The leader's part of a rolling upgrade: it observes the cluster, lets [`step`] decide, and performs the action.
//!
//! The current step is replicated in the task. Its timer is not, so a new leader gives the step its full time again.

mod step;

use std::time::Duration;

use tokio::time::{Instant, sleep};
use twinrail_common::upgrade::fault_digest;
use twinrail_proto::domain::{AdminState, MoveProblem, Name, ResourceKind, Revision, Upgrade};
use twinrail_proto::grpc::convert::resource_name;
use twinrail_proto::grpc::v1;
use twinrail_raft_store::state::{Operation, TaskChange};

use super::service::cluster::upgrade::survey_cluster;
use crate::cluster::calls::cluster::Cluster;
use crate::cluster::core::SharedCore;
use crate::control::inspection::GuardError;
use crate::control::inspection::guard::call_checked;
use crate::raft::calls::{CallError, Intent, LeaderRequest, new_request_id};
use step::{Action, Observation};

/// The interval at which an idle director looks for an upgrade.
const IDLE_POLL: Duration = Duration::from_secs(1);
/// The pause between observations, each of which visits all servers and adapters.
const POLL: Duration = Duration::from_millis(400);
const CALL_TIMEOUT: Duration = Duration::from_secs(5);

/// Never returns.
pub(crate) async fn follow_upgrade(core: SharedCore) {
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
    upgrade: Upgrade,
    began: Instant,
    last_error: Option<String>,
}

impl<'a> Driver<'a> {
    fn of_current_step(cluster: &'a Cluster) -> Option<Self> {
        if !cluster.core().consensus.leads() {
            return None;
        }
        let state = cluster.local_state();
        let (task, upgrade) = state.running_upgrade()?;
        Some(Self { cluster, task, upgrade: upgrade.clone(), began: Instant::now(), last_error: None })
    }

    fn is_current(&self) -> bool {
        self.cluster.core().consensus.leads()
            && self.cluster.local_state().running_upgrade() == Some((self.task, &self.upgrade))
    }

    async fn run(mut self) {
        tracing::info!(task = self.task.0, "upgrade: {}", self.upgrade.progress());
        while self.is_current() {
            self.last_error = self.act().await.err().map(|error| match error {
                GuardError::Call(error) => error.to_string(),
                GuardError::Blocked(blockers) => blockers.into_iter().next().unwrap_or_default().text,
            });
            if self.is_current() {
                sleep(POLL).await;
            }
        }
    }

    async fn act(&self) -> Result<(), GuardError> {
        let Some(director) = self.upgrade.remaining.first() else { return self.finish(None).await };
        let process = self.cluster.inspect_director(director).await.map_err(|error| error.to_string());
        // The read needs a quorum, and the etag rejects a drain that is delayed until after the next leader's resume.
        let deadline = Instant::now() + CALL_TIMEOUT;
        let if_match = self.cluster.read(false, deadline).await?.directors().get(director).map(|found| found.modified);
        let seen = self.observe(director, process);
        if !self.is_current() {
            return Ok(());
        }
        let set = |admin_state| Operation::SetAdminState { director: director.clone(), admin_state, if_match };
        match step::next(&self.upgrade, director, &seen) {
            Action::Wait => Ok(()),
            Action::Drain => self.apply(set(AdminState::Drained)).await,
            Action::Restart { instance } => {
                let request = v1::RestartDirectorRequest { instance, ..Default::default() };
                self.cluster.restart_director(director, request).await?;
                Ok(())
            }
            Action::Resume => self.apply(set(AdminState::Enabled)).await,
            Action::Advance(upgrade) => self.record(TaskChange::AdvanceUpgrade { task: self.task, upgrade }).await,
            Action::Fail(text) => {
                tracing::warn!(task = self.task.0, "{text}");
                self.finish(Some(MoveProblem { reason: v1::Reason::TaskTimedOut.as_str_name().to_owned(), text })).await
            }
        }
    }

    fn observe(&self, director: &Name, process: Result<v1::RestartDirectorResponse, String>) -> Observation {
        let survey = survey_cluster(self.cluster);
        let resource = resource_name(ResourceKind::Director, director);
        let is_drained = |status: &v1::DirectorStatus| status.admin_state() == v1::AdminState::Drained;
        let directors = &survey.cluster.directors;
        let current = directors.iter().find(|status| status.director == resource);
        let is_other_drained = directors.iter().any(|status| status.director != resource && is_drained(status));
        let fault = survey.check_working(|fault| self.upgrade.known_faults.contains(&fault_digest(fault))).err();
        Observation {
            leader: self.cluster.own().clone(),
            is_drained: current.is_some_and(is_drained),
            adapters: current.map_or(0, |status| status.adapters),
            obstacle: fault.or(is_other_drained.then(|| "another director is drained".to_owned())),
            process,
            elapsed: self.began.elapsed(),
            last_error: self.last_error.clone(),
        }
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

    async fn apply(&self, operation: Operation) -> Result<(), GuardError> {
        let deadline = Instant::now() + CALL_TIMEOUT;
        call_checked(self.cluster, self.request(operation), self.upgrade.force, deadline).await.map(drop)
    }

    fn request(&self, operation: Operation) -> LeaderRequest {
        LeaderRequest {
            intent: Intent::Apply(operation),
            request_id: new_request_id(),
            actor: format!("director {} (upgrade t-{})", self.cluster.own(), self.task),
            validate_only: false,
            asked: None,
            permit: None,
        }
    }
}
