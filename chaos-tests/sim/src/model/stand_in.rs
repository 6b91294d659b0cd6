//! A model of a vHBA during a [quorum grace](twinrail_failover::grace): two directors with the product's [`Takeover`], a
//! server that writes one block, and an array that may delay writes.
//!
//! The server may change its director at any time, which is more than `Consents` would do, and a commit may make d2 the
//! home. The array has two portal groups, so a login ends the other director's session only if it is made to. Otherwise
//! it waits until the leases have ended that the other director had when the wait began. Every confirmation is answered
//! at once, so the properties do not depend on one.

use std::collections::{BTreeSet, VecDeque};

use stateright::{Model, Property as Checked};
use twinrail_failover::takeover::{
    Assignment, Effect, Event as Input, FencedBy, Heard, Identity, LoginNumber, Lun, ResetAnswer, Stay, Takeover,
};
use twinrail_harness::Named;
use twinrail_proto::domain::{Epoch, Wwn};

use super::failover::{LATER, NOW};
use super::properties::{Event, Property, Seen};
use super::rules::Rule;
use super::story::Told;

const LUN: Lun = Lun([0, 1, 0, 0, 0, 0, 0, 0]);
const WRITES: u8 = 2;
/// Recovery needs fewer steps than this.
const HEALING_STEPS: usize = 24;

/// d1 is the home of epoch 1, and d2 of epoch 2.
type Id = usize;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct StandInBounds {
    /// The server's changes of director without a commit.
    pub switches: u8,
    pub commits: u8,
    pub logins: u8,
}

#[derive(Clone, Debug)]
pub struct StandInModel {
    pub bounds: StandInBounds,
    pub off: Option<Rule>,
    pub seen: Seen,
}

#[derive(Clone, Debug, Hash)]
#[expect(clippy::derived_hash_with_manual_eq, reason = "states are equal when their hashes are")]
pub struct State {
    left: StandInBounds,
    committed: u8,
    directors: [Director; 2],
    /// The server's current request to attach, and one from a director that it has left.
    attach: Attach,
    late_attach: Option<Attach>,
    /// The server has been admitted by the current session of its director.
    is_attached: bool,
    acknowledged: u8,
    /// The writes that the array has received but not executed, each with its director if its session still exists.
    delayed: BTreeSet<(u8, Option<Id>)>,
    block: u8,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct Attach {
    director: Id,
    epoch: u8,
    stay: u8,
}

#[derive(Clone, Debug, Default, Hash)]
struct Director {
    epoch: u8,
    /// `None`: it is neither the home nor a stand-in.
    takeover: Option<Takeover>,
    quorum_lease: Lease,
    server_lease: Lease,
    stay: Option<u8>,
    has_replaced: bool,
    login: LoginNumber,
    session: Session,
    /// A write that the server has sent to the current session.
    queued: Option<u8>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
enum Lease {
    #[default]
    None,
    /// It was requested before the other director began to wait.
    Old,
    New,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
enum Session {
    #[default]
    None,
    LoggingIn,
    Resetting,
    Admitting,
    /// The array has ended it, and the director does not know yet.
    Ended,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Action {
    Commit,
    FollowCommit,
    Switch,
    RenewQuorumLease(Id),
    RenewServerLease,
    Attach,
    LateAttach,
    LogInAndEnd(Id),
    LogInAfterWait(Id),
    Reset(Id),
    NoticeLoss(Id),
    Send,
    Forward(Id),
    Execute(u8, Option<Id>),
}

fn home(epoch: u8) -> Id {
    usize::from(epoch - 1)
}

impl State {
    fn is_stand_in(&self, id: Id) -> bool {
        home(self.directors[id].epoch) != id
    }

    /// The director's wait for the other director's leases begins again.
    fn begin_wait(&mut self, id: Id) {
        let other = &mut self.directors[1 - id];
        other.quorum_lease = other.quorum_lease.min(Lease::Old);
        other.server_lease = other.server_lease.min(Lease::Old);
        self.directors[id].has_replaced = false;
    }

    /// The session passes no more commands or responses.
    fn set_session(&mut self, id: Id, session: Session) {
        (self.directors[id].session, self.directors[id].queued) = (session, None);
        self.is_attached &= self.attach.director != id;
        self.delayed = self.delayed.iter().map(|&(value, of)| (value, of.filter(|of| *of != id))).collect();
    }

