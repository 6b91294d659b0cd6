//! Acknowledgements of responses. They let the home discard those responses and make room for other commands.

use twinrail_proto::rail::command::{Acknowledge, Body, CommandNumber, Released};

use super::Initiator;
use crate::commands::LinkId;

impl Initiator {
    pub(super) fn acknowledgement(&self) -> Acknowledge {
        let commands = self.table.answered_up_to(self.window.sent_up_to());
        Acknowledge { commands, functions: self.table.functions_answered_up_to() }
    }

    /// By a new connection, whose [`Attach`](Body::Attach) said up to where all have their answers. What else was said may have been lost with the
    /// former one.
    pub(super) fn tell_all_answered(&mut self, link: LinkId, takes_released: bool) {
        self.takes_released = takes_released;
        let Acknowledge { commands, functions } = self.acknowledgement();
        self.window.release(CommandNumber(0), commands);
        self.functions_acknowledged = functions;
        if takes_released {
            for (first, last) in self.table.answered_between(self.window.sent_up_to()) {
                self.window.release(first, last);
                self.send(link, Body::Released(Released { first, last }));
            }
        }
    }

    pub(super) fn acknowledge_if_worth_it(&mut self, link: LinkId) {
        if self.window.worth_a_message() || self.table.functions_answered_up_to() > self.functions_acknowledged {
            self.acknowledge(link);
        }
        if self.window.worth_a_message() {
            self.release_between(link);
        }
    }

    /// False: the home has no room for a command that costs so much.
    pub(super) fn make_room(&mut self, link: LinkId, cost: u64) -> bool {
        if !self.window.has_room(cost) {
            self.acknowledge(link);
        }
        if !self.window.has_room(cost) {
            self.release_between(link);
        }
        self.window.has_room(cost)
    }

    fn acknowledge(&mut self, link: LinkId) {
        let acknowledgement = self.acknowledgement();
        let freed = self.window.release(CommandNumber(0), acknowledgement.commands);
        if freed || acknowledgement.functions > self.functions_acknowledged {
            self.functions_acknowledged = acknowledgement.functions;
            self.send(link, Body::Acknowledge(acknowledgement));
        }
    }

    /// A command that takes long must not keep the home from taking others.
    fn release_between(&mut self, link: LinkId) {
        if !self.takes_released {
            return;
        }
        for (first, last) in self.table.answered_between(self.window.sent_up_to()) {
            if self.window.release(first, last) {
                self.send(link, Body::Released(Released { first, last }));
            }
        }
    }
}
