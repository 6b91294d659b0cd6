//! Performs the tasks of [`twinrail_control::moves`]. Unlike a real director, this one does not ask a server through
//! another director, so it considers a server off that only it cannot hear.

use std::collections::BTreeMap;

use twinrail_control::Event as ControlEvent;
use twinrail_control::moves::silence::{self, LastSigns};
use twinrail_control::moves::{self, Action, Answer, Application, Check, Task};
use twinrail_proto::domain::{Binding, MoveProblem, Name, PendingRelease, Profile, Rail};
use twinrail_raft_store::state::{MoveStep, Operation};

use super::Director;
use crate::sim::bugs::Bug;
use crate::sim::context::{Context, Event};
use crate::sim::message::Message;
use crate::sim::network::Node;
use crate::sim::observation::Observation;
use crate::sim::params::{SAFETY, WARM_UP};
use crate::sim::queue::{MILLI, Nanos, SECOND};
use crate::sim::rng::{Rng, Stream};

/// A server that has been silent for this long is considered off.
const SILENT_AFTER: Nanos = 3 * SECOND;
/// For an agent's answer, and for a commit.
const TIMEOUT: Nanos = SECOND;
const LONGEST_CHECK: Nanos = 150 * MILLI;
/// Per thousand checks, the number that find a disk in use.
const DISK_IN_USE: u64 = 100;
/// Each request for a switch arrives again after this time, which is long enough for another preparation.
const DUPLICATE_AFTER: Nanos = SECOND;

#[derive(Debug)]
pub(super) struct MoveTasks {
    /// By ticket: the tasks in progress, each with the time at which its check ends or it times out.
    running: BTreeMap<u64, (Nanos, Task)>,
    /// The tickets of the proposed steps, by log index.
    proposed: BTreeMap<u64, u64>,
    answers: Vec<(u64, Answer)>,
    rng: Rng,
}

impl MoveTasks {
    pub fn new(me: u8, life: u32, ctx: &Context) -> Self {
        let rng = ctx.rng_of(Stream::Moves, Node::Director(me), life);
        Self { running: BTreeMap::new(), proposed: BTreeMap::new(), answers: Vec::new(), rng }
    }

    pub fn on_applied(&mut self, index: u64, is_accepted: bool) {
        let answer = if is_accepted { Answer::Ended } else { Answer::Rejected };
        self.answers.extend(self.proposed.remove(&index).map(|ticket| (ticket, answer)));
    }
}

impl Director {
    pub(super) fn begin_move_task(&mut self, task: Task, ctx: &mut Context) {
        let duration = match &task.action {
            Action::AskApplication => self.ask_application(&task, ctx),
            Action::CheckRelease { .. } | Action::CheckReturn(_) => self.moves.rng.below(LONGEST_CHECK),
            Action::Commit(operation) => {
                let index = self.propose(self.own_command((**operation).clone(), ctx), ctx);
                self.moves.proposed.extend(index.map(|index| (index, task.ticket)));
                TIMEOUT
            }
            Action::Request(operation, _) => {
                self.request_switch(operation, ctx);
                0
            }
        };
        self.moves.running.insert(task.ticket, (ctx.now + duration, task));
    }

    pub(super) fn end_move_tasks(&mut self, ctx: &mut Context) {
        let ended: Vec<_> = self.moves.running.extract_if(.., |_, (end, _)| *end <= ctx.now).collect();
        for (ticket, (_, task)) in ended {
            let answer = self.final_answer(&task, ctx);
            self.moves.answers.push((ticket, answer));
        }
        for (ticket, answer) in std::mem::take(&mut self.moves.answers) {
            self.answer_move_task(ticket, answer, ctx);
        }
    }

    pub(super) fn on_inspected(&mut self, ticket: u64, application: Application, ctx: &mut Context) {
        let binding = self.moves.running.get(&ticket).and_then(|(_, task)| task.profile.value.binding.as_ref());
        let is_stop = binding.is_some_and(|binding| binding.stopping_since().is_some());
        let application = match application {
            Application::Failed(steps, _) if is_stop && ctx.has(Bug::FailedStopIgnored) => Application::Stopped(steps),
            Application::Failed(..) if !is_stop && ctx.has(Bug::FailedStartAwaited) => Application::Busy,
            other => other,
        };
        self.answer_move_task(ticket, Answer::Application(application), ctx);
    }

    /// Only the state machine rejects a stale request.
    pub(super) fn on_switch(&mut self, mut operation: Operation, ctx: &mut Context) {
        if let Operation::AdvanceMove { profile, step: MoveStep::Switch(target), .. } = &mut operation
            && let Some(current) = self.state.profiles().get(profile).and_then(|it| it.value.prepared())
            && ctx.has(Bug::StaleSwitch)
        {
            target.clone_from(current);
        }
        self.propose(self.own_command(operation, ctx), ctx);
    }

