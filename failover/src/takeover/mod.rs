//! The fence and takeover of one vHBA at one SAN: the ordered steps that its new home takes before it sends a command.
//!
//! ```text
//!                    assigned, lease live                 accepted
//!   Idle ──────────────────────────────────▶ LoggingIn ────────────▶ Open ───────────────────────────────┐
//!    ▲ │ assigned, lease lapsed              ▲  │                    UnitAttentions                      │
//!    │ └─────────▶ Lapsed ─ lease live ─┐    │  │ refused,             │ TEST UNIT READY clear everywhere │
//!    │               ▲                  ▼    │  │ unanswered         Reset                                │
//!    │               │ lease lapsed    Away ─┘  │                      │ LUN RESET answered everywhere,   │
//!    │               │  (from all)      ▲  ▲    │                      │ and clear again; or not needed   │
//!    │               │                  │  └────┘                      │                                  │
//!    │               │                  │          session lost        │                                  │
//!    │               │                  └─────────────────────────── Confirmation                          │
//!    │ newer epoch (from all)              confirmed, and            ▲ │ the home is still here           │
//!    │                                     the time has come    later│Replay                               │
//!    │                                                           LUNs│ │ everything answered              │
//!    │                                                               Admitted                              │
//!    │ released                                                                                            │
//!    └───────── LoggingOut ◀── drained, FINISH_WITHIN ── Finishing ◀── let go, in Replay or Admitted ──────┤
//!                   ▲ └─▶ LoggingIn, if it was a new assignment                                            │
//!                   └────────────────────────────── let go earlier, or assigned with a newer epoch ────────┘
//! ```
//!
//! | in | event | out | next |
//! |---|---|---|---|
//! | Idle, Lapsed, Away | assigned, lease live | LogIn | LoggingIn |
//! | Idle, Lapsed, Away | assigned, no lease | | Lapsed |
//! | LoggingIn | assigned, newer | Stop, LogIn | LoggingIn |
//! | Open | assigned, newer | Hold, LogOut | LoggingOut |
//! | Finishing | assigned, newer | LogOut | LoggingOut |
//! | Lapsed | lease live | Confirm | Away |
//! | Away | lease lapsed | | Lapsed |
//! | LoggingIn, Open, LoggingOut before a login | lease lapsed | Stop | Lapsed |
//! | Finishing, LoggingOut before a release | lease lapsed | Stop, Released | Idle |
//! | Lapsed, Away | newer epoch | | Idle |
//! | LoggingIn, Open, Finishing, LoggingOut | newer epoch | Stop | Idle |
//! | Idle, Lapsed, Away | let go | Released | Idle |
//! | LoggingIn | let go | Stop, Released | Idle |
//! | UnitAttentions … Confirmation, no LUN admitted | let go | Hold, LogOut | LoggingOut |
//! | Replay, Admitted, or LUNs admitted | let go | Hold | Finishing |
//! | Finishing | drained | LogOut | LoggingOut |
//! | Finishing | FINISH_WITHIN is over | Report, LogOut | LoggingOut |
//! | LoggingOut | logged out, or lost | Released or LogIn | Idle or LoggingIn |
//! | LoggingOut | LOG_OUT_WITHIN is over | Report, Stop, Released or LogIn | Idle or LoggingIn |
//! | Finishing | lost | Released | Idle |
//! | Away | confirmed, and the time has come | LogIn | LoggingIn |
//! | LoggingIn | accepted | Confirm, ReportLuns | UnitAttentions |
//! | LoggingIn | refused, unanswered, lost | Report, Confirm | Away |
//! | Open | lost | Report, Hold, Confirm | Away |
//! | UnitAttentions | first list | TestUnitReady each | |
//! | UnitAttentions, Reset | a LUN stays busy | Report; the LUN is deferred to a later batch | |
//! | UnitAttentions | all ready | ResetLun each, except those exempt after a clean logout | Reset |
//! | Reset | a reset completes | TestUnitReady | |
//! | Reset | a reset is rejected | Report, and ResetLun after RETRY_RESET | |
//! | Reset | a reset times out | Report | |
//! | Reset, no LUN admitted | GIVE_UP_RESET after that | Stop, Report, Hold, Confirm | Away |
//! | Reset | all complete and ready | | Confirmation |
//! | Confirmation | confirmed | Replay | Replay |
//! | Replay | replayed | Admit | Admitted |
//! | Admitted | a list with LUNs not seen before | TestUnitReady each | UnitAttentions, for those |
//! | any phase, Away | every SLOW_AFTER | Report | |
//! | after follow server: a login is due, and the server has not asked | | | AwaitingServer |
//! | AwaitingServer | attaching | LogIn | LoggingIn |
//! | after follow server: LoggingIn, Open | attaching, in a new stay | Stop, LogIn | LoggingIn |
//! | after follow server: Open, no LUN admitted | assigned, newer | Stop | AwaitingServer |
//!
//! AwaitingServer handles all other events as Away does.
//!
//! Guarantees (safety rule "Storage fence"):
//! * No command of the initiator is sent before every command of earlier homes has ended at the target. A reset also
//!   aborts other hosts' commands, so it is skipped where that is safe. Each admitted LUN meets one of these
//!   conditions:
//!   - LUN RESET has been answered in *this* session.
//!   - The SAN is declared to fence by its login, and presented the LUN from the start of the session.
//!   - This director fenced the LUN in its previous session, ended that session with every command answered, and no
//!     other director can have been the home since.
//! * If an array delays the login until old commands have ended, the home waits, and then fences it like any other
//!   array, because that behaviour may change. A slow array is reported and waited for. No phase is skipped because it
//!   takes long.
//! * **A home that does not know yet that it was replaced does no harm.** Its login may arrive late and end the
//!   *successor's* session, so a login does not prove that a director is the home. Each session therefore replays and
//!   admits commands only after a quorum round that began after its login was answered ([`Effect::Confirm`]). If the
//!   successor's epoch was committed by then, the round reveals it. If not, the successor's login is still to come: it
//!   will end this session, and the successor's resets will end this session's commands. The round runs in parallel
//!   with the fence, so it normally adds no time. Another round precedes each login after a lost session, so that two
//!   homes do not keep ending each other's sessions.
//! * **With a grace, the server takes the place of the quorum.** A former home may then serve without knowing of the
//!   commit, for as long as its server consents. So each fence begins only after the server has come to this director,
//!   and no reset is skipped.
//! * If the session is lost in any phase, the fence restarts from the login, and only commands that are still
//!   unanswered are replayed. Within one epoch, the agent recognises the new session by the target instance that admits
//!   it (`rail::command::Attached`). Events of an earlier session and unrequested responses are ignored.
//! * Nothing is sent after [`Effect::Stop`]. The datapath stops by itself when the lease expires;
//!   [`Event::LeaseLapsed`] only informs this state machine.

