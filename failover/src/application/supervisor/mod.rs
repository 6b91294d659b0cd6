//! The supervisor's rounds, and the rows of the table that keep a service from running twice.

mod arrival;
mod failures;
mod stop;

use std::collections::VecDeque;
use std::time::Duration;

use super::{Action, CHECK_EVERY, Goal, Health, Host, Outcome, Problem, Progress, Record, Report, StepName, Wanted};
use crate::Moment;
use failures::Failures;
use stop::{Purpose, Stopping};

#[derive(Debug, Default)]
pub struct Supervisor {
    record: Record,
    progress: Progress,
    failures: Failures,
    round: Round,
    stopping: Option<Stopping>,
    /// The failure of a stop that has just timed out. It outlasts a change of the goal, so that a request which arrived
    /// during the stop does not wait for a second timeout.
    timed_out: Option<Problem>,
    /// The time of the current call.
    now: Moment,
    /// The service was stopped because its permit ended, and no new permit has come.
    is_fenced: bool,
    /// A fence has killed the service, so its script may not have cleaned up.
    is_killed: bool,
    /// The host's verdict is about the present run of the service.
    is_monitored: bool,
    goal: Option<Goal>,
    /// The action in progress, and when it began.
    action: Option<(Action, Moment)>,
    /// The remaining actions of a fence.
    fence: VecDeque<Action>,
    /// A failed arrival is not retried before this time, unless the goal or the verdict changes.
    retry_at: Moment,
    last_health: Option<Health>,
    has_departed: bool,
    /// Nothing was set up since the last [`Action::Remove`].
    is_removed: bool,
}

/// What has been done and found since the last rest.
#[derive(Debug, Default)]
struct Round {
    outcomes: Vec<(Action, Outcome)>,
    /// The service was stopped, and its outdated mounts were dropped.
    is_taken_down: bool,
}

/// Why the rest of the table does not apply.
enum Halt {
    Do(Action),
    /// Go through the table again from the top.
    Repeat,
    /// A step waits for an event, which ends the rest.
    Waiting,
    /// A step has failed, and is retried after a pause.
    Failed,
}

type Flow<T = ()> = Result<T, Halt>;

impl Supervisor {
    /// Continues from the record of the previous agent, or from an empty one.
    pub fn new(record: Record) -> Self {
        Self { record, failures: Failures::after(record.history.restarts), ..Self::default() }
    }

    /// The next action. `outcome` is that of the previous one, and is ignored in the first call.
    pub fn next(&mut self, outcome: Outcome, wanted: Wanted, host: &Host, now: Moment) -> Action {
        self.now = now;
        if let Some((action, began)) = self.action.take() {
            self.note(action, began, outcome, host);
        }
        self.record.started &= host.service.is_some();
        let action = loop {
            match self.decide(wanted, host) {
                Err(Halt::Repeat) => {}
                Err(Halt::Do(action)) => break action,
                Ok(()) | Err(Halt::Waiting) if now < self.retry_at => break Action::Rest(self.retry_at),
                Ok(()) | Err(Halt::Waiting) => break Action::Rest(now + CHECK_EVERY),
                Err(Halt::Failed) => {
                    self.retry_at = now + CHECK_EVERY;
                    break Action::Rest(self.retry_at);
                }
            }
        };
        if matches!(action, Action::Fence | Action::Stop { .. } | Action::Remove { .. }) {
            self.record.started = false;
            self.is_monitored = false;
        }
        self.failures.note_progress(&self.progress, host, now);
        self.record.history.restarts = self.failures.restarts_used();
        self.action = Some((action, now));
        action
    }

    pub fn record(&self) -> Record {
        self.record
    }

    /// If not, the host should end its monitor.
    pub fn is_monitoring(&self) -> bool {
        self.is_monitored
    }

    /// The report on the goal of the last call.
    pub fn report(&self) -> Option<Report> {
        Some(self.failures.report(self.goal.as_ref()?, &self.record, &self.progress, self.now))
    }

    fn note(&mut self, action: Action, began: Moment, outcome: Outcome, host: &Host) {
        if matches!(action, Action::Rest(_) | Action::Start) {
            self.timed_out = None;
        }
        if action == Action::Mount {
            self.progress.note_work(StepName::Mounts, self.now.since(began));
        }
        match (action, &outcome) {
            (_, Outcome::Interrupted) => self.begin_fence(),
            (Action::Rest(_), _) => self.round = Round::default(),
            (Action::Fence, Outcome::Done) => {
                self.is_killed = host.service.is_some();
                self.fence.push_front(Action::ReleasePermit);
            }
            // The permit stays held: the fence is repeated, and the watchdog stays armed.
            (Action::Fence, _) => self.fence.push_back(Action::Pause),
            (Action::Remove { .. }, _) => *self = Self { is_removed: true, now: self.now, ..Self::default() },
            (Action::Monitor, _) => self.is_monitored = true,
            (Action::Stop { .. }, _) => self.note_stop(outcome, self.now.since(began), host),
            _ => {
                if action == Action::Start {
                    self.note_start(&outcome, host);
                }
                self.round.outcomes.push((action, outcome));
            }
        }
    }

