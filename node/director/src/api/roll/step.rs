//! Decides the next action of an upgrade or a reboot. Each machine passes through these steps:
//!
//! ```text
//!   upgrade:                       Drain ──────────▶ Restart ─▶ Check ─▶ Resume
//!   reboot:   Plan ─▶ Evacuate ─▶ Drain ─▶ Hook ─▶ Restart ─▶ Check ─▶ Resume ─▶ Refill
//!               ▲                            │
//!               └── a profile has arrived ───┘
//! ```
//!
//! A machine is emptied, restarted or resumed only while everything works that worked at the start. The decision depends
//! on what is observed, not on what was requested, so a new leader can continue at any point.

use std::time::Duration;

use twinrail_common::process::reboot::HOOK_UNIT;
use twinrail_common::upgrade::FIRST_REPORTS;
use twinrail_control::reboot::{Evacuation, Fate};
use twinrail_proto::domain::{Moves, Name, Reboot, Revision, Roll, RollMachine, RollStep};
use twinrail_proto::grpc::v1::Reason;

/// A reboot records what it waits for after this time. Most waits are shorter, and need no commit.
const EXPLAIN_AFTER: Duration = Duration::from_secs(15);

/// What the leader knows about the current machine and the cluster.
#[derive(Clone, Debug)]
pub struct Observation {
    pub leader: Name,
    pub revision: Revision,
    pub is_drained: bool,
    pub is_evacuated: bool,
    pub adapters: u32,
    /// Why the roll must not continue, such as a new fault.
    pub obstacle: Option<String>,
    /// The director's process or the machine's boot, or why it could not be inspected.
    pub process: Result<Process, String>,
    /// Of the profiles that are on the server. Empty unless [`must_be_empty`].
    pub evacuation: Evacuation,
    /// The moves of the step that have not succeeded.
    pub moves: Vec<(Name, Move)>,
    /// How long this leader has been working on the step.
    pub elapsed: Duration,
    /// The error of the previous action in this step.
    pub last_error: Option<String>,
}

/// A reboot has no versions, and an upgrade has no hook.
#[derive(Clone, Debug, Default)]
pub struct Process {
    pub instance: String,
    pub running_version: String,
    pub installed_version: String,
    pub is_hook_done: bool,
    pub hook_failure: Option<String>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Move {
    NotBegun,
    UnderWay,
    Failed(String),
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Action {
    Wait,
    SetEvacuated(bool),
    Move(Moves),
    Drain,
    Restart { instance: String },
    Resume,
    Advance(Box<Roll>),
    Fail(Reason, String),
}

/// `machine` is the first of the remaining machines.
pub fn next(roll: &Roll, machine: &RollMachine, seen: &Observation) -> Action {
    let step = Step { roll, machine, seen };
    match &roll.step {
        RollStep::Plan => step.plan(),
        RollStep::Evacuate { .. } if !seen.is_evacuated && seen.moves.iter().any(|(_, it)| *it == Move::NotBegun) => {
            step.until_timeout(Action::SetEvacuated(true), "it was not marked as evacuated")
        }
        RollStep::Evacuate { moves, .. } => step.follow(moves).unwrap_or_else(|| step.advance(RollStep::Drain)),
        RollStep::Drain => step.drain(),
        RollStep::Hook => step.hook(),
        RollStep::Restart { instance } => step.restart(instance),
        RollStep::Check if seen.elapsed < FIRST_REPORTS => Action::Wait,
        RollStep::Check => step.if_safe(step.advance(RollStep::Resume)),
        RollStep::Resume if seen.is_drained => step.attempt(Action::Resume, "it was not resumed"),
        RollStep::Resume if seen.is_evacuated && roll.reboot.as_ref().is_some_and(|reboot| reboot.has_evacuated) => {
            step.attempt(Action::SetEvacuated(false), "it is still marked as evacuated")
        }
        RollStep::Resume => step.refill().unwrap_or_else(|| step.next_machine()),
        RollStep::Refill { moves, .. } => step.follow(moves).unwrap_or_else(|| step.next_machine()),
    }
}

/// Whether the step depends on the server's profiles, and on what the machine's absence would do.
pub fn must_be_empty(roll: &Roll, process: Option<&Process>) -> bool {
    match (&roll.step, process) {
        (RollStep::Plan, _) => true,
        (RollStep::Hook, Some(process)) => process.is_hook_done,
        (RollStep::Restart { instance }, Some(process)) => roll.reboot.is_some() && process.instance == *instance,
        _ => false,
    }
}

struct Step<'a> {
    roll: &'a Roll,
    machine: &'a RollMachine,
    seen: &'a Observation,
}

impl Step<'_> {
    fn plan(&self) -> Action {
        let mut roll = self.at(RollStep::Plan);
        let mut moves = Moves::new();
        for (profile, fate) in &self.seen.evacuation {
            let Fate::Moves { to, returns } = fate else { continue };
            moves.insert(profile.clone(), to.clone());
            let reboot = roll.reboot.get_or_insert_default();
            reboot.returning.extend(returns.then(|| profile.clone()));
            reboot.has_evacuated |= !self.seen.is_evacuated;
        }
        roll.step = RollStep::Evacuate { moves, since: self.seen.revision };
        match self.seen.process.clone().err().or_else(|| self.stuck_profile()) {
            Some(cause) => self.wait(&cause),
            None => self.if_safe(Action::Advance(roll)),
        }
    }