mod effect;
mod event;
mod fence;
mod replay;
mod session;
mod times;

use std::collections::BTreeSet;
use std::hash::{Hash, Hasher};
use std::time::Duration;

use twinrail_proto::domain::Epoch;

use crate::Moment;
pub use effect::{Effect, Report};
pub use event::{Assignment, Event, FencedBy, Heard, Identity, LoginNumber, LoginRefusal, Lun, ResetAnswer, Stay};
use fence::Fence;
pub use replay::{ReplayPlan, Unanswered, plan_replay};
pub use times::{Phase, Span, Times};

/// The maximum number of LUNs per vHBA, because a fence sends requests to all of them at once. The first LUNs in byte
/// order are used.
pub const MAX_LUNS: usize = 256;

/// How long a phase may take before it is reported as slow, and the interval between further reports. Without slow
/// writes, a fence takes milliseconds.
pub const SLOW_AFTER: Duration = Duration::from_secs(1);

/// The delay before the next login, after one that was temporarily refused or timed out, or after a session broke
/// before any LUN was admitted. It is short because the vHBA's commands are waiting.
pub const RETRY_LOGIN: Duration = Duration::from_millis(250);

/// The retry interval for a denied login, which needs an operator's action to succeed.
pub const RETRY_DENIED: Duration = Duration::from_secs(5);

