//! The steps of an arrival or departure, with their states and durations.

use std::time::Duration;

use super::{Goal, Problem};
use crate::Moment;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StepName {
    Devices,
    Addresses,
    Mounts,
    Start,
    Stop,
    Unmount,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StepState {
    Waiting,
    InProgress { since: Moment },
    Done,
    Failed,
}

#[derive(Clone, Debug, PartialEq)]
pub struct Step {
    pub name: StepName,
    pub state: StepState,
    pub took: Duration,
    /// Why it has failed, or what it is waiting for.
    pub problem: Option<Problem>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum State {
    Starting,
    Running,
    Stopping,
    Stopped,
    Failed,
}

#[derive(Clone, Debug, Default, PartialEq)]
pub struct Progress {
    pub steps: Vec<Step>,
    ends_stopped: bool,
    /// How long the step in progress has worked, and not waited.
    worked: Duration,
}

impl StepName {
    /// The name in the API.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Devices => "devices",
            Self::Addresses => "addresses",
            Self::Mounts => "mounts",
            Self::Start => "start",
            Self::Stop => "stop",
            Self::Unmount => "unmount",
        }
    }
}

impl Step {
    fn since(&self) -> Option<Moment> {
        match self.state {
            StepState::InProgress { since } => Some(since),
            _ => None,
        }
    }
}

impl Progress {
    /// The steps that the goal needs, all waiting.
    pub fn new(goal: &Goal) -> Self {
        let needed = match goal.stopping_since {
            0 => vec![
                (StepName::Devices, true),
                (StepName::Addresses, goal.has_addresses),
                (StepName::Mounts, goal.has_mounts),
                (if goal.stopped { StepName::Stop } else { StepName::Start }, goal.has_service),
            ],
            _ => vec![(StepName::Stop, goal.has_service), (StepName::Unmount, goal.has_mounts)],
        };
        let waiting = |name| Step { name, state: StepState::Waiting, took: Duration::ZERO, problem: None };
        let steps = needed.into_iter().filter(|(_, is_needed)| *is_needed).map(|(name, _)| waiting(name)).collect();
        Self { steps, ends_stopped: goal.stopping_since != 0 || goal.stopped, worked: Duration::ZERO }
    }

    pub fn state(&self) -> State {
        let is_done = self.steps.iter().all(|step| step.state == StepState::Done);
        match (is_done, self.ends_stopped) {
            _ if self.steps.iter().any(|step| step.state == StepState::Failed) => State::Failed,
            (false, false) => State::Starting,
            (true, false) => State::Running,
            (false, true) => State::Stopping,
            (true, true) => State::Stopped,
        }
    }

    /// The problem of the first step that has failed.
    pub fn failure(&self) -> Option<&Problem> {
        self.steps.iter().find(|step| step.state == StepState::Failed)?.problem.as_ref()
    }

    /// Marks a step as not done, because what it set up is not observed just now.
    pub(super) fn reset(&mut self, name: StepName) {
        if let Some(step) = self.step(name) {
            step.state = StepState::Waiting;
            step.problem = None;
        }
    }

    /// A failed step stays failed while it is retried, so that the failure cannot be missed between two reports.
    pub(super) fn begin(&mut self, name: StepName, now: Moment) {
        if let Some(step) = self.step(name).filter(|step| matches!(step.state, StepState::Waiting | StepState::Done)) {
            step.state = StepState::InProgress { since: now };
            self.worked = Duration::ZERO;
        }
    }

    /// Formatting a large disk takes longer than any wait may.
    pub(super) fn note_work(&mut self, name: StepName, took: Duration) {
        if self.step(name).is_some_and(|step| step.since().is_some()) {
            self.worked += took;
        }
    }

    /// Notes what the step is waiting for. It fails when it has waited for `timeout`.
    pub(super) fn wait(&mut self, name: StepName, problem: Problem, timeout: Duration, now: Moment) {
        self.begin(name, now);
        let timeout = timeout + self.worked;
        match self.step(name) {
            Some(step) if step.since().is_some_and(|since| now.since(since) < timeout) => step.problem = Some(problem),
            _ => self.end(name, Err(problem), now),
        }
    }

    /// Ends the time of a step that is in progress, but does not run next.
    pub(super) fn postpone(&mut self, name: StepName) {
        if self.step(name).is_some_and(|step| step.since().is_some()) {
            self.reset(name);
        }
    }

    /// Ends the wait of a step for this reason. A step that has failed for it is also reset.
    pub(super) fn end_wait(&mut self, name: StepName, reason: &str) {
        if self.step(name).and_then(|step| step.problem.as_ref()).is_some_and(|problem| problem.reason == reason) {
            self.reset(name);
        }
    }

    /// A step that needed no work keeps its duration. A problem of a step that the goal lacks goes to the first one.
    pub(super) fn end(&mut self, name: StepName, result: Result<(), Problem>, now: Moment) {
        let found = self.steps.iter().position(|step| step.name == name).or(result.is_err().then_some(0));
        let Some(step) = found.and_then(|index| self.steps.get_mut(index)) else { return };
        if let Some(since) = step.since() {
            step.took = now.since(since);
        }
        step.state = if result.is_ok() { StepState::Done } else { StepState::Failed };
        step.problem = result.err();
    }

    fn step(&mut self, name: StepName) -> Option<&mut Step> {
        self.steps.iter_mut().find(|step| step.name == name)
    }
}

#[cfg(test)]
mod tests {
    use super::super::{problem, reason};
    use super::*;

    #[test]
    fn the_time_of_a_long_format_is_no_part_of_a_wait() {
        let mut progress = Progress::new(&Goal { has_mounts: true, ..Goal::default() });
        progress.begin(StepName::Mounts, Moment::from_millis(0));
        progress.note_work(StepName::Mounts, Duration::from_secs(100));
        for (seconds, expected) in [(101, State::Starting), (131, State::Failed)] {
            let now = Moment::from_millis(seconds * 1000);
            progress.wait(StepName::Mounts, problem(reason::CLAIM_PENDING, ""), Duration::from_secs(30), now);
            assert_eq!(progress.state(), expected, "after {seconds} s");
        }
    }
}
