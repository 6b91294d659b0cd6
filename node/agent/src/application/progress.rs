//! The steps of an arrival or departure, with their states and durations.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::time::Duration;

use tokio::time::Instant;
use twinrail_failover::recovery::Condition;
use twinrail_proto::domain::{AdapterId, Volume};
use twinrail_proto::grpc::v1::{ApplicationState, ApplicationStep, Problem, StepState};

use super::plan::Plan;

pub const DEVICES: &str = "devices";
pub const ADDRESSES: &str = "addresses";
pub const MOUNTS: &str = "mounts";
pub const START: &str = "start";
pub const STOP: &str = "stop";
pub const UNMOUNT: &str = "unmount";

#[derive(Clone, Debug)]
pub struct Progress {
    pub plan: Plan,
    pub steps: Vec<ApplicationStep>,
    /// The claims that this plan needs, once they are known.
    pub disks: Option<BTreeSet<String>>,
    pub addresses: Option<BTreeSet<(AdapterId, IpAddr)>>,
    /// When the current step began.
    began: Instant,
    pub findings: Findings,
}

/// What the supervisor has observed and tried, beside the steps.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Findings {
    pub condition: Condition,
    pub restarts: u32,
    /// Why no further repair is tried.
    pub gave_up: Option<Problem>,
    pub warning: Option<Problem>,
    /// The user of the working service.
    pub uid: Option<u32>,
    /// The volumes that the cluster has not recorded yet.
    pub new_volumes: Vec<Volume>,
}

impl Progress {
    /// The steps that the plan needs, all waiting.
    pub fn new(plan: Plan) -> Self {
        let (nics, mounts, service) = (!plan.nics.is_empty(), !plan.mounts.is_empty(), plan.service.is_some());
        let needed = match plan.stopping_since {
            0 => vec![
                (DEVICES, true),
                (ADDRESSES, nics),
                (MOUNTS, mounts),
                (if plan.stopped { STOP } else { START }, service),
            ],
            _ => vec![(STOP, service), (UNMOUNT, mounts)],
        };
        let waiting = |name: &str| ApplicationStep {
            name: name.to_owned(),
            state: StepState::Waiting.into(),
            ..Default::default()
        };
        let steps = needed.into_iter().filter(|it| it.1).map(|it| waiting(it.0)).collect();
        Self { plan, steps, disks: None, addresses: None, began: Instant::now(), findings: Findings::default() }
    }

    pub fn state(&self) -> ApplicationState {
        let is_done = self.steps.iter().all(|it| it.state() == StepState::Done);
        match (is_done, self.plan.stopping_since != 0 || self.plan.stopped) {
            _ if self.steps.iter().any(|it| it.state() == StepState::Failed) => ApplicationState::Failed,
            (false, false) => ApplicationState::Starting,
            (true, false) => ApplicationState::Running,
            (false, true) => ApplicationState::Stopping,
            (true, true) => ApplicationState::Stopped,
        }
    }

    /// The problem of the first step that has failed.
    pub fn failure(&self) -> Option<&Problem> {
        self.steps.iter().find(|step| step.state() == StepState::Failed)?.problem.as_ref()
    }

    /// Marks a step as not done, because what it set up is not observed just now.
    pub fn reset(&mut self, name: &str) {
        if let Some(step) = self.steps.iter_mut().find(|step| step.name == name) {
            step.set_state(StepState::Waiting);
            step.problem = None;
        }
    }

    /// A failed step stays failed while it is retried, so that the failure cannot be missed between two looks.
    pub fn begin(&mut self, name: &str) {
        let Some(step) = self.steps.iter_mut().find(|it| it.name == name) else { return };
        if step.state() != StepState::InProgress {
            self.began = Instant::now();
        }
        if step.state() != StepState::Failed {
            step.set_state(StepState::InProgress);
        }
    }

    /// Notes what the step is waiting for. It fails when it has waited for longer than `timeout`.
    pub fn wait(&mut self, name: &str, problem: Problem, timeout: Duration) {
        self.begin(name);
        match self.steps.iter_mut().find(|it| it.name == name) {
            Some(step) if self.began.elapsed() < timeout => step.problem = Some(problem),
            _ => self.end(name, Err(problem)),
        }
    }

    /// Ends the wait of a step that does not run next.
    pub fn postpone(&mut self, name: &str) {
        if self.steps.iter().any(|step| step.name == name && step.state() == StepState::InProgress) {
            self.reset(name);
        }
    }

    /// A step that needed no work keeps its duration. A problem of a step that the plan lacks goes to the first one.
    pub fn end(&mut self, name: &str, result: Result<(), Problem>) {
        let found = self.steps.iter().position(|it| it.name == name).or(result.is_err().then_some(0));
        let Some(step) = found.and_then(|it| self.steps.get_mut(it)) else { return };
        if step.state() == StepState::InProgress {
            step.ms = self.began.elapsed().as_millis() as u64;
        }
        step.set_state(if result.is_ok() { StepState::Done } else { StepState::Failed });
        step.problem = result.err();
    }
}
