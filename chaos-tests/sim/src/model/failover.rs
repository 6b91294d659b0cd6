//! The model of a failover and of a move: what each action does.

use std::collections::BTreeSet;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::Arc;

use twinrail_failover::Moment;
use twinrail_failover::lease::{Grantor, LEASE};
use twinrail_failover::release::Releasing;
use twinrail_failover::takeover::Event as Told;
use twinrail_proto::domain::{Name, Revision};

use super::action::Action;
use super::bounds::Bounds;
use super::following::new_server;
use super::heal::Healed;
use super::names;
use super::properties::{Event, Property, Seen};
use super::rules::Rule;
use super::state::{DIRECTORS, Director, Entry, Grant, Id, Spent, State, Storage};

/// The model within its bounds, with at most one rule switched off.
#[derive(Clone, Debug)]
pub struct Failover {
    pub bounds: Bounds,
    pub off: Option<Rule>,
    /// This property alone counts.
    pub only: Option<Property>,
    pub seen: Seen,
    pub healed: Healed,
}

/// When everything happens. Waits are over when the model says so, not when a clock does.
pub(super) const NOW: Moment = Moment::from_millis(0);
/// Later than every deadline that was set at [`NOW`].
pub(super) const LATER: Moment = Moment::from_millis(60_000);

impl Failover {
    pub fn new(bounds: Bounds, off: Option<Rule>, only: Option<Property>) -> Self {
        Self { bounds, off, only, seen: Seen::default(), healed: Healed::default() }
    }

    pub(super) fn without(&self, rule: Rule) -> bool {
        self.off == Some(rule)
    }

    /// The number of directors that take steps of their own.
    pub(super) fn lagging(&self) -> Id {
        if self.bounds.only_home_lags { 1 } else { DIRECTORS }
    }

    pub(super) fn violate(&self, state: &mut State, property: Property) {
        if self.only.is_none_or(|it| it == property) && state.violated.is_none() {
            state.violated = Some(property);
        }
    }

    /// Nothing has happened yet: d1 is the home of what s1 has, and nobody knows it.
    pub(super) fn beginning(&self) -> State {
        let entry = Entry { home: 0, successor: next(0), epoch: 1, server: 0, releasing_to: None, prepared: None };
        let director = Director {
            alive: true,
            applied: 0,
            lease: false,
            grant: None,
            vhba: None,
            following: None,
            announces: false,
        };
        let mut state = State {
            record: vec![entry],
            releases: Arc::default(),
            directors: [director.clone(), director.clone(), director],
            servers: (0..self.bounds.servers).map(|_| new_server()).collect(),
            ups: Vec::new(),
            downs: Vec::new(),
            lan_port: 0,
            storage: Storage::default(),
            resumed: BTreeSet::new(),
            spent: Spent::default(),
            violated: None,
        };
        (0..3).for_each(|director| self.enforce(&mut state, director));
        state
    }

    /// None: nothing changes.
    pub(super) fn after(&self, before: &State, action: Action) -> Option<State> {
        let mut state = before.clone();
        let mut changed = true;
        match action {
            Action::ChangeHome(to) => self.change_home(&mut state, to),
            Action::ChangeSuccessor(to) => self.change_successor(&mut state, to),
            Action::Release(to) => self.release(&mut state, to),
            Action::LookAtRelease => changed = self.look_at_release(&mut state),
            Action::Acknowledge(server) => changed = acknowledge(&mut state, server),
            Action::Prepare(to) => self.prepare(&mut state, to),
            Action::Cancel => self.commit(&mut state, Entry { prepared: None, ..before.newest() }),
            Action::Resume(preparation) => changed = state.resumed.insert(preparation),
            Action::RequestSwitch(request) => changed = self.request_switch(&mut state, request),
            Action::Apply(director) => self.apply(&mut state, director, before.director(director).applied + 1),
            Action::ApplyAll(director) => self.apply(&mut state, director, before.last()),
            Action::Round(director) => self.round(&mut state, director),
            Action::TakeGrant(director) => changed = self.take_grant(&mut state, director),
            Action::Lapse(director) => self.lapse(&mut state, director),
            Action::Kill(director) => self.kill(&mut state, director),
            Action::Restart(director) => self.restart(&mut state, director),
            Action::RestartProcess(director) => self.restart_process(&mut state, director),
            Action::Announce(director) => self.announce(&mut state, director),
            Action::Assign { director, server } => changed = self.assign(&mut state, director, server),
            Action::Follow(server) => self.follow(&mut state, server),
            Action::Switch { server, to } => self.switch(&mut state, server, to),
            Action::Hear(word) => self.hear_word(&mut state, word),
            Action::RestartDaemon(server) => self.restart_daemon(&mut state, server),
            Action::RestartAgent { server, lost } => self.restart_agent(&mut state, server, lost),
            Action::Send(server) => changed = self.send(&mut state, server),
            Action::PassUp(frame) => self.pass_up(&mut state, frame),
            Action::SendDown(director) => changed = self.send_down(&mut state, director),
            Action::PassDown(frame) => self.pass_down(&mut state, frame),
            Action::AtArray(session) => changed = self.at_array(&mut state, session),
            Action::FromArray(session) => changed = self.hear_array(&mut state, session),
            Action::Execute(write) => self.execute(&mut state, write),
            Action::FinishReset(reset) => self.finish_reset(&mut state, reset),
            Action::Break(session) => self.break_session(&mut state, session),
            Action::Retry(director) => changed = self.retry(&mut state, director),
            Action::Attach(server) => changed = self.attach(&mut state, server),
            Action::Write(server) => changed = self.write(&mut state, server),
            Action::PassCommand(command) => self.pass_command(&mut state, command),
            Action::PassCompletion(completion) => self.pass_completion(&mut state, completion),
        }
        changed.then_some(state)
    }

