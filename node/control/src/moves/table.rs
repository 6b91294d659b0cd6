//! The decisions about a profile's move, as pure functions of the profile and of what its servers have answered.
//!
//! | stage | finding | next |
//! |---|---|---|
//! | requested | the API's check blocks it | `DeferRelease` |
//! | | nothing blocks it | `Stop` if there is a service or a mount, otherwise `ReleaseProfile` |
//! | pending | nothing blocks it | as above |
//! | stopping | the stop failed, and the move is not forced | `Finish`: the server starts the application again |
//! | | the stop has ended, or the server is off | check and flush the disks |
//! | | the agent does not answer, and the move is forced | the same |
//! | | that check passes, and a server that was off still is | `Release` |
//! | | that check finds a disk in use or an unfit target | `Finish`, with that problem |
//! | starting | the application runs, or an operator has stopped it and it has its mounts | `Finish` |
//! | | it failed, the move was planned, and the old server can take it | `Return` |
//! | | it failed otherwise, or the server is off | `Finish`, with that problem |
//! | prepared | the guest has resumed on the target | `Switch` |
//!
//! In all other cases the move waits. The end of a release is decided in `releases`, and the beginning of a move to a
//! spare in `spares` and `repair`.

use twinrail_proto::domain::{
    BindingPhase, MoveProblem, MoveState, Name, PendingRelease, PhaseTime, Prepared, Profile, ProfileMove, Revision,
};
use twinrail_raft_store::state::{MoveStep, Operation, Versioned};