    fn stuck_profile(&self) -> Option<String> {
        self.seen.evacuation.iter().find_map(|(profile, fate)| match fate {
            Fate::Stuck(cause) if !self.roll.force => Some(format!("profile {profile} cannot move: {cause}")),
            _ => None,
        })
    }

    /// `None`: all moves have succeeded.
    fn follow(&self, moves: &Moves) -> Option<Action> {
        let mut waiting = Moves::new();
        for (profile, state) in &self.seen.moves {
            match state {
                Move::Failed(cause) => {
                    return Some(self.fail(Reason::RebootFailed, &format!("profile {profile} has not moved: {cause}")));
                }
                Move::NotBegun => _ = waiting.insert(profile.clone(), moves[profile].clone()),
                Move::UnderWay => {}
            }
        }
        let unfinished = format!("profile {} is still moving", self.seen.moves.first()?.0);
        let action = if waiting.is_empty() { Action::Wait } else { Action::Move(waiting) };
        Some(self.until_timeout(action, self.seen.last_error.as_deref().unwrap_or(&unfinished)))
    }

    fn drain(&self) -> Action {
        let director = self.machine.director();
        match &self.seen.process {
            Err(error) => self.wait(error),
            Ok(process) if process.installed_version != self.roll.version => {
                self.wait(&format!("its installed version has changed to {}", process.installed_version))
            }
            Ok(_) if director.is_some() && !self.seen.is_drained => self.attempt(Action::Drain, "it was not drained"),
            Ok(_) if self.seen.adapters > 0 => self.wait("it still serves adapters"),
            Ok(_) if director == Some(&self.seen.leader) => self.wait("it is still the leader"),
            Ok(_) if self.roll.reboot.is_some() => self.if_safe(self.advance(RollStep::Hook)),
            Ok(process) => self.if_safe(self.advance(RollStep::Restart { instance: process.instance.clone() })),
        }
    }

    fn hook(&self) -> Action {
        match &self.seen.process {
            Err(error) => self.wait(error),
            Ok(Process { hook_failure: Some(failure), .. }) => self.fail(Reason::RebootFailed, failure),
            Ok(process) if !process.is_hook_done => self.wait(&format!("its hook is still running, as {HOOK_UNIT}")),
            Ok(_) if self.is_in_use() => self.advance(RollStep::Plan),
            Ok(process) => self.if_safe(self.advance(RollStep::Restart { instance: process.instance.clone() })),
        }
    }

    /// Whether the machine of a reboot has got work since it was emptied. A hook, or a pause after a failure, can be long.
    fn is_in_use(&self) -> bool {
        let has_arrival = self.seen.evacuation.values().any(|fate| matches!(fate, Fate::Moves { .. }));
        let is_resumed = self.machine.director().is_some() && !self.seen.is_drained;
        self.roll.reboot.is_some() && (has_arrival || is_resumed || self.stuck_profile().is_some())
    }