    fn go_to(&mut self, attach: Attach) {
        self.late_attach = Some(std::mem::replace(&mut self.attach, attach));
        self.is_attached = false;
    }
}

impl StandInModel {
    pub fn new(bounds: StandInBounds, off: Option<Rule>) -> Self {
        Self { bounds, off, seen: Seen::default() }
    }

    fn without(&self, rule: Rule) -> bool {
        self.off == Some(rule)
    }

    fn tell(state: &mut State, id: Id, input: Input) {
        let mut inputs = VecDeque::from([input]);
        while let Some(input) = inputs.pop_front() {
            let Some(takeover) = &mut state.directors[id].takeover else { return };
            let now = if input == Input::Tick { LATER } else { NOW };
            for effect in takeover.on_event(input, now) {
                inputs.extend(Self::run(state, id, effect));
            }
        }
    }

    fn run(state: &mut State, id: Id, effect: Effect) -> Vec<Input> {
        let login = state.directors[id].login;
        let answer = |heard| vec![Input::Session { login, heard }];
        let is_open = matches!(state.directors[id].session, Session::Resetting | Session::Admitting);
        match effect {
            Effect::LogIn { login, .. } => {
                state.directors[id].login = login;
                state.set_session(id, Session::LoggingIn);
            }
            Effect::Confirm { number } if is_open => return vec![Input::Confirmed { number }],
            Effect::Confirm { number } => return vec![Input::Confirmed { number }, Input::Tick],
            Effect::ReportLuns => return answer(Heard::LunsReported(BTreeSet::from([LUN]))),
            Effect::TestUnitReady(lun) => return answer(Heard::Ready(lun)),
            Effect::Replay(_) => return answer(Heard::Replayed),
            Effect::Admit(_) => state.directors[id].session = Session::Admitting,
            Effect::LogOut => return answer(Heard::LoggedOut),
            Effect::Hold | Effect::Stop | Effect::Released(_) => state.set_session(id, Session::None),
            Effect::ResetLun(_) | Effect::Withdraw(_) | Effect::Report(_) => {}
        }
        Vec::new()
    }

    /// Makes the director's takeover agree with its epoch and its leases.
    fn follow(&self, state: &mut State, id: Id) {
        let (is_stand_in, director) = (state.is_stand_in(id), &mut state.directors[id]);
        let has_lease = director.server_lease != Lease::None || !is_stand_in && director.quorum_lease != Lease::None;
        if is_stand_in && !has_lease {
            (director.takeover, director.stay) = (None, None);
            return state.set_session(id, Session::None);
        }
        let identity = Identity { wwpn: Wwn::new(0x5001_4380_0000_0001).expect("a valid name"), session: [1; 6] };
        let assignment = Assignment { epoch: Epoch(director.epoch.into()), identity, fenced_by: FencedBy::LunReset };
        if director.takeover.is_none() {
            director.takeover = Some(Takeover::default());
            state.begin_wait(id);
        }
        if !self.without(Rule::LoginAfterAttach) {
            Self::tell(state, id, Input::FollowServer);
        }
        Self::tell(state, id, if has_lease { Input::LeaseLive } else { Input::LeaseLapsed });
        Self::tell(state, id, Input::Assigned(assignment));
    }

    fn renew_quorum_lease(&self, state: &mut State, id: Id) {
        let director = &mut state.directors[id];
        director.quorum_lease = Lease::New;
        if std::mem::replace(&mut director.epoch, state.committed) != state.committed {
            (director.server_lease, director.stay) = (Lease::None, None);
            state.begin_wait(id);
        }
        self.follow(state, id);
    }

    fn on_attach(&self, state: &mut State, Attach { director: id, epoch, stay }: Attach) {
        if state.directors[id].epoch != epoch || state.directors[id].takeover.is_none() {
            return;
        }
        if state.directors[id].stay.replace(stay) != Some(stay) && !self.without(Rule::LoginAfterAttach) {
            state.begin_wait(id);
        }
        Self::tell(state, id, Input::Attaching(Stay(stay.into())));
    }

