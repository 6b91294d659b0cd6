//! The server's side of the switch ahead of the commit: the candidate that its kernel sends by.
//!
//! Beacons are not in the model. A server may have heard each candidate for any time, or not at all, and
//! [`twinrail_failover::ahead::choose`] decides on that.

use std::time::Duration;

use twinrail_failover::ahead::{HOME, RETURN_AFTER, STEADY, choose};

use super::failover::Failover;
use super::following::known;
use super::names::{self, VNIC};
use super::properties::Event;
use super::rules::Rule;
use super::state::{Choice, DIRECTORS, Id, State};

/// One of each kind of time that `choose` tells apart.
const HEARD: [Option<Duration>; 4] = [None, Some(Duration::ZERO), Some(STEADY), Some(RETURN_AFTER)];

impl Choice {
    pub(super) fn is_ahead(&self) -> bool {
        self.chosen != self.candidates[HOME]
    }

    /// The choice is kept by name, because a new list gives the places to other directors.
    fn next(&self, heard_for: [Option<Duration>; 2]) -> Id {
        let place = self.candidates.iter().position(|it| *it == self.chosen);
        self.candidates[choose(place.unwrap_or(self.candidates.len()), &heard_for)]
    }
}

impl Failover {
    /// The directors that a server may switch to now.
    pub(super) fn switches(&self, state: &State, server: Id) -> Vec<Id> {
        let Some(choice) = state.server(server).choice.filter(|it| !it.inherited) else { return Vec::new() };
        let chooses = |to| HEARD.iter().any(|&home| HEARD.iter().any(|&other| choice.next([home, other]) == to));
        (0..DIRECTORS).filter(|&to| to != choice.chosen && (self.without(Rule::Successors) || chooses(to))).collect()
    }

    /// What a server chooses when it has heard every beacon for long.
    pub(super) fn calm_choice(state: &State, server: Id) -> Option<Id> {
        let choice = state.server(server).choice?;
        let heard_for = |id| (state.director(id).alive && state.director(id).lease).then_some(RETURN_AFTER);
        Some(choice.next(choice.candidates.map(heard_for)))
    }

    pub(super) fn switch(&self, state: &mut State, server: Id, to: Id) {
        let Some(choice) = state.server(server).choice else { return };
        let choice = Choice { chosen: to, before: Some(choice.chosen), ..choice };
        self.seen.note(if choice.is_ahead() { Event::Ahead } else { Event::Returned });
        set_choice(state, server, choice);
    }

    /// The agent gives its route to the kernel.
    pub(super) fn steer(&self, state: &mut State, server: Id) {
        let it = state.server_mut(server);
        let Some((home, epoch)) = known(it.agent.routes(), VNIC) else {
            it.choice = None;
            return;
        };
        // A vNIC keeps its choice while it waits for the next epoch.
        if it.agent.waiting().any(|it| it == VNIC) {
            return;
        }
        let candidates = [home, names::id(&it.agent.successors(VNIC)[0])];
        it.newest = epoch.max(it.newest);
        match it.choice.as_mut().filter(|it| !it.inherited) {
            Some(choice) if choice.epoch == epoch => return choice.candidates = candidates,
            Some(choice) if choice.is_ahead() => {
                self.seen.note(if choice.chosen == home { Event::AheadConfirmed } else { Event::AheadOverruled });
            }
            _ => {}
        }
        set_choice(state, server, Choice { epoch, candidates, chosen: home, before: None, inherited: false });
    }
}

/// It has a new number, which no director has heard yet.
fn set_choice(state: &mut State, server: Id, choice: Choice) {
    state.server_mut(server).choice = Some(choice);
    state.directors.iter_mut().flat_map(|it| &mut it.following).for_each(|it| it.newest_number = false);
}