/// The upper bound for a retry delay that a target requests.
pub const MAX_RETRY: Duration = Duration::from_secs(30);

/// The delay before a rejected LUN RESET is resent.
pub const RETRY_RESET: Duration = Duration::from_millis(500);

/// How long after a LUN RESET timeout the session is closed. The next session sends its own resets.
pub const GIVE_UP_RESET: Duration = Duration::from_secs(20);

/// How long a release waits for commands in flight. The next home's fence handles any that remain.
pub const FINISH_WITHIN: Duration = Duration::from_secs(5);

/// The timeout of a logout. Giving up is safe, because the next home fences anyway.
pub const LOG_OUT_WITHIN: Duration = Duration::from_secs(1);

/// The state machine with which a home takes over, serves and releases one vHBA on one SAN.
#[derive(Clone, Debug, Default)]
pub struct Takeover {
    /// The highest epoch seen from any source.
    newest: Epoch,
    /// The last assignment. Another assignment with the same epoch is ignored.
    assignment: Option<Assignment>,
    lease: bool,
    /// The number of the latest login.
    login: LoginNumber,
    /// The number of the latest [`Effect::Confirm`]. Answers to earlier ones are outdated, and are ignored.
    confirmation: u64,
    state: State,
    /// The LUNs that the latest session admitted.
    fenced: Fenced,
    /// Whether all commands of that session have been answered, and it will send no more.
    drained: bool,
    server: Server,
    times: Times,
}

/// What the home knows of the vHBA's server.
#[derive(Clone, Debug, Default, Hash)]
struct Server {
    /// See [`Event::FollowServer`].
    is_followed: bool,
    /// The stay of the last request to attach in this epoch.
    stay: Option<Stay>,
    /// It has asked to attach since the last login began and the last session was lost.
    has_asked: bool,
}

/// LUNs on which no command from before `epoch` can still be running.
#[derive(Clone, Debug, Default, Hash)]
struct Fenced {
    epoch: Epoch,
    luns: BTreeSet<Lun>,
}

#[derive(Clone, Debug, Default, Hash)]
enum State {
    /// The vHBA is not assigned to this director, or its assignment has ended.
    #[default]
    Idle,
    /// The vHBA is assigned, but this director has no usable lease.
    Lapsed,
    /// There is no session. The next login waits until the time `until`, and for a confirmation.
    Away {
        until: Moment,
        confirmed: bool,
    },
    /// A login is due, and waits for [`Event::Attaching`].
    AwaitingServer,
    LoggingIn,
    Open(Fence),
    /// Being released, and waiting for commands in flight.
    Finishing {
        deadline: Moment,
    },
    LoggingOut {
        deadline: Moment,
        then: Then,
    },
}

/// What to do after a logout.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Then {
    Release,
    LogIn,
}

/// Omits the times, which affect no decision: machines that differ only in their times behave identically.
impl Hash for Takeover {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        let Self { newest, assignment, lease, login, confirmation, state, fenced, drained, server, times: _ } = self;
        let fenced =
            (*drained || matches!(state, State::Finishing { .. } | State::LoggingOut { .. })).then_some(fenced);
        (newest, assignment, lease, login, confirmation, state, fenced, drained, server).hash(hasher);
    }
}

