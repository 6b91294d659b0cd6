//! What an operator should know of an application beyond its state. No decision depends on it.

use std::time::{Duration, SystemTime};

use tokio::time::Instant;
use twinrail_common::status::reason::problem;
use twinrail_failover::application::{self, Goal, State};
use twinrail_proto::grpc::convert::{duration, write_move_problem};
use twinrail_proto::grpc::v1::{ApplicationStatus, CheckState, Problem, Reason, ServiceCheck};

use super::file_systems::FileSystems;
use super::gateways::Gateways;

/// Longer than the supplied alert rules wait for a warning.
const WARN_OF_FAILURE_FOR: Duration = Duration::from_mins(10);

#[derive(Default)]
pub struct Diagnosis {
    pub file_systems: FileSystems,
    pub gateways: Gateways,
    last_pass: Option<SystemTime>,
    /// The application has run since its last failure or requested stop.
    has_run: bool,
    last_failure: Option<Failure>,
}

struct Failure {
    problem: Problem,
    time: SystemTime,
    warn_until: Instant,
    /// A later start by an operator ends the warning.
    started_at: u64,
}

/// The results of a monitor's check.
#[derive(Clone, Copy, Default)]
pub struct CheckResults {
    pub has_latest_passed: Option<bool>,
    pub last_pass: Option<SystemTime>,
    /// The number of runs, and their total duration.
    pub runs: u64,
    pub duration: Duration,
}

impl CheckResults {
    pub fn note_run(&mut self, has_passed: bool, took: Duration) {
        self.has_latest_passed = Some(has_passed);
        self.last_pass = has_passed.then(SystemTime::now).or(self.last_pass);
        self.runs += 1;
        self.duration += took;
    }
}

impl Diagnosis {
    pub fn note_state(&mut self, goal: &Goal, state: State, failure: Option<&application::Problem>) {
        use Reason::{CheckFailed, FileSystemFailed, FileSystemFull, MountFailed, ServiceFailed};
        let should_run = !goal.is_suspended() && !goal.stopped && goal.stopping_since == 0;
        self.has_run = should_run && (self.has_run || state == State::Running);
        // The directors list the outages of adapters themselves.
        if let Some(problem) = failure.map(write_move_problem)
            && matches!(problem.reason(), ServiceFailed | CheckFailed | FileSystemFailed | FileSystemFull | MountFailed)
            && std::mem::take(&mut self.has_run)
        {
            let warn_until = Instant::now() + WARN_OF_FAILURE_FOR;
            self.last_failure =
                Some(Failure { problem, time: SystemTime::now(), warn_until, started_at: goal.started_at });
        }
    }

    /// A passing check has no time, because each run would otherwise cost a report to every director.
    pub fn check(&mut self, interval_s: Option<u64>, results: CheckResults) -> ServiceCheck {
        self.last_pass = results.last_pass.or(self.last_pass);
        let state = match (interval_s, results.has_latest_passed) {
            (None, _) => CheckState::None,
            (_, None) => CheckState::NotRunning,
            (_, Some(true)) => CheckState::Passing,
            (_, Some(false)) => CheckState::Failing,
        };
        ServiceCheck {
            state: state.into(),
            interval: interval_s.map(Duration::from_secs).map(duration),
            last_pass_time: self.last_pass.filter(|_| state != CheckState::Passing).map(Into::into),
        }
    }

    /// The warnings and the last failure.
    pub fn status(&self, goal: &Goal) -> ApplicationStatus {
        let last = self.last_failure.as_ref();
        let is_news = |failure: &&Failure| {
            self.has_run && Instant::now() < failure.warn_until && failure.started_at == goal.started_at
        };
        let recovered = last.filter(is_news).map(|failure| {
            let time = humantime::format_rfc3339_seconds(failure.time);
            problem(
                Reason::ApplicationRecovered,
                format!("it has recovered from a failure at {time}: {}", failure.problem.text),
            )
        });
        ApplicationStatus {
            warnings: self.file_systems.problems().chain(self.gateways.problem()).chain(recovered).collect(),
            last_failure: last.map(|failure| failure.problem.clone()),
            last_failure_time: last.map(|failure| failure.time.into()),
            ..ApplicationStatus::default()
        }
    }
}

#[cfg(test)]
mod tests {
    use State::{Failed, Running, Starting};

    use super::super::report::read_problem;
    use super::*;

    fn after(goal: &Goal, states: &[State]) -> Diagnosis {
        let crash = read_problem(problem(Reason::ServiceFailed, "it has exited"));
        let mut diagnosis = Diagnosis::default();
        for &state in states {
            diagnosis.note_state(goal, state, (state == Failed).then_some(&crash));
        }
        diagnosis
    }

    #[tokio::test(start_paused = true)]
    async fn a_repaired_crash_is_a_warning_for_a_time_and_then_only_a_record() {
        let goal = Goal::default();
        let diagnosis = after(&goal, &[Running, Starting, Failed, Running]);
        assert_eq!(diagnosis.status(&goal).warnings[0].reason(), Reason::ApplicationRecovered);
        assert_eq!(diagnosis.status(&Goal { started_at: 7, ..goal }).warnings, []);
        tokio::time::sleep(WARN_OF_FAILURE_FOR).await;
        let status = diagnosis.status(&goal);
        assert!(status.warnings.is_empty() && status.last_failure.is_some());
    }

    #[test]
    fn a_failed_first_start_and_a_stop_in_maintenance_are_no_crashes() {
        assert!(after(&Goal::default(), &[Starting, Failed, Running]).last_failure.is_none());
        assert!(after(&Goal { maintenance: true, ..Goal::default() }, &[Running, Failed]).last_failure.is_none());
    }
}
