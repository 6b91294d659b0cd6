//! What becomes of unanswered commands when the vHBA gets a new session at the SAN.

use twinrail_proto::rail::command::CommandNumber;

use super::outcome::{lost_too_often, not_replayed, other_array, outcome_unknown};
use super::waiting::Waiting;
use super::window::Window;
use super::{Effect, Initiator};
use crate::scsi::replay::{Replay, replay};
use crate::scsi::{Response, TaskAnswer};

impl Initiator {
    /// There is another home, or the same home has another session. The previous session's commands have ended by the
    /// time the new one admits the agent. Those that are not completed here are replayed.
    pub(super) fn begin_anew(&mut self) {
        self.window = Window::default();
        self.reject_functions();
        for number in self.table.count_loss() {
            let command = &self.table.commands[&number].command;
            tracing::error!(
                adapter = %self.config.adapter, lun = %command.lun, command = %command.cdb,
                "a SCSI command has failed, because each session ended before it was answered"
            );
            self.complete(number, lost_too_often());
        }
        let is_over =
            |waiting: &Waiting| waiting.orphan || waiting.sent && replay(&waiting.command.cdb) != Replay::Safe;
        self.give_to_owner(self.select(is_over), &outcome_unknown());
        self.session += 1;
        self.give_to_owner(self.select(|waiting| self.withheld.contains(&waiting.command.lun)), &not_replayed());
    }

    /// No command that was meant for the disks of one array goes to those of another.
    pub(super) fn give_back(&mut self) {
        self.effects.push(Effect::OtherArray);
        self.reject_functions();
        self.give_to_owner(self.select(|_| true), &other_array());
    }

    fn reject_functions(&mut self) {
        for number in self.table.functions.keys().copied().collect::<Vec<_>>() {
            self.end_function(number, TaskAnswer::Rejected);
        }
    }

    fn select(&self, is_wanted: impl Fn(&Waiting) -> bool) -> Vec<CommandNumber> {
        self.table.commands.iter().filter(|(_, waiting)| is_wanted(waiting)).map(|(number, _)| *number).collect()
    }

    /// Completes commands with a response after which their owner may submit them again.
    fn give_to_owner(&mut self, numbers: Vec<CommandNumber>, response: &Response) {
        for number in numbers {
            self.table.expect_again(number);
            self.complete(number, response.clone());
        }
    }
}
