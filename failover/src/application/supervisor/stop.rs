//! The stop of a service, and when it ends in a kill.
//!
//! | finding | the service is killed |
//! |---|---|
//! | it had failed, its file system is dead, or it may be restarted and fails its check | after `kill_after` |
//! | the stop has failed, and its file system is dead | at once |
//! | the stop has timed out while the disks answer, and the service may be restarted | at once |
//! | otherwise | never: the stop fails |
//!
//! A stop that times out also counts for a stop or removal that was requested meanwhile.

use std::time::Duration;

use super::{Flow, Halt, Round, Supervisor};
use crate::application::{Action, Goal, Host, Outcome, Problem, StepName, Timeouts};

#[derive(Debug)]
pub(super) struct Stopping {
    purpose: Purpose,
    /// The failure of the last attempt.
    failure: Option<Problem>,
    is_last_attempt: bool,
}

#[derive(Clone, Debug)]
pub(super) enum Purpose {
    Departure,
    /// The mounts that are outdated or have failed are dropped afterwards. The arrival sets everything up again.
    TakeDown,
    Restart,
    /// The service has exited at once, with this problem.
    FailedStart(Problem),
}

impl Supervisor {
    pub(super) fn begin_stop<T>(&mut self, purpose: Purpose) -> Flow<T> {
        self.stopping = Some(Stopping { purpose, failure: self.timed_out.clone(), is_last_attempt: false });
        self.is_monitored = false;
        self.failures.failed_start = None;
        Err(Halt::Repeat)
    }

    pub(super) fn take_down(&mut self, goal: &Goal) -> Flow {
        if self.round.is_taken_down {
            return Ok(());
        }
        self.progress.begin(service_step(goal), self.now);
        self.begin_stop(Purpose::TakeDown)
    }

    /// A stop can take minutes, so nothing that was found before it still counts.
    pub(super) fn note_stop(&mut self, outcome: Outcome, took: Duration, host: &Host) {
        self.round.outcomes.clear();
        self.is_killed = false;
        let Outcome::Failed(problem) = outcome else {
            self.record.history.kill_after = None;
            self.timed_out = None;
            return;
        };
        let has_timed_out = host.service.is_some_and(|timeouts| took >= timeouts.command);
        self.timed_out = has_timed_out.then(|| problem.clone());
        if let Some(stopping) = &mut self.stopping {
            stopping.failure = Some(problem);
        }
    }

    pub(super) fn continue_stop(&mut self, goal: &Goal, host: &Host) -> Flow {
        let Some(purpose) = self.stopping.as_ref().map(|stopping| stopping.purpose.clone()) else { return Ok(()) };
        let failure = match host.service {
            Some(timeouts) => Some(self.try_to_stop(goal, timeouts)?),
            None => None,
        };
        let flow = self.end_stop(goal, purpose, failure);
        if !matches!(flow, Err(Halt::Do(_))) {
            self.stopping = None;
        }
        flow
    }

    /// Returns only if the stop has failed for good.
    fn try_to_stop(&mut self, goal: &Goal, timeouts: Timeouts) -> Flow<Problem> {
        let Some(Stopping { failure: Some(problem), is_last_attempt, .. }) = &self.stopping else {
            if self.is_broken(goal)? {
                self.record.history.kill_after = Some(timeouts.kill_after);
            }
            return Err(Halt::Do(Action::Stop { kill_after: self.record.history.kill_after }));
        };
        let problem = problem.clone();
        let hangs = self.is_hung();
        if *is_last_attempt || !(self.problem_of(Action::CheckMounts)?.is_some() || hangs && self.disks_answer()?) {
            return Ok(problem);
        }
        self.stopping.iter_mut().for_each(|stopping| stopping.is_last_attempt = true);
        self.record.history.kill_after = Some(Duration::ZERO);
        Err(Halt::Do(Action::Stop { kill_after: Some(Duration::ZERO) }))
    }

    /// Whether a stop has just timed out, and the settings allow a kill for that reason.
    pub(super) fn is_hung(&self) -> bool {
        self.timed_out.is_some() && self.goal.is_some_and(|goal| goal.restart_limit.is_some() && !goal.is_suspended())
    }

    /// A service that hangs, or whose file system is dead, may never stop. The monitor may not have noticed that yet.
    fn is_broken(&self, goal: &Goal) -> Flow<bool> {
        let history = &self.record.history;
        let seems_to_work = self.record.started && !history.is_starting && history.kill_after.is_none();
        Ok(self.problem_of(Action::CheckMounts)?.is_some()
            || seems_to_work && goal.restart_limit.is_some() && self.problem_of(Action::CheckService)?.is_some())
    }

    fn end_stop(&mut self, goal: &Goal, purpose: Purpose, failure: Option<Problem>) -> Flow {
        match (purpose, failure) {
            (Purpose::Departure, failure) => {
                self.end(StepName::Stop, failure)?;
                self.progress.begin(StepName::Unmount, self.now);
                let failure = self.problem_of(Action::Unmount)?;
                self.end(StepName::Unmount, failure)
            }
            (Purpose::TakeDown, Some(problem)) => Err(self.fail(service_step(goal), problem)),
            (Purpose::TakeDown, None) => {
                self.perform(Action::DropMounts)?;
                self.round = Round { outcomes: Vec::new(), is_taken_down: true };
                self.progress.postpone(StepName::Start);
                Ok(())
            }
            (Purpose::Restart, failure) => {
                self.failures.failed_start.clone_from(&failure);
                failure.map_or(Ok(()), |problem| Err(self.fail(StepName::Start, problem)))
            }
            // The exit is the failure to report, whatever the script thinks of stopping a dead service.
            (Purpose::FailedStart(problem), _) => {
                self.failures.failed_start = Some(problem);
                Ok(())
            }
        }
    }
}

fn service_step(goal: &Goal) -> StepName {
    if goal.stopped { StepName::Stop } else { StepName::Start }
}