    fn change_home(&self, state: &mut State, to: Id) {
        let entry = state.newest();
        let epoch = if self.without(Rule::Epoch) { entry.epoch } else { entry.epoch + 1 };
        state.spent.home_changes += 1;
        self.seen.note(Event::HomeChanged);
        self.commit(state, Entry { home: to, successor: next(to), epoch, ..entry });
    }

    fn change_successor(&self, state: &mut State, to: Id) {
        state.spent.list_changes += 1;
        self.commit(state, Entry { successor: to, ..state.newest() });
    }

    fn release(&self, state: &mut State, to: Id) {
        let entry = state.newest();
        state.spent.moves += 1;
        self.commit(state, Entry { releasing_to: Some(to), prepared: None, ..entry });
    }

    /// The leader's own decision, on a view of the leases that says no more than that one has certainly ended.
    fn look_at_release(&self, state: &mut State) -> bool {
        let entry = state.newest();
        let Some(to) = entry.releasing_to else { return false };
        let leases = self.leases_of(state);
        let before = Arc::clone(&state.releases);
        let due = !Arc::make_mut(&mut state.releases).tick(&leases, LATER).is_empty();
        if !(due || self.without(Rule::ReleaseWait)) {
            return !same(&before, &state.releases);
        }
        self.note_release(state);
        self.commit(state, entry.moved_to(to));
        true
    }

    fn note_release(&self, state: &State) {
        let releasing = state.newest();
        let revision = u64::from(state.last()) + 1;
        if state.server(releasing.server).acknowledged == Some(revision) {
            return self.seen.note(Event::MovedByAgent);
        }
        self.seen.note(Event::MovedUnheard);
        if state.directors.iter().any(|it| it.applied < state.last()) {
            self.seen.note(Event::MovedByLease);
        }
    }

    fn leases_of(&self, state: &State) -> Grantor {
        let mut leases = Grantor::became_leader(LEASE, NOW);
        for (id, director) in (0..).zip(&state.directors) {
            let over = !director.lease && director.grant.is_none();
            if !over || self.without(Rule::ReleaseEnds) {
                leases.on_granted(names::director(id), LATER);
            }
        }
        leases
    }

    pub(super) fn commit(&self, state: &mut State, entry: Entry) {
        if entry.epoch < state.newest().epoch {
            self.violate(state, Property::Epochs);
        }
        state.record.push(entry);
        (self.lagging()..DIRECTORS).for_each(|it| state.director_mut(it).applied = state.last());
        let revision = Revision(u64::from(state.last()) + 1);
        let releasing = entry.releasing_to.map(|_| Releasing {
            profile: names::profile().clone(),
            from: names::server(entry.server).clone(),
            revision,
        });
        let carriers = (0..DIRECTORS).filter(|it| *it == entry.home || !self.without(Rule::ReleaseAll));
        let carriers: BTreeSet<Name> = carriers.map(|it| names::director(it).clone()).collect();
        Arc::make_mut(&mut state.releases).sync(releasing.into_iter().collect(), carriers, NOW);
        if entry.releasing_to.is_none() {
            state.releases = Arc::default();
        }
        self.check_homes(state);
    }

    fn apply(&self, state: &mut State, director: Id, up_to: u8) {
        let before = state.shown(director);
        state.director_mut(director).applied = up_to;
        self.take_table(state, director, before);
        self.enforce(state, director);
    }

    /// The tables of a director are put into force.
    pub(super) fn enforce(&self, state: &mut State, director: Id) {
        if self.bounds.vhba {
            self.follow_vhba_table(state, director);
        }
        self.check_homes(state);
    }

