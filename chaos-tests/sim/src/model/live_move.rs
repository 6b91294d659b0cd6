//! Live moves: preparations, the guest on the target, and its request to switch.
//!
//! The guest on the source never stops. A request stays in flight forever, so it can arrive late, repeatedly or never.

use super::action::Action;
use super::failover::Failover;
use super::properties::{Event, Property};
use super::rules::Rule;
use super::state::{Entry, Epoch, Id, Preparation, State};

impl Failover {
    pub(super) fn of_live_move(&self, state: &State, actions: &mut Vec<Action>) {
        let entry = state.newest();
        let prepared = state.servers.iter().filter_map(|it| it.prepared);
        actions.extend(prepared.filter(|it| !state.resumed.contains(it)).map(Action::Resume));
        if entry.releasing_to.is_some() {
            return;
        }
        if entry.prepared.is_some() {
            actions.push(Action::Cancel);
            actions.extend(state.resumed.iter().copied().map(Action::RequestSwitch));
        } else if state.spent.preparations < self.bounds.preparations {
            let may_return = self.bounds.returns || entry.server == state.record[0].server;
            actions
                .extend((0..self.bounds.servers).filter(|it| may_return && *it != entry.server).map(Action::Prepare));
        }
    }

    pub(super) fn prepare(&self, state: &mut State, server: Id) {
        state.spent.preparations += 1;
        let prepared = Some(Preparation { server, number: state.spent.preparations });
        self.commit(state, Entry { prepared, ..state.newest() });
    }

    pub(super) fn request_switch(&self, state: &mut State, request: Preparation) -> bool {
        let entry = state.newest();
        let Some(current) = entry.prepared.filter(|it| *it == request || self.without(Rule::CurrentRequest)) else {
            self.seen.note(Event::StaleSwitch);
            return false;
        };
        if !state.resumed.contains(&current) {
            self.violate(state, Property::RequestedSwitch);
        }
        self.seen.note(Event::Switched);
        let next = if self.without(Rule::SwitchReleases) {
            entry.moved_to(current.server)
        } else {
            Entry { releasing_to: Some(current.server), ..entry }
        };
        self.commit(state, next);
        true
    }

    /// Whether a director whose tables show this entry treats the profile as bound to the server.
    pub(super) fn is_bound(&self, shown: Entry, server: Id) -> bool {
        shown.server == server || (self.without(Rule::TargetUnserved) && shown.prepared_on(server).is_some())
    }

    /// Called for each frame or write that a director forwards.
    pub(super) fn check_not_prepared(&self, state: &mut State, server: Id, epoch: Epoch) {
        if state.record.iter().any(|it| it.epoch == epoch && it.prepared_on(server).is_some()) {
            self.violate(state, Property::PreparedIdle);
        }
    }
}