/// What a move is waiting for.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Stage<'a> {
    /// The end of whatever blocked the request.
    Pending(&'a PendingRelease),
    /// The stop of the application on the old server.
    Stopping(&'a PendingRelease),
    /// The start of the application on the new server.
    Starting(&'a ProfileMove),
    /// The guest's migration to the target of a live move.
    Prepared(&'a Prepared),
}

/// A question for the servers, or a change of the state.
#[derive(Clone, Debug, PartialEq)]
pub enum Action {
    /// Ask the profile's server about the application. Only a report on this revision of the profile counts.
    AskApplication,
    /// Check that the target can take the profile and that no disk is in use, and flush the disks. Unless the
    /// application has `stopped`, its own use of the disks does not count.
    CheckRelease { stopped: bool },
    /// Check that this server, which the profile has left, can take it back.
    CheckReturn(Name),
    /// Commit this as the leader.
    Commit(Box<Operation>),
    /// Ask the leader to commit this, on behalf of the server that is the target of a live move.
    Request(Box<Operation>, Name),
}

/// The state of a profile's application on its server. Each list has the durations of the agent's completed steps.
#[derive(Clone, Debug, PartialEq)]
pub enum Application {
    /// The agent is starting or stopping it, or has not received this revision of the profile.
    Busy,
    Running(Vec<PhaseTime>),
    Stopped(Vec<PhaseTime>),
    Failed(Vec<PhaseTime>, MoveProblem),
    /// The server may be running, but its agent does not answer.
    Unreachable,
    /// The server has been silent for seconds. The check of a release decides whether it is [off](super::silence).
    ServerSilent,
}

#[derive(Clone, Debug, PartialEq)]
pub enum Check {
    Passed,
    /// A flush is in progress, or an agent does not answer.
    Undecided,
    /// The server to which the profile would return is diskless, and is not back from its restart yet.
    Restarting,
    Blocked(MoveProblem),
}

/// The answers of one round. They are about one revision of the profile, and are used at once or discarded.
#[derive(Clone, Debug, Default)]
pub struct Findings {
    pub application: Option<Application>,
    pub check: Option<Check>,
    /// The server was asked again, and its answer was the same.
    pub is_confirmed: bool,
    /// The state machine has rejected this round's step.
    pub is_rejected: bool,
}

impl Findings {
    /// A check is void if the application has changed since.
    pub fn note(&mut self, application: Application) {
        if self.application.as_ref() == Some(&application) {
            self.is_confirmed = true;
        } else {
            *self = Self { application: Some(application), ..Self::default() };
        }
    }
}

impl<'a> Stage<'a> {
    /// `None`: the profile is not moving, or is being released.
    pub fn of(profile: &'a Profile) -> Option<Self> {
        let binding = profile.binding.as_ref().filter(|binding| binding.phase == BindingPhase::Active)?;
        match (&binding.pending, &binding.prepared) {
            (Some(release), _) if release.stopping_since.is_some() => Some(Self::Stopping(release)),
            (Some(release), _) => Some(Self::Pending(release)),
            (None, Some(target)) => Some(Self::Prepared(target)),
            (None, None) => profile.unfinished_move().map(Self::Starting),
        }
    }
}

/// The operation with which a requested move begins. A release without a target undeploys the profile.
pub fn begin(profile: &Profile, release: PendingRelease, is_blocked: bool, if_match: Option<Revision>) -> Operation {
    let is_active = profile.binding.as_ref().is_some_and(|binding| binding.phase == BindingPhase::Active);
    let must_stop = is_active && profile.application.needs_stop();
    let profile = profile.name.clone();
    if is_blocked {
        Operation::DeferRelease { profile, release, if_match }
    } else if must_stop {
        Operation::AdvanceMove { profile, step: MoveStep::Stop { to: release.to, force: release.force }, if_match }
    } else {
        Operation::ReleaseProfile { profile, to: release.to, if_match }
    }
}

/// What to do next. `None`: end this round, and begin another after a pause.
pub fn next(profile: &Versioned<Profile>, stage: Stage<'_>, findings: &Findings) -> Option<Action> {
    match stage {
        Stage::Starting(record) => after_start(profile, record, findings),
        _ if findings.is_rejected => None,
        Stage::Pending(release) => match findings.check {
            None => Some(Action::CheckRelease { stopped: false }),
            Some(Check::Passed) => {
                let operation = begin(&profile.value, release.clone(), false, Some(profile.modified));
                Some(Action::Commit(Box::new(operation)))
            }
            Some(Check::Undecided | Check::Restarting | Check::Blocked(_)) => None,
        },
        Stage::Stopping(release) => after_stop(profile, release, findings),
        Stage::Prepared(target) => {
            // The step names its preparation, so other changes of the profile need not reject it.
            let step = MoveStep::Switch(target.clone());
            let operation = Operation::AdvanceMove { profile: profile.value.name.clone(), step, if_match: None };
            Some(Action::Request(Box::new(operation), target.server.clone()))
        }
    }
}

fn after_stop(profile: &Versioned<Profile>, release: &PendingRelease, findings: &Findings) -> Option<Action> {
    let (steps, stopped) = match findings.application.clone() {
        None => return Some(Action::AskApplication),
        Some(Application::Busy | Application::Running(_)) => return None,
        Some(Application::Failed(steps, problem)) if !release.force => return finish(profile, steps, Some(problem)),
        Some(Application::Stopped(steps) | Application::Failed(steps, _)) => (steps, true),
        Some(Application::Unreachable) if !release.force => return None,
        Some(Application::Unreachable | Application::ServerSilent) => (Vec::new(), false),
    };
    match findings.check.clone() {
        None => Some(Action::CheckRelease { stopped }),
        // An agent that has come back passes this check too, although its application still runs.
        Some(Check::Passed) if !stopped && !release.force && !findings.is_confirmed => Some(Action::AskApplication),
        Some(Check::Passed) => commit(profile, MoveStep::Release { steps }),
        Some(Check::Undecided | Check::Restarting) => None,
        Some(Check::Blocked(problem)) => finish(profile, steps, Some(problem)),
    }
}

fn after_start(profile: &Versioned<Profile>, record: &ProfileMove, findings: &Findings) -> Option<Action> {
    let server = &profile.value.binding.as_ref()?.server;
    let cannot_start = |reason: &str, cause: &str| {
        let text = format!("the application cannot start: server {server} {cause}");
        finish(profile, Vec::new(), Some(MoveProblem { reason: reason.to_owned(), text }))
    };
    if !profile.value.has_application() {
        return finish(profile, Vec::new(), None);
    }
    match findings.application.clone() {
        None => Some(Action::AskApplication),
        Some(Application::Stopped(steps)) if profile.value.is_stopped() => finish(profile, steps, None),
        Some(Application::Busy | Application::Stopped(_) | Application::Unreachable) => None,
        Some(Application::Running(steps)) => finish(profile, steps, None),
        Some(Application::ServerSilent) => cannot_start("REASON_SERVER_OFFLINE", "is offline"),
        Some(Application::Failed(steps, problem)) => {
            // The state machine rejects a return if the old server has no room any more.
            let may_return = record.state == MoveState::InProgress && !record.is_automatic() && !findings.is_rejected;
            match findings.check {
                None if may_return => Some(Action::CheckReturn(record.from.clone())),
                Some(Check::Passed) if may_return => commit(profile, MoveStep::Return { steps, problem }),
                Some(Check::Restarting) if may_return => None,
                _ => finish(profile, steps, Some(problem)),
            }
        }
    }
}

fn finish(profile: &Versioned<Profile>, steps: Vec<PhaseTime>, problem: Option<MoveProblem>) -> Option<Action> {
    commit(profile, MoveStep::Finish { steps, problem })
}

/// The revision keeps a step from applying to a move that was cancelled or changed meanwhile.
fn commit(profile: &Versioned<Profile>, step: MoveStep) -> Option<Action> {
    let if_match = Some(profile.modified);
    Some(Action::Commit(Box::new(Operation::AdvanceMove { profile: profile.value.name.clone(), step, if_match })))
}
