//! Commands whose response is overdue. An array may end a command silently. Another host's LUN RESET does that if the
//! unit's control mode page has TAS = 0 (SPC-4, 7.5.8), and the fence of another vHBA is such a reset.
//!
//! ```text
//!   at the SAN ── its time is over; sooner, if a unit attention says that commands were ended ──▶ ABORT TASK
//!       ├── complete, or no such task ──▶ dead: the agent gets "outcome unknown", and sends it again
//!       ├── any other answer ──▶ ABORT TASK again, three times
//!       └── none ──▶ the session ends; after the next fence everything is sent again
//! ```

use twinrail_datapath::Nanos;

use super::fence_commands::RETRY;
use super::{Flight, Owner, Target};
use crate::commands::initiator::outcome_unknown;
use crate::san::{SessionEnd, Tag};
use crate::scsi::{Lun, Opcode, SenseCode, TaskAnswer, TaskFunction, TaskManagement};

const SECOND: Nanos = 1_000_000_000;

/// What is still alive after a reset is answered by then. An abort at once would hit commands that the array is just ending, and tgt forgets
/// to answer the LUN RESET by which it does.
const SUSPECT_WITHIN: Nanos = 5 * SECOND;

/// Aborts under way at one time: arrays take few commands outside their window.
const MOST_ABORTS: usize = 8;

/// Answers to aborts that leave a command alive, before the session is given up.
const MOST_REFUSALS: u8 = 3;

/// For the answer to a task management function.
pub const FUNCTION_WITHIN: Nanos = 30 * SECOND;

/// How long an array may work at a command: as long as Linux gives it, and a day for what it does in the background elsewhere.
pub fn within(opcode: Opcode) -> Nanos {
    match opcode {
        Opcode::SYNCHRONIZE_CACHE_10 | Opcode::SYNCHRONIZE_CACHE_16 | Opcode::START_STOP_UNIT => 60 * SECOND,
        Opcode::WRITE_SAME_10 | Opcode::WRITE_SAME_16 | Opcode::UNMAP => 120 * SECOND,
        Opcode::FORMAT_UNIT | Opcode::SEND_DIAGNOSTIC | Opcode::EXTENDED_COPY => 86_400 * SECOND,
        _ => 30 * SECOND,
    }
}

/// A reset, a power cycle, or another initiator's CLEAR TASK SET.
pub fn says_that_commands_ended(code: SenseCode) -> bool {
    code.asc == SenseCode::POWER_ON_OR_RESET.asc || code == SenseCode::COMMANDS_CLEARED
}

impl Target {
    /// What this LUN was given before that command may have been ended without a word.
    pub(super) fn doubt_older(&mut self, than: Tag, lun: Lun, now: Nanos) {
        let is_command = |it: &Flight| matches!(it.owner, Owner::Command(_) | Owner::Nobody) && it.due < Nanos::MAX;
        for (_, flight) in self.tags.range_mut(..than).filter(|(_, it)| it.lun == lun && is_command(it)) {
            flight.due = flight.due.min(now + SUSPECT_WITHIN);
            self.none_due_before = self.none_due_before.min(flight.due);
        }
    }

    pub(super) fn attention(&mut self, lun: Lun, code: SenseCode, now: Nanos) {
        if says_that_commands_ended(code) {
            self.doubt_older(Tag(u64::MAX), lun, now);
        }
        self.luns_changed();
    }

    /// Has the array end what has taken too long.
    pub(super) fn end_overdue(&mut self, now: Nanos) {
        if now < self.none_due_before || self.stopped {
            return;
        }
        let overdue: Vec<(Tag, Flight)> =
            self.tags.iter().filter(|(_, it)| it.due <= now).map(|(&tag, &it)| (tag, it)).collect();
        let mut put_off = false;
        for (tag, flight) in overdue {
            if matches!(flight.owner, Owner::Abort(command) if !self.tags.contains_key(&command)) {
                // The command was answered after all.
                self.tags.remove(&tag);
                continue;
            }
            let is_function =
                self.left.contains_key(&tag) || matches!(flight.owner, Owner::Function(_) | Owner::Abort(_));
            if is_function {
                return self.session_ended(SessionEnd::Silent(std::time::Duration::from_nanos(FUNCTION_WITHIN)));
            }
            put_off |= !self.abort(tag, flight.lun, now);
        }
        let later = self.tags.values().map(|it| it.due).filter(|it| *it > now).min().unwrap_or(Nanos::MAX);
        self.none_due_before = if put_off { later.min(now + RETRY) } else { later };
    }

    /// False: not now.
    fn abort(&mut self, command: Tag, lun: Lun, now: Nanos) -> bool {
        if self.tags.values().filter(|it| matches!(it.owner, Owner::Abort(_))).count() >= MOST_ABORTS {
            return false;
        }
        let tag = self.tag();
        let request = TaskManagement { lun, function: TaskFunction::AbortTask { tag: command.0 } };
        if self.session.manage(tag, request, now).is_err() {
            return false;
        }
        if let Some(flight) = self.tags.get_mut(&command) {
            flight.due = Nanos::MAX;
        }
        self.fly(tag, Owner::Abort(command), lun, now, now + FUNCTION_WITHIN);
        true
    }

    pub(super) fn aborted(&mut self, command: Tag, answer: TaskAnswer, now: Nanos) {
        // None: it was answered before the abort was.
        let Some(flight) = self.tags.get_mut(&command) else { return };
        if matches!(answer, TaskAnswer::Complete | TaskAnswer::NoSuchTask) {
            if let Some(Flight { owner: Owner::Command(number), .. }) = self.tags.remove(&command) {
                self.answer(number, outcome_unknown());
            }
            return;
        }
        flight.refusals += 1;
        if flight.refusals > MOST_REFUSALS {
            let reason = format!("ABORT TASK was answered with {answer}");
            return self.session_ended(SessionEnd::Unavailable(reason));
        }
        flight.due = now + SUSPECT_WITHIN;
        self.none_due_before = self.none_due_before.min(flight.due);
    }
}
