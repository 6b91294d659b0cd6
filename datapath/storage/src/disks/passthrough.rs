//! The SCSI commands that an application sends to one disk. Responses go back unchanged, unless a takeover caused them.

use std::collections::BTreeMap;
use std::fmt;

use twinrail_datapath::Nanos;

use super::disk::Away;
use super::limits;
use super::reservation::Reservation;
use super::reservation_memory::ReservationMemory;
use crate::commands::initiator::timed_out;
use crate::scsi::replay::{Replay, replay};
use crate::scsi::{Command, Lun, Opcode, Response, Sense, SenseCode, SenseKey, Status};

/// Takes the commands of one disk, and sets their LUN.
pub type ScsiDevice = Box<dyn Fn(Command, Completion) + Send>;

/// Receives a command's response. Dropping it reports that the disk is gone.
pub struct Completion(Option<Box<dyn FnOnce(Response) + Send>>);

impl Completion {
    pub fn new(receive: impl FnOnce(Response) + Send + 'static) -> Self {
        Self(Some(Box::new(receive)))
    }

    fn send(&mut self, response: Response) {
        if let Some(receive) = self.0.take() {
            receive(response);
        }
    }
}

impl Drop for Completion {
    fn drop(&mut self) {
        self.send(Response::check_condition(Sense::illegal_request(SenseCode::LUN_NOT_SUPPORTED)));
    }
}

impl fmt::Debug for Completion {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Completion")
    }
}

#[derive(Debug)]
struct Task {
    came: Nanos,
    command: Command,
    completion: Completion,
}

#[derive(Debug, Default)]
pub(super) struct Passthrough {
    /// By tag, so a command that is repeated goes before newer ones.
    waiting: BTreeMap<u64, Task>,
    sent: BTreeMap<u64, Task>,
    last_tag: u64,
    pub reservation: Reservation,
    memory: Option<ReservationMemory>,
    /// The tag of the reservation's outstanding command.
    restoring: Option<u64>,
    paused_until: Option<Nanos>,
}

impl Passthrough {
    pub fn submit(&mut self, command: Command, completion: Completion, now: Nanos) {
        self.last_tag += 1;
        self.waiting.insert(self.last_tag, Task { came: now, command, completion });
    }

    pub fn on_new_session(&mut self) {
        self.reservation.on_new_session();
        self.restoring = None;
    }

    /// Continues with the key in `memory`, and saves each change there before the array or the application learns of it.
    pub fn remember_in(&mut self, memory: ReservationMemory) {
        let inherited = Reservation::inherited(memory.load());
        if inherited.has_key() {
            (self.reservation, self.restoring) = (inherited, None);
        }
        memory.save(self.reservation.to_bytes());
        self.memory = Some(memory);
    }

    pub fn has_writes(&self) -> bool {
        self.waiting.values().any(|task| writes(&task.command))
    }

    /// Another profile has the disk, which is what a reservation conflict means to a SCSI initiator.
    pub fn refuse_writes(&mut self) {
        for (_, mut task) in self.waiting.extract_if(.., |_, task| writes(&task.command)) {
            task.completion.send(Response::with_status(Status::ReservationConflict));
        }
    }

    /// `open`: the application's commands may begin. `may_write`: also those that change the disk.
    pub fn next_command(&mut self, lun: Lun, open: bool, may_write: bool, now: Nanos) -> Option<(u64, Command)> {
        if self.paused_until.is_some_and(|it| now < it) || self.restoring.is_some() {
            return None;
        }
        if let Some(command) = self.reservation.command(lun) {
            self.last_tag += 1;
            return Some((*self.restoring.insert(self.last_tag), command));
        }
        let next = self.waiting.first_entry().filter(|next| open && (may_write || !writes(&next.get().command)))?;
        let (tag, task) = next.remove_entry();
        let command = Command { lun, ..task.command.clone() };
        self.sent.insert(tag, task);
        Some((tag, command))
    }

