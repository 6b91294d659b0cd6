//! The moves of profiles that operators request. A move is *pending* while something blocks it, and *live* if it follows
//! the migration of a virtual machine.
//!
//! Each move advances in rounds. In a round, the [table] asks the servers what it needs to know, and then commits a step
//! or waits. The driver performs each [`Task`], and returns its [`Answer`]. Moves do not wait for each other.
//!
//! The stage of a move is replicated, so a new leader continues where the previous one stopped. Only the switch of a
//! live move is requested by any director, because the target may have no path to the leader.

pub mod silence;
pub mod table;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::time::Duration;

use twinrail_failover::Moment;
use twinrail_proto::domain::{Name, Prepared, Profile, Resource, Revision};
use twinrail_raft_store::state::{Event, State, Versioned};

pub use table::{Action, Application, Check, begin};
use table::{Findings, Stage};

/// After an outage of the rails, a running server may take this long to be heard again.
pub const HEARS_ALL_WITHIN: Duration = Duration::from_secs(10);
/// The pause between two rounds is a twentieth of the time waited so far, but at least this.
const SHORTEST_PAUSE: Duration = Duration::from_millis(10);
/// Also the pause of a pending move: each of its checks makes a server look through its mounts and processes.
const LONGEST_PAUSE: Duration = Duration::from_secs(1);
/// The pause before a switch is requested again. A follower also waits this long at first, because the leader usually
/// has the same report.
const SWITCH_PAUSE: Duration = Duration::from_millis(100);

/// The driver must answer each task, within a limited time, with [`Event::MoveAnswered`](crate::Event::MoveAnswered).
#[derive(Debug, PartialEq)]
pub struct Task {
    pub ticket: u64,
    pub profile: Versioned<Profile>,
    pub action: Action,
}

#[derive(Clone, Debug, PartialEq)]
pub enum Answer {
    Application(Application),
    Check(Check),
    /// The state machine has rejected the operation.
    Rejected,
    /// The operation is applied on this director, or its outcome is unknown.
    Ended,
}

/// What this director knows beside the state.
pub(crate) struct View<'a> {
    /// It leads, and hears a majority of the directors.
    pub leads: bool,
    pub hears: &'a dyn Fn(&Name) -> bool,
    pub has_resumed: &'a dyn Fn(&Prepared) -> bool,
}

#[derive(Debug, Default)]
pub(crate) struct Moves {
    /// The profiles that have a [`Stage`].
    moving: BTreeMap<Name, Move>,
    leads_since: Option<Moment>,
    tickets: u64,
    deadline: Option<Moment>,
}

/// The work on one revision of a profile.
#[derive(Debug, Default)]
struct Move {
    revision: Revision,
    since: Moment,
    round: Round,
    findings: Findings,
}

#[derive(Clone, Copy, Debug, Default, PartialEq)]
enum Round {
    /// This director may not act on the move.
    #[default]
    Idle,
    Due(Moment),
    /// The task with this ticket is with the driver.
    Busy(u64),
    Ended,
}

impl Moves {
    /// Without `changes`, anything may have changed.
    pub fn on_applied(&mut self, changes: Option<&[&Event]>, state: &State) {
        let mut add = |profile: &Profile| {
            if Stage::of(profile).is_some() {
                self.moving.entry(profile.name.clone()).or_default();
            }
        };
        let Some(changes) = changes else { return state.profiles().values().for_each(|profile| add(&profile.value)) };
        for change in changes {
            if let Some(Resource::Profile(profile)) = &change.resource {
                add(profile);
            }
        }
    }

    /// Ignores the answer if the profile or the leadership has changed since the task began.
    pub fn on_answer(&mut self, ticket: u64, answer: Answer, now: Moment) {
        let Some(work) = self.moving.values_mut().find(|work| work.round == Round::Busy(ticket)) else { return };
        work.round = Round::Due(now);
        match answer {
            Answer::Application(application) => work.findings.note(application),
            Answer::Check(check) => work.findings.check = Some(check),
            Answer::Rejected if !work.findings.is_rejected => work.findings.is_rejected = true,
            Answer::Rejected | Answer::Ended => work.round = Round::Ended,
        }
    }

    pub fn next_deadline(&self) -> Option<Moment> {
        self.deadline
    }

    /// From when on this director has led for long enough to have heard every running server.
    pub fn hears_all_at(&self) -> Option<Moment> {
        self.leads_since.map(|since| since + HEARS_ALL_WITHIN)
    }

    /// Returns the tasks that are due.
    pub fn advance(&mut self, state: &State, view: &View<'_>, now: Moment) -> Vec<Task> {
        if self.leads_since.is_some() != view.leads {
            self.leads_since = view.leads.then_some(now);
            self.moving.values_mut().for_each(Move::suspend);
        }
        let hears_all_at = self.hears_all_at();
        let mut tasks = Vec::new();
        self.moving.retain(|name, work| {
            let Some(profile) = state.profiles().get(name) else { return false };
            let (Some(stage), Some(binding)) = (Stage::of(&profile.value), &profile.value.binding) else {
                return false;
            };
            if work.revision != profile.modified {
                *work = Move { revision: profile.modified, since: now, ..Move::default() };
            }
            let may_act = match stage {
                Stage::Prepared(target) => (view.has_resumed)(target),
                // A silent server is not considered off while it may only be slower to come back than the directors.
                _ => hears_all_at.is_some_and(|at| now >= at || (view.hears)(&binding.server)),
            };
            work.schedule(stage, may_act, view.leads, now);
            if matches!(work.round, Round::Due(at) if at <= now) {
                self.tickets += 1;
                tasks.extend(work.act(profile, stage, self.tickets, now));
            }
            true
        });
        let deadlines = self.moving.values().filter_map(|work| match work.round {
            Round::Due(at) => Some(at),
            Round::Idle => hears_all_at.filter(|at| now < *at),
            Round::Busy(_) | Round::Ended => None,
        });
        self.deadline = deadlines.min();
        tasks
    }
}

impl Move {
    fn schedule(&mut self, stage: Stage<'_>, may_act: bool, leads: bool, now: Moment) {
        match self.round {
            Round::Busy(_) => {}
            _ if !may_act => self.suspend(),
            Round::Idle => self.round = Round::Due(if leads { now } else { now + SWITCH_PAUSE }),
            Round::Ended => self.pause(stage, now),
            Round::Due(_) => {}
        }
    }

    fn act(&mut self, profile: &Versioned<Profile>, stage: Stage<'_>, ticket: u64, now: Moment) -> Option<Task> {
        let Some(action) = table::next(profile, stage, &self.findings) else {
            self.pause(stage, now);
            return None;
        };
        self.round = Round::Busy(ticket);
        Some(Task { ticket, profile: profile.clone(), action })
    }

    fn pause(&mut self, stage: Stage<'_>, now: Moment) {
        let pause = match stage {
            Stage::Pending(_) => LONGEST_PAUSE,
            Stage::Stopping(_) | Stage::Starting(_) => {
                (now.since(self.since) / 20).clamp(SHORTEST_PAUSE, LONGEST_PAUSE)
            }
            Stage::Prepared(_) => SWITCH_PAUSE,
        };
        self.round = Round::Due(now + pause);
        self.findings = Findings::default();
    }

    fn suspend(&mut self) {
        self.round = Round::Idle;
        self.findings = Findings::default();
    }
}
