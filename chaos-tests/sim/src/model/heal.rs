//! Recovery after faults end: all messages in flight arrive, dead machines restart, and every request gets a response.
//! The order is fixed, and each step is a step of the model.

use std::collections::HashSet;
use std::sync::{Arc, RwLock};

use super::action::Action;
use super::failover::{Failover, hash_of};
use super::properties::Seen;
use super::state::{DIRECTORS, Id, State};

/// Healing must finish within this many steps.
const STEPS: usize = 300;

/// States from which it is known that they heal: the ways join soon.
#[derive(Clone, Debug, Default)]
pub struct Healed {
    known: Arc<[RwLock<HashSet<u64>>; 16]>,
    /// What happens on the way is not what the model was asked to look for.
    aside: Seen,
}

impl Healed {
    fn contains(&self, hash: u64) -> bool {
        self.shard(hash).read().expect("nobody panics while holding it").contains(&hash)
    }

    fn insert(&self, hash: u64) {
        self.shard(hash).write().expect("nobody panics while holding it").insert(hash);
    }

    fn shard(&self, hash: u64) -> &RwLock<HashSet<u64>> {
        &self.known[(hash >> 60) as usize]
    }
}

/// Who comes back when faults end.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum End {
    Everybody,
    /// The dead stay dead, the leader gives what they had to others; and a server that is to let go says nothing.
    TheLiving,
}

impl Failover {
    /// The state in which healing reaches a home that serves, or `None` if it never does.
    pub fn heal(&self, state: &State, end: End) -> Option<State> {
        let (aside, mut passed, mut last) = (self.aside(), Vec::new(), state.clone());
        for _ in 0..STEPS {
            if self.serves(&last) {
                return Some(last);
            }
            passed.push(hash_of(&last));
            last = aside.next_of_healing(&last, end, &passed)?;
        }
        None
    }

    pub(super) fn heals(&self, state: &State) -> bool {
        let some_dead = state.directors.iter().any(|it| !it.alive);
        state.violated.is_some()
            || self.heals_to(state, End::Everybody) && (!some_dead || self.heals_to(state, End::TheLiving))
    }

    fn heals_to(&self, state: &State, end: End) -> bool {
        let key = |hash: u64| hash_of(&(hash, end == End::TheLiving));
        let (aside, mut passed, mut last) = (self.aside(), Vec::new(), state.clone());
        for _ in 0..STEPS {
            let hash = hash_of(&last);
            if self.healed.contains(key(hash)) || self.serves(&last) {
                passed.push(hash);
                passed.into_iter().for_each(|it| self.healed.insert(key(it)));
                return true;
            }
            passed.push(hash);
            let Some(next) = aside.next_of_healing(&last, end, &passed) else { return false };
            last = next;
        }
        false
    }

    fn aside(&self) -> Self {
        Self { seen: self.healed.aside.clone(), ..self.clone() }
    }

    /// After the first step that leads to where the way has not been yet.
    fn next_of_healing(&self, state: &State, end: End, passed: &[u64]) -> Option<State> {
        let mut actions: Vec<Action> = self.possible(state);
        if end == End::TheLiving {
            actions.retain(|it| !matches!(it, Action::Restart(_) | Action::Acknowledge(_)));
            let living = (0..DIRECTORS).find(|it| state.director(*it).alive);
            if !state.director(state.newest().home).alive {
                return self.after(state, Action::ChangeHome(living?));
            }
        }
        actions.retain(|it| match *it {
            Action::Switch { server, to } => Self::calm_choice(state, server) == Some(to),
            other => rank(other).is_some(),
        });
        actions.sort_by_key(|it| rank(*it));
        let mut next = actions.into_iter().filter_map(|action| self.after(state, action));
        next.find(|it| !passed.contains(&hash_of(it)))
    }

    /// The home of the record has a lease, its server follows it; and the disk is admitted with nothing left to do.
    pub fn serves(&self, state: &State) -> bool {
        let entry = state.newest();
        let it = state.director(entry.home);
        let home = it.alive && it.lease && it.applied == state.last();
        let guest_waits = entry.prepared.is_some_and(|it| state.resumed.contains(&it));
        if !home || entry.releasing_to.is_some() || guest_waits {
            return false;
        }
        (!self.bounds.vnic || self.frames_serve(state, entry.server))
            && (!self.bounds.vhba || disk_serves(state, entry.server))
    }

    fn frames_serve(&self, state: &State, server: Id) -> bool {
        let (entry, it) = (state.newest(), state.server(server));
        let at_home = it.route() == Some((entry.home, entry.epoch)) && it.agent.next_deadline().is_none();
        at_home && (!self.bounds.ahead || candidates_agree(state)) && (!self.bounds.lan || lan_agrees(state))
    }
}

/// An agent runs the choice, each candidate has its word for the newest epoch, and the home alone is chosen.
fn candidates_agree(state: &State) -> bool {
    let entry = state.newest();
    let told = |id| state.director(id).following.map(|it| (it.epoch, it.chosen));
    let standby = !state.director(entry.successor).alive || told(entry.successor) == Some((entry.epoch, false));
    let has_agent = state.server(entry.server).choice.is_some_and(|it| !it.inherited);
    has_agent && standby && told(entry.home) == Some((entry.epoch, true))
}

/// The vNIC need not send anything for this.
fn lan_agrees(state: &State) -> bool {
    state.lan_port == state.newest().home && state.directors.iter().all(|it| !it.announces)
}

fn disk_serves(state: &State, server: Id) -> bool {
    let (entry, it) = (state.newest(), state.server(server));
    let Some(vhba) = &state.director(entry.home).vhba else { return false };
    let admitted = vhba.admitted && vhba.session.is_some_and(|it| state.storage.sessions.contains(&it));
    let attached = it.attached.is_some_and(|it| it.home == entry.home && Some(it.session) == vhba.session);
    admitted && attached && it.outstanding.is_none()
}

/// What comes first. None: a fault, or something new.
fn rank(action: Action) -> Option<u8> {
    match action {
        Action::Restart(_) => Some(0),
        Action::Apply(_) => Some(1),
        Action::TakeGrant(_) => Some(2),
        Action::Round(_) => Some(3),
        Action::FromArray(_) => Some(4),
        Action::AtArray(_) => Some(5),
        Action::Execute(_) | Action::FinishReset(_) => Some(6),
        Action::PassCommand(_) | Action::PassCompletion(_) => Some(7),
        Action::Assign { director, .. } => Some(8 + director.min(DIRECTORS)),
        Action::Follow(_) | Action::Switch { .. } => Some(20),
        Action::Acknowledge(_) | Action::LookAtRelease | Action::RequestSwitch(_) => Some(21),
        Action::Attach(_) => Some(22),
        Action::Retry(_) => Some(23),
        Action::Hear(word) if !word.late => Some(24),
        Action::PassUp(_) => Some(25),
        Action::Announce(_) => Some(26),
        _ => None,
    }
}
