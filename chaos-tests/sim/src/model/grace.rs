//! A model of a release during a [quorum grace](twinrail_failover::grace). It has a leader with its majority, a director
//! that may be cut off for any time, and the profile's old server. It uses the product's [`GraceHolder`], [`Consents`],
//! [`Releases`] and [`Grantor`].
//!
//! Planned moves, forced moves, live moves and takeovers by a spare all end with this release. The director may serve
//! frames and commands, and grant permits, for as long as it has a lease. Time advances in ticks of one second.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use stateright::{Model, Property as Checked};
use twinrail_failover::Moment;
use twinrail_failover::agent::{AssignedProfile, Assignment, Phase};
use twinrail_failover::grace::{Boot, Consents, GraceHolder, Request};
use twinrail_failover::lease::{Grantor, LEASE, grantor_wait};
use twinrail_failover::release::{Graces, Releases, Releasing};
use twinrail_harness::Named;
use twinrail_proto::domain::Revision;

use super::names::{director, profile, server};
use super::properties::{Event, Property, Seen};
use super::rules::Rule;
use super::story::Told;

const GRACE: Duration = Duration::from_secs(2);
const START: Moment = Moment::from_millis(100_000);
const TICK: Duration = Duration::from_secs(1);
/// The revisions of the profile before and during the release.
const ACTIVE: Revision = Revision(1);
const RELEASING: Revision = Revision(2);

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct GraceBounds {
    pub ticks: u8,
    pub quorum_leases: u8,
    pub server_leases: u8,
    pub director_restarts: u8,
    pub power_cuts: u8,
}

#[derive(Clone, Debug)]
pub struct GraceModel {
    pub bounds: GraceBounds,
    pub off: Option<Rule>,
    pub seen: Seen,
}

#[derive(Clone, Debug, Hash)]
#[expect(clippy::derived_hash_with_manual_eq, reason = "states are equal when their hashes are")]
pub struct State {
    now: Moment,
    left: GraceBounds,
    log: Vec<Entry>,
    grantor: Grantor,
    releases: Releases,
    /// The profile may start on its next server.
    is_complete: bool,
    director: Director,
    server: Server,
}

#[derive(Clone, Copy, Debug, Default, Hash)]
struct Entry {
    is_releasing: bool,
    is_confirmed_off: bool,
}

#[derive(Clone, Debug, Default, Hash)]
struct Director {
    /// An index into the log.
    applied: usize,
    holder: GraceHolder,
    /// The end of its last lease of either kind.
    serves_until: Moment,
    /// A quorum lease in flight: when it was requested, and the last entry at that time.
    grant: Option<(Moment, usize)>,
    /// When the server lease in flight was requested.
    consent: Option<Moment>,
}

#[derive(Clone, Debug, Hash)]
struct Server {
    is_on: bool,
    boot: Boot,
    /// It is on the server's disk, so it survives a power cut.
    has_released: bool,
    consents: Consents,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Action {
    Tick,
    Release,
    ConfirmOff,
    ClearConfirmation,
    Apply,
    Report,
    RequestQuorumLease,
    TakeQuorumLease,
    RequestServerLease,
    TakeServerLease,
    RestartDirector,
    Acknowledge,
    PowerOff,
    PowerOn,
}

impl State {
    fn newest(&self) -> Entry {
        self.log[self.log.len() - 1]
    }

    fn shown(&self) -> Entry {
        self.log[self.director.applied]
    }

    /// The grace as the director knows it.
    fn grace(&self) -> Duration {
        if self.shown().is_releasing || self.shown().is_confirmed_off { Duration::ZERO } else { GRACE }
    }

    fn serves_old_server(&self) -> bool {
        let has_profile = self.server.is_on && !self.server.has_released;
        has_profile && !self.shown().is_releasing && self.now < self.director.serves_until
    }

    /// The agent attaches to the director, and accepts its assignment unless it knows better.
    fn attach(&mut self) {
        self.director.holder.on_boot(server(0), Some(self.server.boot), self.now);
        let is_releasing = self.server.has_released || self.shown().is_releasing;
        self.assign(is_releasing);
    }