impl Takeover {
    /// Handles an event, and returns the effects to execute in order.
    pub fn on_event(&mut self, event: Event, now: Moment) -> Vec<Effect> {
        let mut effects = Vec::new();
        match event {
            Event::Assigned(assignment) => self.on_assigned(assignment, now, &mut effects),
            Event::FollowServer => self.follow_server(now, &mut effects),
            Event::Attaching(stay) => self.on_attaching(stay, now, &mut effects),
            Event::LeaseLive => self.on_lease_live(now, &mut effects),
            Event::LeaseLapsed => self.on_lease_lapsed(now, &mut effects),
            Event::Confirmed { number } if number == self.confirmation => self.on_confirmed(now, &mut effects),
            Event::Confirmed { .. } => {}
            Event::NewerEpoch(epoch) => self.on_newer_epoch(epoch, now, &mut effects),
            Event::LetGo(epoch) => self.on_let_go(epoch, now, &mut effects),
            Event::Session { login, heard } if login == self.login => self.on_heard(heard, now, &mut effects),
            Event::Session { .. } => {}
            Event::Tick => self.on_time(now, &mut effects),
        }
        effects
    }

    /// When to send [`Event::Tick`] next, unless another event arrives first.
    pub fn next_deadline(&self) -> Option<Moment> {
        let own = match &self.state {
            State::Away { until, confirmed: true } => Some(*until),
            State::Open(fence) => fence.next_deadline(),
            State::Finishing { deadline } | State::LoggingOut { deadline, .. } => Some(*deadline),
            State::Away { confirmed: false, .. } | State::AwaitingServer => None,
            State::Idle | State::Lapsed | State::LoggingIn => None,
        };
        own.into_iter().chain(self.times.next_deadline()).min()
    }

    /// The current phase, or `None` if the vHBA is neither being served nor being taken over.
    pub fn phase(&self) -> Option<Phase> {
        match &self.state {
            State::Away { .. } | State::AwaitingServer | State::LoggingIn => Some(Phase::Login),
            State::Open(fence) => Some(fence.phase()),
            State::Idle | State::Lapsed | State::Finishing { .. } | State::LoggingOut { .. } => None,
        }
    }

    /// The duration of each phase, for the failover record.
    pub fn times(&self) -> &Times {
        &self.times
    }

    fn on_assigned(&mut self, assignment: Assignment, now: Moment, effects: &mut Vec<Effect>) {
        if assignment.epoch < self.newest {
            let (named, newest) = (assignment.epoch, self.newest);
            return effects.push(Effect::Report(Report::OldEpoch { named, newest }));
        }
        if assignment.epoch == self.assigned() {
            return;
        }
        self.newest = assignment.epoch;
        self.assignment = Some(assignment);
        self.times = Times::new(now);
        self.server = Server { is_followed: self.server.is_followed, ..Server::default() };
        match self.state {
            State::Idle | State::Lapsed | State::Away { .. } | State::AwaitingServer => self.begin(now, effects),
            State::LoggingIn => {
                effects.push(Effect::Stop);
                self.begin(now, effects);
            }
            // The commit has overtaken a stand-in's fence. A logout would wait for resets that are repeated anyway.
            State::Open(ref fence) if self.server.is_followed && !fence.carries() => {
                effects.push(Effect::Stop);
                self.begin(now, effects);
            }
            State::Open(_) => {
                effects.push(Effect::Hold);
                self.log_out(Then::LogIn, now, effects);
            }
            State::Finishing { .. } => self.log_out(Then::LogIn, now, effects),
            State::LoggingOut { ref mut then, .. } => *then = Then::LogIn,
        }
    }

    fn on_lease_live(&mut self, now: Moment, effects: &mut Vec<Effect>) {
        self.lease = true;
        if matches!(self.state, State::Lapsed) {
            self.go_away(now, now, effects);
        }
    }