    /// The addresses are removed too, because a spare may soon have them. The mounts stay: the directors fence the
    /// disks, and the profile may still be this server's when contact returns.
    fn begin_fence(&mut self) {
        self.is_fenced = true;
        self.fence = [Action::Fence, Action::RemoveAddresses].into();
        self.begin_again();
        self.failures.excuse();
    }

    /// Ends the round, and whatever was observed before. The counts stay.
    fn begin_again(&mut self) {
        self.round = Round::default();
        self.stopping = None;
        self.retry_at = self.now;
        self.has_departed = false;
        self.is_monitored = false;
        self.progress = self.goal.as_ref().map(Progress::new).unwrap_or_default();
        self.failures.forget_observations();
    }

    fn decide(&mut self, wanted: Wanted, host: &Host) -> Flow {
        if let Some(action) = self.fence.pop_front() {
            return Err(Halt::Do(action));
        }
        let goal = match wanted {
            Wanted::Here(goal) => goal,
            Wanted::Unknown if host.permit_is_held && host.service.is_none() => {
                return Err(Halt::Do(Action::ReleasePermit));
            }
            Wanted::Unknown => return Err(Halt::Waiting),
            Wanted::Gone => return self.remove(host).and(Err(Halt::Do(Action::Leave))),
        };
        self.follow_goal(&goal, host)?;
        self.follow_permit(&goal, host)?;
        if self.note_surroundings(host) || std::mem::replace(&mut self.last_health, host.health.clone()) != host.health
        {
            self.retry_at = self.now;
        }
        self.continue_stop(&goal, host)?;
        match goal.stopping_since {
            0 if self.now >= self.retry_at => self.arrive(&goal, host),
            1.. if !self.has_departed => {
                self.has_departed = true;
                self.is_fenced = false;
                self.progress.begin(StepName::Stop, self.now);
                self.begin_stop(Purpose::Departure)
            }
            _ => Err(Halt::Waiting),
        }
    }

    fn remove(&mut self, host: &Host) -> Flow {
        match self.is_removed {
            true => Ok(()),
            false if host.permit_is_held => Err(Halt::Do(Action::Fence)),
            false if self.is_hung() => Err(Halt::Do(Action::Remove { kill_after: Some(Duration::ZERO) })),
            false => Err(Halt::Do(Action::Remove { kill_after: self.record.history.kill_after })),
        }
    }

    fn follow_goal(&mut self, goal: &Goal, host: &Host) -> Flow {
        let before = self.goal.replace(*goal);
        if before != Some(*goal) {
            self.begin_again();
        }
        // The profile has been on another server meanwhile, so these mounts and caches are stale.
        if self.record.bound_since != goal.bound_since {
            self.remove(host)?;
            self.record.bound_since = goal.bound_since;
        }
        self.is_removed = false;
        // The start of the cluster, and the end of a move that did not happen, undo a stop that was asked for.
        let is_wanted = |goal: &Goal| !goal.stopped && goal.stopping_since == 0;
        self.record.history.is_start_requested |= before.is_some_and(|before| !is_wanted(&before)) && is_wanted(goal);
        // A request from before this agent, or from another server, is no reason to skip the wait.
        if before.is_some_and(|before| before.started_at < goal.started_at) {
            self.failures.skip_wait_for_dependencies();
        }
        Ok(())
    }

    fn follow_permit(&self, goal: &Goal, host: &Host) -> Flow {
        let may_run = host.service.is_some() && !self.is_killed;
        let is_about_to_start = matches!(self.round.outcomes.last(), Some((Action::HoldPermit, _)));
        match (host.permit_is_held, goal.needs_permit) {
            (false, true) if may_run => Err(Halt::Do(Action::HoldPermit)),
            (true, true) if may_run || is_about_to_start => Ok(()),
            (true, _) => Err(Halt::Do(Action::ReleasePermit)),
            (false, _) => Ok(()),
        }
    }

    /// The outcome of an action that is performed once in a round.
    fn perform(&self, action: Action) -> Flow<Outcome> {
        let found = self.round.outcomes.iter().find(|(done, _)| *done == action);
        found.map(|(_, outcome)| outcome.clone()).ok_or(Halt::Do(action))
    }

    /// The same, for an action that either succeeds or fails.
    fn problem_of(&self, action: Action) -> Flow<Option<Problem>> {
        Ok(match self.perform(action)? {
            Outcome::Failed(problem) => Some(problem),
            _ => None,
        })
    }

    /// If they do not, that is an outage.
    fn disks_answer(&mut self) -> Flow<bool> {
        let answer = self.problem_of(Action::CheckDisks)?.is_none();
        if !answer {
            self.failures.excuse();
        }
        Ok(answer)
    }

    fn end(&mut self, step: StepName, failure: Option<Problem>) -> Flow {
        if let Some(problem) = failure {
            return Err(self.fail(step, problem));
        }
        self.progress.end(step, Ok(()), self.now);
        Ok(())
    }

    fn fail(&mut self, step: StepName, problem: Problem) -> Halt {
        self.progress.end(step, Err(problem), self.now);
        Halt::Failed
    }
}