    fn assign(&mut self, is_releasing: bool) {
        let (revision, phase) = if is_releasing { (RELEASING, Phase::Releasing) } else { (ACTIVE, Phase::Active) };
        let profiles = vec![AssignedProfile { profile: profile().clone(), revision, phase, adapters: Vec::new() }];
        let assignment = Assignment { from: director(0).clone(), founded: 0, revision, profiles };
        self.server.consents.on_assignment(&assignment, |_| false);
        self.server.has_released = is_releasing;
    }

    fn request_quorum_lease(&mut self) {
        self.grantor.on_granted(director(0), self.now);
        self.director.grant = Some((self.now, self.log.len() - 1));
    }

    fn take_quorum_lease(&mut self) {
        let Some((asked_at, _)) = self.director.grant.take() else { return };
        self.director.holder.on_quorum_lease(asked_at, asked_at + LEASE);
        self.director.serves_until = self.director.serves_until.max(asked_at + LEASE);
    }
}

impl GraceModel {
    pub fn new(bounds: GraceBounds, off: Option<Rule>) -> Self {
        Self { bounds, off, seen: Seen::default() }
    }

    fn without(&self, rule: Rule) -> bool {
        self.off == Some(rule)
    }

    fn request_server_lease(state: &mut State) {
        let request = Request {
            asked_at: state.now,
            profiles: BTreeMap::from([(profile().clone(), ACTIVE)]),
            ..Request::default()
        };
        // What the server remembers of a request concerns only vHBAs.
        let consent = state.server.consents.clone().on_request(director(0), &request, LEASE, state.now);
        state.director.consent = consent.profiles.contains_key(profile()).then_some(consent.asked_at);
    }

    fn take_server_lease(&self, state: &mut State) {
        let Some(asked_at) = state.director.consent.take() else { return };
        match state.director.holder.server_lease(server(0), state.grace(), asked_at, LEASE, state.now) {
            Some(until) if until > state.director.serves_until => {
                self.seen.note(Event::ServerLease);
                state.director.serves_until = until;
            }
            Some(_) => {}
            None => self.seen.note(Event::ConsentIgnored),
        }
    }

    fn restart_director(&self, state: &mut State) {
        let before = std::mem::take(&mut state.director);
        if self.without(Rule::LeaseAfterStart) {
            state.director.holder = before.holder;
        }
        if state.server.is_on {
            state.attach();
        }
    }

    /// The leader completes the release as early as it may.
    fn decide(&self, state: &mut State) {
        let Entry { is_releasing, is_confirmed_off } = state.newest();
        if !is_releasing || state.is_complete {
            return;
        }
        let releasing = Releasing { profile: profile().clone(), from: server(0).clone(), revision: RELEASING };
        state.releases.sync(vec![releasing], BTreeSet::from([director(0).clone()]), state.now);
        if !self.without(Rule::GraceWait) {
            let directors = BTreeMap::from([(director(0).clone(), GRACE)]);
            state.releases.set_graces(profile(), Graces { directors, server_is_off: is_confirmed_off }, state.now);
        }
        state.is_complete = !state.releases.tick(&state.grantor, state.now).is_empty();
        if state.is_complete && !state.server.has_released && !state.shown().is_releasing {
            self.seen.note(if has_outlasted_grace(state) {
                Event::MovedAfterGrace
            } else {
                Event::MovedByConfirmation
            });
        }
    }
}

fn has_outlasted_grace(state: &State) -> bool {
    state.now >= state.grantor.ends_at(director(0)) + grantor_wait(GRACE)
}

impl Model for GraceModel {
    type State = State;
    type Action = Action;

    /// The director knows the server's boot, and has just received a quorum lease.
    fn init_states(&self) -> Vec<State> {
        let mut state = State {
            now: START,
            left: self.bounds,
            log: vec![Entry::default()],
            grantor: Grantor::became_leader(LEASE, START),
            releases: Releases::default(),
            is_complete: false,
            director: Director::default(),
            server: Server { is_on: true, boot: Boot(1), has_released: false, consents: Consents::default() },
        };
        state.attach();
        state.now = START + TICK;
        state.request_quorum_lease();
        state.take_quorum_lease();
        vec![state]
    }