    fn on_lease_lapsed(&mut self, now: Moment, effects: &mut Vec<Effect>) {
        self.lease = false;
        match self.state {
            State::Idle | State::Lapsed => return,
            State::Away { .. } | State::AwaitingServer => {}
            State::LoggingIn | State::Open(_) | State::LoggingOut { then: Then::LogIn, .. } => {
                effects.push(Effect::Stop);
            }
            State::Finishing { .. } | State::LoggingOut { then: Then::Release, .. } => {
                effects.push(Effect::Stop);
                return self.release(now, effects);
            }
        }
        self.times.restart(now);
        self.state = State::Lapsed;
    }

    fn on_confirmed(&mut self, now: Moment, effects: &mut Vec<Effect>) {
        match &mut self.state {
            State::Away { confirmed, .. } => {
                *confirmed = true;
                self.log_in_if_due(now, effects);
            }
            State::Open(_) => self.in_fence(now, effects, |fence, context| fence.on_confirmed(context)),
            State::Idle | State::Lapsed | State::AwaitingServer | State::LoggingIn => {}
            State::Finishing { .. } | State::LoggingOut { .. } => {}
        }
    }

    fn on_newer_epoch(&mut self, epoch: Epoch, now: Moment, effects: &mut Vec<Effect>) {
        if epoch <= self.newest {
            return;
        }
        self.newest = epoch;
        if self.has_connection() {
            effects.push(Effect::Stop);
        }
        self.times.leave(now);
        self.state = State::Idle;
    }

    fn on_let_go(&mut self, epoch: Epoch, now: Moment, effects: &mut Vec<Effect>) {
        if epoch < self.newest {
            let (named, newest) = (epoch, self.newest);
            return effects.push(Effect::Report(Report::OldEpoch { named, newest }));
        }
        if epoch != self.assigned() {
            return;
        }
        match &self.state {
            State::Idle | State::Lapsed | State::Away { .. } | State::AwaitingServer => self.release(now, effects),
            State::LoggingIn => {
                effects.push(Effect::Stop);
                self.release(now, effects);
            }
            State::Open(fence) => {
                effects.push(Effect::Hold);
                if fence.has_commands() {
                    self.times.leave(now);
                    self.state = State::Finishing { deadline: now + FINISH_WITHIN };
                } else {
                    self.log_out(Then::Release, now, effects);
                }
            }
            &State::LoggingOut { deadline, .. } => self.state = State::LoggingOut { deadline, then: Then::Release },
            State::Finishing { .. } => {}
        }
    }

    fn on_time(&mut self, now: Moment, effects: &mut Vec<Effect>) {
        if let Some((phase, waited)) = self.times.slow(now) {
            effects.push(Effect::Report(Report::Slow { phase, waited }));
        }
        match self.state {
            State::Away { .. } => self.log_in_if_due(now, effects),
            State::Open(ref fence) if fence.given_up_at().is_some_and(|it| now >= it) => {
                effects.push(Effect::Stop);
                self.on_lost(now, effects);
            }
            State::Open(_) => self.in_fence(now, effects, |fence, context| fence.on_time(context)),
            State::Finishing { deadline } if now >= deadline => {
                effects.push(Effect::Report(Report::Unfinished));
                self.log_out(Then::Release, now, effects);
            }
            State::LoggingOut { deadline, then } if now >= deadline => {
                effects.extend([Effect::Report(Report::LogoutUnanswered), Effect::Stop]);
                self.on_logged_out(then, now, effects);
            }
            State::Idle | State::Lapsed | State::AwaitingServer | State::LoggingIn => {}
            State::Finishing { .. } | State::LoggingOut { .. } => {}
        }
    }

    fn assigned(&self) -> Epoch {
        self.assignment.as_ref().map_or(Epoch(0), |it| it.epoch)
    }

    fn has_connection(&self) -> bool {
        match self.state {
            State::Idle | State::Lapsed | State::Away { .. } | State::AwaitingServer => false,
            State::LoggingIn | State::Open(_) | State::Finishing { .. } | State::LoggingOut { .. } => true,
        }
    }
}

#[cfg(test)]
mod tests;
