//! The frames of the model's vNIC, between a server and the LAN.

use super::candidate::floor;
use super::failover::Failover;
use super::properties::{Event, Property};
use super::rules::Rule;
use super::state::{Down, Entry, Epoch, Id, State, Up};

impl Failover {
    pub(super) fn send(&self, state: &mut State, server: Id) -> bool {
        let it = state.server(server);
        // While the next home has not spoken its frames wait in the device.
        let (Some((to, epoch)), None) = (it.route(), it.agent.next_deadline()) else { return false };
        let frame = Up { server, director: to, epoch, late: epoch < it.newest, let_go: false };
        if state.ups.contains(&frame) {
            return false;
        }
        if it.choice.is_some_and(|it| it.inherited) {
            self.seen.note(Event::SentWithoutAgent);
        }
        state.ups.push(frame);
        state.ups.sort_unstable();
        if !state.record.iter().any(|it| it.epoch == epoch && self.is_candidate(it, to)) {
            self.violate(state, Property::Following);
        }
        went_on(state, server, epoch);
        true
    }

    pub(super) fn pass_up(&self, state: &mut State, frame: usize) {
        let frame = state.ups.remove(frame);
        let Up { server, director, epoch, .. } = frame;
        if !self.has_lease(state, director) {
            return self.seen.note(Event::NoLease);
        }
        if !self.admits(state, director, server, epoch) {
            return self.seen.note(Event::Refused);
        }
        self.note_passed(state, frame);
        if self.bounds.lan {
            state.lan_port = director;
        }
        let moved = has_moved(state, server, epoch);
        if moved && frame.let_go {
            self.seen.note(Event::UnderWayMove);
        }
        if frame.late || (moved && !frame.let_go) || epoch < floor(state, director) {
            self.violate(state, Property::LanOrder);
        }
        self.check_carrier(state, director, server, epoch);
        if let Some(following) = &mut state.director_mut(director).following {
            (following.epoch, following.chosen) = (following.epoch.max(epoch), true);
        }
    }

    fn note_passed(&self, state: &State, frame: Up) {
        let shown = state.shown(frame.director);
        let events = [
            (Event::Passed, true),
            (Event::PassedNext, frame.epoch > 1),
            (Event::UnderWay, frame.epoch < state.server(frame.server).newest),
            (Event::PassedStandby, shown.home != frame.director),
            (Event::PassedEarly, frame.epoch > shown.epoch),
            (Event::PassedFormer, frame.epoch < shown.epoch),
        ];
        events.into_iter().filter(|it| it.1).for_each(|it| self.seen.note(it.0));
    }

    /// The frame is a unicast, which a candidate sends whether it is chosen or not.
    pub(super) fn send_down(&self, state: &mut State, director: Id) -> bool {
        let told = !self.bounds.ahead || state.director(director).following.is_some();
        let (server, epoch) = (state.shown(director).server, floor(state, director));
        let frame = Down { director, server, epoch };
        if !(told && self.has_lease(state, director) && self.has_entry(state, director)) || state.downs.contains(&frame)
        {
            return false;
        }
        state.downs.push(frame);
        state.downs.sort_unstable();
        if has_moved(state, server, epoch) && state.server(server).takes(director, epoch) {
            self.violate(state, Property::ServerOrder);
        }
        self.check_carrier(state, director, server, epoch);
        true
    }

    pub(super) fn pass_down(&self, state: &mut State, frame: usize) {
        let Down { director, server, epoch } = state.downs.remove(frame);
        let it = state.server(server);
        let any = self.without(Rule::ServerEpoch) && it.route().is_some();
        if !(it.takes(director, epoch) || any) {
            return self.seen.note(Event::ServerRefused);
        }
        self.seen.note(Event::Delivered);
        if epoch < it.newest {
            self.violate(state, Property::ServerOrder);
        }
        went_on(state, server, epoch);
    }

    fn is_candidate(&self, entry: &Entry, director: Id) -> bool {
        entry.home == director || (self.bounds.ahead && entry.successor == director)
    }

    /// The record must have this server in this epoch, and this director as a candidate of it or of one beside it.
    fn check_carrier(&self, state: &mut State, director: Id, server: Id, epoch: Epoch) {
        self.check_not_prepared(state, server, epoch);
        let bound = || state.record.iter().filter(|it| it.server == server);
        let near = |it: &Entry| it.epoch.abs_diff(epoch) <= Epoch::from(self.bounds.ahead);
        if !(bound().any(|it| it.epoch == epoch) && bound().any(|it| near(it) && self.is_candidate(it, director))) {
            self.violate(state, Property::OneHome);
        }
    }
}

/// The profile has gone to another server since this epoch.
fn has_moved(state: &State, server: Id, epoch: Epoch) -> bool {
    state.newest().server != server && state.newest().epoch > epoch
}

fn went_on(state: &mut State, server: Id, epoch: Epoch) {
    let it = state.server_mut(server);
    it.newest = epoch.max(it.newest);
}