    fn actions(&self, state: &State, actions: &mut Vec<Action>) {
        let State { left, director, server, .. } = state;
        let newest = state.newest();
        let may_ask = server.is_on && director.consent.is_none() && !state.shown().is_releasing;
        let possible = [
            (Action::Tick, left.ticks > 0),
            (Action::Release, !newest.is_releasing),
            (Action::ConfirmOff, !server.is_on && !newest.is_confirmed_off),
            (Action::ClearConfirmation, server.is_on && newest.is_confirmed_off),
            (Action::Apply, director.applied + 1 < state.log.len()),
            (Action::Report, state.shown().is_releasing && !state.is_complete),
            (Action::RequestQuorumLease, left.quorum_leases > 0 && director.grant.is_none()),
            (Action::TakeQuorumLease, director.grant.is_some_and(|(_, commit)| director.applied >= commit)),
            (Action::RequestServerLease, left.server_leases > 0 && may_ask),
            (Action::TakeServerLease, director.consent.is_some()),
            (Action::RestartDirector, left.director_restarts > 0),
            (Action::Acknowledge, server.is_on && newest.is_releasing && !state.is_complete),
            (Action::PowerOff, server.is_on && left.power_cuts > 0),
            (Action::PowerOn, !server.is_on),
        ];
        actions.extend(possible.into_iter().filter_map(|(action, is_possible)| is_possible.then_some(action)));
    }

    fn next_state(&self, before: &State, action: Action) -> Option<State> {
        let mut state = before.clone();
        let newest = state.newest();
        match action {
            Action::Tick => (state.now, state.left.ticks) = (state.now + TICK, state.left.ticks - 1),
            Action::Release => state.log.push(Entry { is_releasing: true, ..newest }),
            Action::ConfirmOff => state.log.push(Entry { is_confirmed_off: true, ..newest }),
            Action::ClearConfirmation => state.log.push(Entry { is_confirmed_off: false, ..newest }),
            Action::Apply => state.director.applied += 1,
            Action::Report => state.releases.on_applied(director(0), RELEASING),
            Action::RequestQuorumLease => {
                state.left.quorum_leases -= 1;
                state.request_quorum_lease();
            }
            Action::TakeQuorumLease => state.take_quorum_lease(),
            Action::RequestServerLease => {
                state.left.server_leases -= 1;
                Self::request_server_lease(&mut state);
            }
            Action::TakeServerLease => self.take_server_lease(&mut state),
            Action::RestartDirector => {
                state.left.director_restarts -= 1;
                self.restart_director(&mut state);
            }
            Action::Acknowledge => {
                state.assign(true);
                state.releases.on_acknowledged(profile(), server(0), RELEASING);
            }
            Action::PowerOff => (state.server.is_on, state.left.power_cuts) = (false, state.left.power_cuts - 1),
            Action::PowerOn => {
                state.server.is_on = true;
                state.server.boot.0 += u64::from(!self.without(Rule::LeaseAfterBoot));
                state.attach();
            }
        }
        self.decide(&mut state);
        Some(state)
    }

    fn properties(&self) -> Vec<Checked<Self>> {
        let one_server = |_: &Self, state: &State| !(state.is_complete && state.serves_old_server());
        let completes =
            |_: &Self, state: &State| state.is_complete || !state.newest().is_releasing || !has_outlasted_grace(state);
        let mut properties = vec![Checked::always(Property::OneServer.name(), one_server)];
        properties.extend(self.off.is_none().then(|| Checked::always(Property::ReleaseCompletes.name(), completes)));
        properties
    }
}

impl PartialEq for State {
    fn eq(&self, other: &Self) -> bool {
        super::failover::same(self, other)
    }
}

impl Told for GraceModel {
    fn tell(_: &State, action: Action) -> String {
        let line = match action {
            Action::Tick => "a second passes",
            Action::Release => "commit: release from s1",
            Action::ConfirmOff => "commit: s1 is confirmed off",
            Action::ClearConfirmation => "commit: s1 has returned",
            Action::Apply => "d1 applies the next entry",
            Action::Report => "d1 reports that it has applied the release",
            Action::RequestQuorumLease => "the leader grants d1 a lease",
            Action::TakeQuorumLease => "the leader's grant reaches d1",
            Action::RequestServerLease => "d1 requests a server lease",
            Action::TakeServerLease => "the consent of s1 reaches d1",
            Action::RestartDirector => "d1 restarts, and forgets what it had applied",
            Action::Acknowledge => "s1 acknowledges the release",
            Action::PowerOff => "s1 loses power",
            Action::PowerOn => "s1 boots, and attaches to d1",
        };
        line.to_owned()
    }
}
