//! What a profile's task reports to the directors, and writes to the log.

use std::collections::BTreeSet;
use std::net::IpAddr;

use twinrail_failover::application::{self, Action, Progress, Report, State, Step};
use twinrail_proto::domain::{AdapterId, Name, Volume};
use twinrail_proto::grpc::convert::{write_address_claims, write_disk_claims, write_move_problem, write_volumes};
use twinrail_proto::grpc::internal::v1::ApplicationReport;
use twinrail_proto::grpc::v1::{ApplicationState, ApplicationStatus, ApplicationStep, Problem, StepState};

use super::plan::Plan;

#[derive(Clone, Debug, PartialEq)]
pub struct Reported {
    pub plan: Plan,
    pub report: Report,
    pub findings: Findings,
    /// The fields of the status that [`super::diagnosis`] supplies.
    pub diagnosis: ApplicationStatus,
}

/// What the actions have found for one plan.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Findings {
    /// The claims that the plan needs, once they are known.
    pub disks: Option<BTreeSet<String>>,
    pub addresses: Option<BTreeSet<(AdapterId, IpAddr)>>,
    /// The user of the working service.
    pub uid: Option<u32>,
    /// The volumes that the cluster has not recorded yet.
    pub new_volumes: Vec<Volume>,
}

impl Reported {
    /// Nothing has been done for the plan.
    pub fn new(plan: Plan) -> Self {
        let report = Report { progress: Progress::new(&plan.goal(0)), ..Report::default() };
        Self { plan, report, findings: Findings::default(), diagnosis: ApplicationStatus::default() }
    }

    pub fn state(&self) -> State {
        self.report.progress.state()
    }

    pub fn write(&self, profile: &Name, revision: u64, mount_directory: String) -> ApplicationReport {
        let Report { progress, condition, restarts, gave_up, warning: _ } = &self.report;
        let Findings { disks, addresses, uid, new_volumes } = &self.findings;
        let state = match progress.state() {
            State::Starting => ApplicationState::Starting,
            State::Running => ApplicationState::Running,
            State::Stopping => ApplicationState::Stopping,
            State::Stopped => ApplicationState::Stopped,
            State::Failed => ApplicationState::Failed,
        };
        ApplicationReport {
            uid: uid.filter(|_| !self.plan.mounts.is_empty()),
            is_stable: condition.is_stable,
            never_started: condition.never_started,
            is_exhausted: condition.is_exhausted,
            profile: profile.to_string(),
            revision,
            disks: disks.as_ref().map(write_disk_claims),
            addresses: addresses.as_ref().map(write_address_claims),
            new_volumes: Some(write_volumes(new_volumes)),
            status: Some(ApplicationStatus {
                state: state.into(),
                steps: progress.steps.iter().map(write_step).collect(),
                mount_directory,
                restarts: *restarts,
                recovery_problem: gave_up.as_ref().map(write_move_problem),
                warnings: self.warnings().collect(),
                ..self.diagnosis.clone()
            }),
        }
    }

    fn warnings(&self) -> impl Iterator<Item = Problem> {
        self.report.warning.iter().map(write_move_problem).chain(self.diagnosis.warnings.iter().cloned())
    }

    /// What is so now, as lines for the profile's log. The caller logs those that the previous report lacked.
    pub fn lines(&self) -> Vec<String> {
        let of_step = |Step { name, state, took: _, problem }: &Step| {
            let name = name.as_str();
            match (state, problem) {
                (application::StepState::Done, _) => Some(format!("step `{name}` is done")),
                (application::StepState::Failed, Some(problem)) => {
                    Some(format!("step `{name}` has failed: {}", problem.text))
                }
                (_, problem) => Some(format!("step `{name}` is waiting: {}", problem.as_ref()?.text)),
            }
        };
        let steps = self.report.progress.steps.iter().filter_map(of_step);
        let warnings = self.warnings().map(|warning| format!("warning: {}", warning.text));
        steps.chain(warnings).chain(self.report.gave_up.iter().map(|problem| problem.text.clone())).collect()
    }

    /// Logs what has changed since the previous report, and the repair that begins with `action`.
    pub fn log(&self, profile: &Name, before: Option<&Self>, action: Action) {
        let report = &self.report;
        let before = before.map(|before| &before.report);
        if before.is_none_or(|before| before.progress != report.progress) {
            match (self.state(), report.progress.failure()) {
                (State::Running, _) => tracing::info!(%profile, "application running"),
                (State::Stopped, _) => tracing::info!(%profile, "application stopped"),
                (_, Some(problem)) => tracing::warn!(%profile, "application failed: {}", problem.text),
                _ => {}
            }
        }
        if let Some(problem) = report.gave_up.as_ref().filter(|_| before.is_none_or(|before| before.gave_up.is_none()))
        {
            tracing::error!(%profile, "{}", problem.text);
        }
        match action {
            _ if self.state() != State::Failed => {}
            Action::Start => tracing::warn!(%profile, restarts = report.restarts, "restarting the service"),
            Action::DropMounts => tracing::warn!(%profile, "stopped the application to set it up again"),
            _ => {}
        }
    }
}

fn write_step(Step { name, state, took, problem }: &Step) -> ApplicationStep {
    let state = match state {
        application::StepState::Waiting => StepState::Waiting,
        application::StepState::InProgress { since: _ } => StepState::InProgress,
        application::StepState::Done => StepState::Done,
        application::StepState::Failed => StepState::Failed,
    };
    ApplicationStep {
        name: name.as_str().to_owned(),
        state: state.into(),
        ms: took.as_millis() as u64,
        problem: problem.as_ref().map(write_move_problem),
    }
}

pub fn read_problem(problem: Problem) -> application::Problem {
    application::Problem { reason: problem.reason().as_str_name().to_owned(), text: problem.text }
}

#[cfg(test)]
mod tests {
    use twinrail_failover::application::reason::*;
    use twinrail_proto::grpc::v1::Reason;

    #[test]
    fn the_supervisors_reasons_are_those_of_the_api() {
        let others = [CHECK_FAILED, CLAIM_PENDING, LIVE_MOVE_PREPARED, NO_PERMIT, RECOVERY_EXHAUSTED, SERVICE_FAILED];
        for name in LOCAL_OBSTACLES.into_iter().chain(others).chain([WAITING_FOR_PROFILE]) {
            assert!(Reason::from_str_name(name).is_some(), "{name}");
        }
    }
}