    fn log_in(&self, state: &mut State, id: Id, ends_other: bool) {
        let other = &mut state.directors[1 - id];
        if !ends_other {
            for lease in [&mut other.quorum_lease, &mut other.server_lease].into_iter().filter(|it| **it == Lease::Old)
            {
                *lease = Lease::None;
            }
            self.follow(state, 1 - id);
        } else if matches!(other.session, Session::Resetting | Session::Admitting) {
            self.seen.note(Event::LoginOverLogin);
            state.set_session(1 - id, Session::Ended);
        }
        state.left.logins = state.left.logins.saturating_sub(1);
        (state.directors[id].session, state.directors[id].has_replaced) = (Session::Resetting, true);
        Self::hear(state, id, Heard::LoggedIn);
    }

    fn hear(state: &mut State, id: Id, heard: Heard) {
        Self::tell(state, id, Input::Session { login: state.directors[id].login, heard });
    }

    fn step(&self, state: &mut State, action: Action) {
        let current = state.attach;
        match action {
            Action::Commit => (state.committed, state.left.commits) = (2, 0),
            Action::FollowCommit => state.go_to(Attach { director: home(2), epoch: 2, ..current }),
            Action::Switch => {
                state.left.switches -= 1;
                let stay = current.stay + u8::from(!self.without(Rule::FenceEachStay));
                state.go_to(Attach { director: 1 - current.director, stay, ..current });
            }
            Action::RenewQuorumLease(id) => self.renew_quorum_lease(state, id),
            Action::RenewServerLease => {
                state.directors[current.director].server_lease = Lease::New;
                self.follow(state, current.director);
            }
            Action::Attach => {
                self.on_attach(state, current);
                let director = &state.directors[current.director];
                state.is_attached = director.session == Session::Admitting && director.epoch == current.epoch;
            }
            Action::LateAttach => {
                if let Some(late) = state.late_attach.take() {
                    self.on_attach(state, late);
                }
            }
            Action::LogInAndEnd(id) => self.log_in(state, id, true),
            Action::LogInAfterWait(id) => self.log_in(state, id, false),
            Action::Reset(id) => {
                state.delayed.clear();
                Self::hear(state, id, Heard::Reset { lun: LUN, answer: ResetAnswer::Complete });
            }
            Action::NoticeLoss(id) => Self::hear(state, id, Heard::Lost),
            Action::Send => state.directors[current.director].queued = Some(state.acknowledged + 1),
            Action::Forward(id) => state.delayed.extend(state.directors[id].queued.take().map(|it| (it, Some(id)))),
            Action::Execute(value, of) => {
                state.delayed.remove(&(value, of));
                state.block = value;
                if state.is_attached && of == Some(current.director) {
                    state.acknowledged = state.acknowledged.max(value);
                }
            }
        }
    }

    /// Whether the server is admitted once the faults end. Only a director that lacks the commit gets a quorum lease.
    fn heals(&self, state: &State) -> bool {
        let mut state = state.clone();
        if state.committed > state.attach.epoch {
            self.step(&mut state, Action::FollowCommit);
        }
        let id = state.attach.director;
        if state.directors[id].epoch < state.committed {
            self.step(&mut state, Action::RenewQuorumLease(id));
        }
        self.step(&mut state, Action::RenewServerLease);
        for _ in 0..HEALING_STEPS {
            self.step(&mut state, Action::Attach);
            match state.directors[id].session {
                Session::Admitting => return state.is_attached,
                Session::LoggingIn => self.step(&mut state, Action::LogInAndEnd(id)),
                Session::Resetting => self.step(&mut state, Action::Reset(id)),
                Session::Ended => self.step(&mut state, Action::NoticeLoss(id)),
                Session::None => {}
            }
        }
        false
    }

    fn director_actions(&self, state: &State, id: Id) -> [(Action, bool); 6] {
        let director = &state.directors[id];
        let may_log_in = director.session == Session::LoggingIn && state.left.logins > 0;
        let may_wait = !state.is_stand_in(id) || director.has_replaced || self.without(Rule::StandInEndsSession);
        // A quorum lease does nothing for a director that is not the home, except that it applies the commit.
        let needs_quorum = director.epoch < state.committed || !state.is_stand_in(id);
        [
            (Action::RenewQuorumLease(id), needs_quorum),
            (Action::LogInAndEnd(id), may_log_in),
            (Action::LogInAfterWait(id), may_log_in && may_wait),
            (Action::Reset(id), director.session == Session::Resetting),
            (Action::NoticeLoss(id), director.session == Session::Ended),
            (Action::Forward(id), director.queued.is_some()),
        ]
    }
}

impl Model for StandInModel {
    type State = State;
    type Action = Action;