    fn round(&self, state: &mut State, director: Id) {
        let (commit, applied) = (state.last(), state.director(director).applied);
        let it = state.director_mut(director);
        let answers = it.vhba.as_ref().and_then(|it| it.question);
        it.grant = Some(Grant { commit, answers });
        if state.newest().releasing_to.is_some() {
            let revision = Revision(u64::from(applied) + 1);
            Arc::make_mut(&mut state.releases).on_applied(names::director(director), revision);
        }
        // One that could be taken and has not been is, for frames, no other than a lease that has not begun to matter.
        if applied == commit && !self.bounds.vhba {
            self.take_grant(state, director);
        }
    }

    /// A lease says that a director may carry what its tables say: so they must be as new as the grant.
    fn take_grant(&self, state: &mut State, director: Id) -> bool {
        let it = state.director_mut(director);
        let Some(grant) = it.grant else { return false };
        if it.applied < grant.commit && !self.without(Rule::CatchUp) {
            self.seen.note(Event::GrantWaits);
            return false;
        }
        it.grant = None;
        it.lease = true;
        let former = state.directors.iter().enumerate().any(|(id, it)| {
            let shown = state.record[usize::from(it.applied)];
            it.lease && usize::from(shown.home) == id && shown.epoch < state.newest().epoch
        });
        if former && state.director(state.newest().home).lease {
            self.seen.note(Event::HomeAlive);
        }
        self.vhba_granted(state, director, grant);
        true
    }

    fn lapse(&self, state: &mut State, director: Id) {
        if self.bounds.lapses < u8::MAX {
            state.spent.lapses += 1;
        }
        let it = state.director_mut(director);
        it.grant = None;
        if std::mem::replace(&mut it.lease, false) {
            self.tell_vhba(state, director, Told::LeaseLapsed);
        }
    }

    /// The machine loses its power: nobody is told, and sessions at the array live on until somebody logs in.
    fn kill(&self, state: &mut State, director: Id) {
        state.spent.kills += 1;
        let it = state.director_mut(director);
        (it.alive, it.lease, it.grant, it.vhba) = (false, false, None, None);
        (it.following, it.announces) = (None, false);
        for it in state.storage.connections.iter_mut().filter(|it| it.director == director) {
            it.cut = true;
            it.answers.clear();
        }
        self.forget_connections(state);
    }

    /// It knows again what it knew at the beginning, and learns the rest.
    fn restart(&self, state: &mut State, director: Id) {
        let it = state.director_mut(director);
        (it.alive, it.applied) = (true, 0);
        state.director_mut(director).announces = self.bounds.lan && state.shown(director).home == director;
        self.seen.note(Event::DirectorRestarted);
        self.enforce(state, director);
    }

    /// The kernel has gone on without the process until now. The new process ends the lease that it finds there.
    fn restart_process(&self, state: &mut State, director: Id) {
        let lease = state.director(director).lease;
        self.kill(state, director);
        self.restart(state, director);
        state.director_mut(director).lease = lease && self.without(Rule::StartEndsLease);
    }

    /// In the record, and in the tables of those that are alive.
    pub(super) fn check_homes(&self, state: &mut State) {
        let committed = state.record.iter().map(|it| (it.epoch, it.home, it.server));
        let shown = (0..3).filter(|it| state.director(*it).alive).map(|it| (it, state.shown(it)));
        let shown = shown.filter(|(id, it)| it.home == *id).map(|(id, it)| (it.epoch, id, it.server));
        let all: BTreeSet<(u8, Id, Id)> = committed.chain(shown).collect();
        let epochs: BTreeSet<u8> = all.iter().map(|it| it.0).collect();
        if epochs.len() < all.len() {
            self.violate(state, Property::OneHome);
        }
    }
}

/// The successor that a new home gets. A commit may make the third director the home, and so overrule a server.
fn next(home: Id) -> Id {
    (home + 1) % DIRECTORS
}

fn acknowledge(state: &mut State, server: Id) -> bool {
    let Some(revision) = state.server(server).acknowledged else { return false };
    let name = names::server(server);
    let before = Arc::clone(&state.releases);
    Arc::make_mut(&mut state.releases).on_acknowledged(names::profile(), name, Revision(revision));
    !same(&before, &state.releases)
}

/// What the deciding code holds is compared as the checker compares states.
pub(super) fn same<T: Hash>(one: &T, other: &T) -> bool {
    hash_of(one) == hash_of(other)
}

pub(super) fn hash_of<T: Hash>(it: &T) -> u64 {
    let mut hasher = DefaultHasher::new();
    it.hash(&mut hasher);
    hasher.finish()
}