    /// The command was not executed, and is the next one again.
    pub fn refused(&mut self, tag: u64) {
        self.restoring.take_if(|it| *it == tag);
        self.waiting.extend(self.sent.remove_entry(&tag));
    }

    pub fn completed(&mut self, tag: u64, response: &Response, now: Nanos) {
        let before = self.reservation.to_bytes();
        let is_done = match self.restoring.take_if(|it| *it == tag) {
            Some(_) => self.reservation.answered(response),
            None => self.sent.get(&tag).is_none_or(|it| !is_transient(&it.command, response)),
        };
        if !is_done {
            self.paused_until = Some(now + limits::REPEAT_AFTER);
            return self.refused(tag);
        }
        let task = self.sent.remove(&tag);
        if let Some(task) = task.as_ref().filter(|_| response.is_good()) {
            self.reservation.observe(&task.command);
        }
        if let Some(memory) = self.memory.as_ref().filter(|_| self.reservation.to_bytes() != before) {
            memory.save(self.reservation.to_bytes());
        }
        if let Some(mut task) = task {
            task.completion.send(response.clone());
        }
    }

    /// Fails the commands that have waited too long, and returns their number.
    pub fn expire(&mut self, away: &Away, now: Nanos) -> u64 {
        self.paused_until.take_if(|it| now >= *it);
        let expired =
            std::iter::from_fn(|| self.expiry(away).filter(|it| now >= *it).and_then(|_| self.waiting.pop_first()));
        expired.map(|(_, mut task)| task.completion.send(timed_out())).fold(0, |count, ()| count + 1)
    }

    pub fn next_deadline(&self, away: &Away) -> Option<Nanos> {
        self.paused_until.into_iter().chain(self.expiry(away)).min()
    }

    pub fn waiting(&self) -> usize {
        self.waiting.len()
    }

    fn expiry(&self, away: &Away) -> Option<Nanos> {
        let came = self.waiting.first_key_value()?.1.came;
        away.deadline().or(Some(came.saturating_add(away.timeouts.longest())))
    }
}

/// Whether the command changes the blocks of the disk.
pub(super) fn writes(command: &Command) -> bool {
    /// REASSIGN BLOCKS, WRITE LONG (10), SANITIZE, the 32-byte commands, WRITE STREAM, WRITE ATOMIC and WRITE LONG (16).
    const OTHERS: [u8; 7] = [0x07, 0x3f, 0x48, 0x7f, 0x9a, 0x9c, 0x9f];
    let is_common = matches!(
        command.cdb.opcode(),
        Opcode::WRITE_6
            | Opcode::WRITE_10
            | Opcode::WRITE_12
            | Opcode::WRITE_16
            | Opcode::WRITE_AND_VERIFY_10
            | Opcode::WRITE_AND_VERIFY_12
            | Opcode::WRITE_AND_VERIFY_16
            | Opcode::WRITE_SAME_10
            | Opcode::WRITE_SAME_16
            | Opcode::UNMAP
            | Opcode::COMPARE_AND_WRITE
            | Opcode::ORWRITE_16
            | Opcode::XDWRITE_10
            | Opcode::XPWRITE_10
            | Opcode::XDWRITEREAD_10
            | Opcode::FORMAT_UNIT
    );
    is_common || OTHERS.contains(&command.cdb.bytes()[0])
}

/// The results of any vHBA's takeover on this LUN, or of a change of the array's port. The kernel retries only five times,
/// and never for `SG_IO`.
fn is_transient(command: &Command, response: &Response) -> bool {
    match response.sense.as_ref().filter(|it| !it.deferred).map(|it| (it.key, it.code.asc, it.code.ascq)) {
        // A reset, commands cleared, another ALUA state, or other LUNs.
        Some((SenseKey::UnitAttention, asc, ascq)) => {
            matches!((asc, ascq), (0x29 | 0x2f, _) | (0x2a, 6) | (0x3f, 0x0e))
        }
        Some((SenseKey::NotReady, 0x04, 0x0a..=0x0c)) => true,
        _ => response.status == Status::TaskAborted && replay(&command.cdb) == Replay::Safe,
    }
}
