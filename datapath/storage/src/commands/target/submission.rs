//! Submission to the SAN: task management functions first, then commands in order, if their LUNs are admitted.

use twinrail_datapath::Nanos;
use twinrail_proto::rail::command::CommandNumber;

use super::admission::Verdict;
use super::executions::State;
use super::functions::Managing;
use super::{Flight, Owner, Target, overdue};
use crate::san::Tag;
use crate::scsi::{Lun, Opcode, Response, Sense, SenseCode, Status};

impl Target {
    /// Hands over what may go and what the session takes.
    pub(super) fn pump(&mut self, now: Nanos) {
        // Said anew below, if anything may go at all.
        self.late_at = Nanos::MAX;
        if self.stopped || !self.run_fence_commands(now) {
            return;
        }
        let predecessors = self.tags.values().any(|it| matches!(it.owner, Owner::Nobody));
        if self.closed.is_some() || predecessors && !self.config.skip_fence {
            return;
        }
        while let Some((number, asked)) = self.functions.first_waiting(|lun| self.admission.lets_manage(lun)) {
            let (tag, lun) = (self.tag(), asked.request.lun);
            if self.session.manage(tag, asked.request, now).is_err() {
                return;
            }
            self.functions.set(number, Managing::Running(asked));
            self.fly(tag, Owner::Function(number), lun, now, now + overdue::FUNCTION_WITHIN);
        }
        self.pump_commands(now);
    }

    /// In their order, but for those whose LUN is not admitted.
    fn pump_commands(&mut self, now: Nanos) {
        let mut place = 0;
        while let Some(&number) = self.queue.get(place) {
            let Some(State::Waiting(command)) = self.executions.state(number) else {
                unreachable!("a queued command is in the waiting state")
            };
            match self.admission.verdict(command.lun, &command.cdb) {
                Verdict::Wait => match self.admission.waits_until(command.lun, now) {
                    at if now < at => (place, self.late_at) = (place + 1, self.late_at.min(at)),
                    _ => self.answer_here(place, Response::with_status(Status::Busy)),
                },
                Verdict::Go if !self.submit(number, now) => return,
                Verdict::Go => drop(self.queue.remove(place)),
                Verdict::NotThere => {
                    let sense = Sense::illegal_request(SenseCode::LUN_NOT_SUPPORTED);
                    self.answer_here(place, Response::check_condition(sense));
                }
            }
        }
    }

    /// What is at this place of the queue does not go to the SAN.
    fn answer_here(&mut self, place: usize, response: Response) {
        if let Some(number) = self.queue.remove(place) {
            self.answer(number, response);
        }
    }

    /// False: the session takes no more now.
    fn submit(&mut self, number: CommandNumber, now: Nanos) -> bool {
        let tag = self.tag();
        let Some(State::Waiting(command)) = self.executions.replace(number, State::Running(tag)) else {
            unreachable!("a queued command is in the waiting state")
        };
        let (lun, bytes) = (command.lun, command.data_out.len() as u64);
        let due = now.saturating_add(overdue::within(command.cdb.opcode()));
        if command.cdb.opcode() == Opcode::REPORT_LUNS {
            self.server_listing = Some(tag);
        }
        match self.session.submit(tag, command, now) {
            Ok(()) => {
                self.fly(tag, Owner::Command(number), lun, now, due);
                self.counters.commands += 1;
                self.counters.written_octets += bytes;
                true
            }
            Err(refused) => {
                self.executions.replace(number, State::Waiting(refused.command));
                false
            }
        }
    }

    /// The SAN has it.
    pub(super) fn fly(&mut self, tag: Tag, owner: Owner, lun: Lun, since: Nanos, due: Nanos) {
        self.none_due_before = self.none_due_before.min(due);
        self.tags.insert(tag, Flight { owner, lun, since, due, refusals: 0 });
    }

    pub(super) fn tag(&mut self) -> Tag {
        self.next_tag += 1;
        Tag(self.next_tag)
    }
}