    fn restart(&self, instance: &str) -> Action {
        match &self.seen.process {
            Err(_) if self.roll.reboot.is_some() => self.wait("it has not come back from its reboot"),
            Err(_) => self.wait("it did not answer after its restart"),
            Ok(process) if process.instance == instance && self.is_in_use() => self.advance(RollStep::Plan),
            Ok(process) if process.instance == instance => {
                self.attempt(Action::Restart { instance: instance.to_owned() }, "it did not stop")
            }
            Ok(process) if process.running_version == self.roll.version => self.advance(RollStep::Check),
            Ok(process) => self.wait(&format!("it started with version {}", process.running_version)),
        }
    }

    fn refill(&self) -> Option<Action> {
        let server = self.machine.server()?;
        let moves: Moves =
            self.roll.reboot.as_ref()?.returning.iter().map(|profile| (profile.clone(), server.clone())).collect();
        (!moves.is_empty()).then(|| self.advance(RollStep::Refill { moves, since: self.seen.revision }))
    }

    fn next_machine(&self) -> Action {
        let mut roll = self.at(self.roll.first_step());
        roll.remaining.remove(0);
        roll.done += 1;
        match &mut roll.reboot {
            Some(Reboot { rebooted, returning, has_evacuated, waits_for: _ }) => {
                rebooted.extend(self.machine.server().cloned());
                (*returning, *has_evacuated) = Default::default();
            }
            None => roll.remaining.sort_by_key(|machine| machine.director() == Some(&self.seen.leader)),
        }
        Action::Advance(roll)
    }

    fn advance(&self, step: RollStep) -> Action {
        Action::Advance(self.at(step))
    }

    fn at(&self, step: RollStep) -> Box<Roll> {
        self.waiting_for(step, "")
    }

    fn waiting_for(&self, step: RollStep, cause: &str) -> Box<Roll> {
        let reboot = self.roll.reboot.clone().map(|reboot| Reboot { waits_for: cause.to_owned(), ..reboot });
        Box::new(Roll { step, reboot, ..self.roll.clone() })
    }

    fn if_safe(&self, action: Action) -> Action {
        self.seen.obstacle.as_ref().map_or(action, |obstacle| self.wait(obstacle))
    }

    /// Repeats an action until its effect is observed.
    fn attempt(&self, action: Action, cause: &str) -> Action {
        self.if_safe(self.until_timeout(action, self.seen.last_error.as_deref().unwrap_or(cause)))
    }

    fn wait(&self, cause: &str) -> Action {
        self.until_timeout(Action::Wait, cause)
    }

    fn until_timeout(&self, action: Action, cause: &str) -> Action {
        let is_news = self.roll.reboot.as_ref().is_some_and(|reboot| reboot.waits_for != cause);
        match self.seen.elapsed {
            elapsed if elapsed >= Duration::from_millis(self.roll.step_timeout_ms) => {
                self.fail(Reason::TaskTimedOut, cause)
            }
            elapsed if elapsed >= EXPLAIN_AFTER && is_news => {
                Action::Advance(self.waiting_for(self.roll.step.clone(), cause))
            }
            _ => action,
        }
    }

    fn fail(&self, reason: Reason, cause: &str) -> Action {
        let Self { roll, machine, seen } = self;
        let (noun, done, total) = (roll.noun(), roll.done, roll.done + roll.remaining.len());
        let (machines, advice) = match machine.director() {
            _ if roll.reboot.is_some() => {
                ("machines", ". Repair that, and run `twinrail cluster reboot --continue`".into())
            }
            Some(director) if seen.is_drained => (
                "directors",
                format!(". Check its log, run `twinrail director resume {director}`, and repeat the upgrade"),
            ),
            _ => ("directors", String::new()),
        };
        Action::Fail(
            reason,
            format!("the {noun} stopped at {machine}, after {done} of {total} {machines}: {cause}{advice}"),
        )
    }
}