    /// d1 serves the server under a quorum lease.
    fn init_states(&self) -> Vec<State> {
        let mut state = State {
            left: self.bounds,
            committed: 1,
            directors: [0; 2].map(|_| Director { epoch: 1, ..Director::default() }),
            attach: Attach { director: 0, epoch: 1, stay: 0 },
            late_attach: None,
            is_attached: false,
            acknowledged: 0,
            delayed: BTreeSet::new(),
            block: 0,
        };
        use Action::{Attach as Ask, LogInAndEnd, RenewQuorumLease, Reset};
        for action in [RenewQuorumLease(0), Ask, LogInAndEnd(0), Reset(0), Ask] {
            self.step(&mut state, action);
        }
        assert!(state.is_attached, "the first home admits its server");
        vec![State { left: self.bounds, ..state }]
    }

    fn actions(&self, state: &State, actions: &mut Vec<Action>) {
        let Attach { director: id, epoch, .. } = state.attach;
        let is_in_flight = state.directors[id].queued.is_some() || state.delayed.iter().any(|(_, of)| *of == Some(id));
        let of_server = [
            (Action::Commit, state.left.commits > 0),
            (Action::FollowCommit, state.committed > epoch),
            (Action::Switch, state.left.switches > 0),
            (Action::RenewServerLease, state.directors[id].epoch == epoch),
            (Action::Attach, !state.is_attached),
            (Action::LateAttach, state.late_attach.is_some()),
            (Action::Send, state.is_attached && !is_in_flight && state.acknowledged < WRITES),
        ];
        let possible = of_server.into_iter().chain((0..2).flat_map(|id| self.director_actions(state, id)));
        actions.extend(possible.filter_map(|(action, is_possible)| is_possible.then_some(action)));
        actions.extend(state.delayed.iter().map(|&(value, of)| Action::Execute(value, of)));
    }

    fn next_state(&self, before: &State, action: Action) -> Option<State> {
        let mut state = before.clone();
        self.step(&mut state, action);
        match action {
            Action::Forward(id) if state.is_stand_in(id) => self.seen.note(Event::StandInWrite),
            Action::Reset(_) if !before.delayed.is_empty() => self.seen.note(Event::ResetKills),
            Action::Execute(_, None) => self.seen.note(Event::LateWrite),
            _ => {}
        }
        Some(state)
    }

    fn properties(&self) -> Vec<Checked<Self>> {
        let blocks = Checked::always(Property::Blocks.name(), |_, state: &State| state.block >= state.acknowledged);
        let serves = Checked::always(Property::Serves.name(), Self::heals);
        if self.off.is_some() { vec![blocks] } else { vec![blocks, serves] }
    }
}

impl PartialEq for State {
    fn eq(&self, other: &Self) -> bool {
        super::failover::same(self, other)
    }
}

impl Told for StandInModel {
    fn tell(state: &State, action: Action) -> String {
        let name = |id: Id| super::names::director(id as u8);
        let chosen = name(state.attach.director);
        match action {
            Action::Commit => "commit: d2 is the home in epoch 2".to_owned(),
            Action::FollowCommit => "s1 follows epoch 2".to_owned(),
            Action::Switch => format!("s1 leaves {chosen} without a commit"),
            Action::RenewQuorumLease(id) => format!("{} gets a quorum lease", name(id)),
            Action::RenewServerLease => format!("{chosen} gets a server lease"),
            Action::Attach => format!("s1 asks {chosen} to attach"),
            Action::LateAttach => "an earlier request to attach arrives".to_owned(),
            Action::LogInAndEnd(id) => format!("{} logs in, and ends any other session", name(id)),
            Action::LogInAfterWait(id) => format!("{} waits for the leases of {}, and logs in", name(id), name(1 - id)),
            Action::Reset(id) => format!("{} resets the LUN", name(id)),
            Action::NoticeLoss(id) => format!("{} learns that its session has ended", name(id)),
            Action::Send => format!("s1 sends write {} to {chosen}", state.acknowledged + 1),
            Action::Forward(id) => format!("{} forwards its write", name(id)),
            Action::Execute(value, Some(id)) => format!("the array executes write {value} of {}", name(id)),
            Action::Execute(value, None) => format!("the array executes write {value} of an ended session"),
        }
    }
}