    /// The operation for a client's request. Moves are checked only in worlds with services.
    pub(super) fn begin_move(&self, profile: &Name, release: PendingRelease, ctx: &Context) -> Operation {
        let Some(found) = self.state.profiles().get(profile).filter(|it| it.value.binding.is_some()) else {
            return Operation::ReleaseProfile { profile: profile.clone(), to: release.to, if_match: None };
        };
        let is_blocked = ctx.params.services && self.check_release(&found.value, &release, ctx) != Check::Passed;
        moves::begin(&found.value, release, is_blocked, None)
    }

    fn answer_move_task(&mut self, ticket: u64, answer: Answer, ctx: &mut Context) {
        self.moves.running.remove(&ticket);
        self.control(ControlEvent::MoveAnswered(ticket, answer), ctx);
    }

    /// Returns how long to wait for the answer.
    fn ask_application(&self, Task { ticket, profile, .. }: &Task, ctx: &mut Context) -> Nanos {
        let server = server_of(&profile.value, ctx);
        if !self.is_attached(server) {
            return 0;
        }
        let question =
            Message::Inspect { ticket: *ticket, profile: profile.value.name.clone(), revision: profile.modified };
        ctx.stream(self.node(), Node::Server(server), question);
        TIMEOUT
    }

    fn request_switch(&mut self, operation: &Operation, ctx: &mut Context) {
        let Some(leader) = self.raft.leader() else { return };
        let (from, to) = (self.node(), Node::Director(leader));
        let message = Message::Switch(Box::new(operation.clone()));
        ctx.queue.push(ctx.now + DUPLICATE_AFTER, Event::Deliver { from, to, session: None, message: message.clone() });
        if from == to {
            self.on_switch(operation.clone(), ctx);
        } else {
            ctx.send(from, to, message);
        }
    }

    /// The result of a check, or the answer after a timeout.
    fn final_answer(&mut self, task: &Task, ctx: &mut Context) -> Answer {
        let profile = &task.profile.value;
        let binding = profile.binding.as_ref().expect("a moving profile is bound");
        if self.is_off(profile, ctx)
            && let Some(since) = binding.since
        {
            ctx.observe(&Observation::ConsideredOff { profile: &profile.name, since });
        }
        match &task.action {
            Action::AskApplication if self.is_silent(server_of(profile, ctx), ctx) => {
                Answer::Application(Application::ServerSilent)
            }
            Action::AskApplication => Answer::Application(Application::Unreachable),
            Action::CheckRelease { .. } => {
                let release = binding.pending.as_ref().expect("a release is checked");
                if !release.force && ctx.now < WARM_UP + SAFETY && self.moves.rng.permille(DISK_IN_USE) {
                    return Answer::Check(blocked("REASON_DISK_IN_USE"));
                }
                Answer::Check(self.check_release(profile, release, ctx))
            }
            Action::CheckReturn(server) => Answer::Check(self.check_target(server, ctx)),
            Action::Commit(_) | Action::Request(..) => Answer::Ended,
        }
    }

    fn check_release(&self, profile: &Profile, release: &PendingRelease, ctx: &Context) -> Check {
        let source = server_of(profile, ctx);
        match release.to.as_ref().map(|target| self.check_target(target, ctx)) {
            _ if release.force => Check::Passed,
            Some(blocked @ Check::Blocked(_)) => blocked,
            _ if self.is_attached(source) || self.is_off(profile, ctx) => Check::Passed,
            _ if self.is_silent(source, ctx) && profile.vhbas.is_empty() && !profile.application.needs_stop() => {
                Check::Passed
            }
            _ => Check::Undecided,
        }
    }

    fn check_target(&self, server: &Name, ctx: &Context) -> Check {
        let is_attached = ctx.names.machine(server, &self.state).is_some_and(|server| self.is_attached(server));
        if is_attached { Check::Passed } else { blocked("REASON_SERVER_OFFLINE") }
    }

    /// Whether the profile's server is off. A simulated server never shuts down in order.
    fn is_off(&self, profile: &Profile, ctx: &Context) -> bool {
        let is_known = |binding: &Binding| silence::is_off(&self.state, &binding.server, LastSigns::default());
        self.is_silent(server_of(profile, ctx), ctx) && profile.binding.as_ref().is_some_and(is_known)
    }

    fn is_silent(&self, server: u8, ctx: &Context) -> bool {
        let paths = Rail::ALL.map(|rail| ctx.network.perceives(self.node(), Node::Server(server), rail, ctx.now));
        paths.iter().all(|&(up, since)| !up && ctx.now >= since + SILENT_AFTER)
    }
}

fn server_of(profile: &Profile, ctx: &Context) -> u8 {
    profile.binding.as_ref().and_then(|binding| ctx.names.server(&binding.server)).expect("a moving profile is bound")
}

fn blocked(reason: &str) -> Check {
    Check::Blocked(MoveProblem { reason: reason.to_owned(), text: String::new() })
}
