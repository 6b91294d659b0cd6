//! The command ring of a TCMU device (`linux/target_core_user.h`).
//!
//! The kernel adds entries at the head. A response is written over the entry at the tail, with the ID of its own command,
//! so commands complete in any order.
//!
//! A successor of this process has the kernel send all unanswered commands again. So a command that must not be
//! repeated runs alone, at the tail, where no other response overwrites the mark that it has begun.

use std::ops::Range;
use std::sync::atomic::Ordering;

use twinrail_datapath_sys::SharedMemory;

use crate::commands::initiator::outcome_unknown;
use crate::scsi::replay::{Replay, replay};
use crate::scsi::{Cdb, Response};

/// Offsets in `struct tcmu_mailbox`.
const RING_OFFSET: usize = 4;
const RING_SIZE: usize = 8;
const HEAD: usize = 12;
const TAIL: usize = 64;
/// Offsets in `struct tcmu_cmd_entry`: the header, the request, and the response that replaces it.
const ID: usize = 4;
/// The kernel clears them in a new entry, and never reads them.
const KERNEL_FLAGS: usize = 6;
const USER_FLAGS: usize = 7;
const BUFFER_COUNT: usize = 8;
const CDB_OFFSET: usize = 24;
const BUFFERS: usize = 48;
const STATUS: usize = 8;
const READ_LENGTH: usize = 12;
const SENSE: usize = 16;

const SENSE_LENGTH: usize = 96;
const KIND_MASK: u32 = 7;
const KIND_COMMAND: u32 = 1;
const HAS_READ_LENGTH: u8 = 2;
/// Processes of different releases must agree on it.
const HAS_BEGUN: u8 = 0x80;

pub struct Ring {
    memory: SharedMemory,
    start: usize,
    size: u32,
    /// The position of the first entry that has not been read.
    next: u32,
    /// A command that must not be repeated is running, or is next.
    is_blocked: bool,
}

pub struct Entry {
    id: [u8; 2],
    /// None: it is vendor-specific or of variable length.
    pub cdb: Option<Cdb>,
    buffers: Vec<Range<usize>>,
}

impl Entry {
    pub fn length(&self) -> usize {
        self.buffers.iter().map(Range::len).sum()
    }
}

impl Ring {
    pub fn new(mut memory: SharedMemory) -> Self {
        let [start, size, next] = [RING_OFFSET, RING_SIZE, TAIL].map(|it| memory.word(it).load(Ordering::Acquire));
        Self { memory, start: start as usize, size, next, is_blocked: false }
    }

    /// Answers a command that a predecessor has begun and that must not be repeated. Call it before [`Self::take`].
    pub fn end_unrepeatable(&mut self) {
        let head = self.memory.word(HEAD).load(Ordering::Acquire);
        let Some((at, next)) = self.first_command(self.next, head) else { return };
        if self.bytes(at + KERNEL_FLAGS) == [HAS_BEGUN] {
            self.next = next;
            self.complete(&Entry { id: self.bytes(at + ID), cdb: None, buffers: Vec::new() }, &outcome_unknown());
        }
    }

    /// Whether a completion can make [`Self::take`] return a command for which the kernel gives no further signal.
    pub fn is_blocked(&self) -> bool {
        self.is_blocked
    }

    pub fn take(&mut self) -> Option<Entry> {
        let is_idle = self.memory.word(TAIL).load(Ordering::Relaxed) == self.next;
        self.is_blocked &= !is_idle;
        let head = self.memory.word(HEAD).load(Ordering::Acquire);
        let (at, next) = self.first_command(self.next, head).filter(|_| !self.is_blocked)?;
        let cdb = self.cdb(self.size_at(at + CDB_OFFSET));
        if cdb.is_some_and(|cdb| replay(&cdb) != Replay::Safe) {
            self.is_blocked = true;
            if !is_idle {
                return None;
            }
            self.memory.write(at + KERNEL_FLAGS, &[HAS_BEGUN]);
        }
        self.next = next;
        let buffer = |index| {
            let [start, length] = [0, 1].map(|it| self.size_at(at + BUFFERS + (2 * index + it) * size_of::<usize>()));
            start..start + length
        };
        let buffers = (0..u32::from_ne_bytes(self.bytes(at + BUFFER_COUNT)) as usize).map(buffer).collect();
        Some(Entry { id: self.bytes(at + ID), cdb, buffers })
    }

    pub fn data(&self, entry: &Entry) -> Vec<u8> {
        let (mut data, mut done) = (vec![0; entry.length()], 0);
        for buffer in &entry.buffers {
            self.memory.read(buffer.start, &mut data[done..][..buffer.len()]);
            done += buffer.len();
        }
        data
    }

    pub fn complete(&mut self, entry: &Entry, response: &Response) {
        let mut rest = &response.data_in[..];
        for buffer in &entry.buffers {
            let part;
            (part, rest) = rest.split_at(buffer.len().min(rest.len()));
            self.memory.write(buffer.start, part);
        }
        let tail = self.memory.word(TAIL).load(Ordering::Relaxed);
        let (at, tail) = self.first_command(tail, self.next).expect("each entry is completed once");
        let mut sense = response.sense.as_ref().map_or_else(Vec::new, |it| it.to_fixed().to_vec());
        sense.resize(SENSE_LENGTH, 0);
        self.memory.write(at + ID, &entry.id);
        self.memory.write(at + USER_FLAGS, &[HAS_READ_LENGTH]);
        self.memory.write(at + STATUS, &[response.status.to_u8()]);
        self.memory.write(at + READ_LENGTH, &(response.data_in.len() as u32).to_ne_bytes());
        self.memory.write(at + SENSE, &sense);
        self.memory.word(TAIL).store(tail, Ordering::Release);
    }

    /// Skips padding. Returns the command's offset in the memory, and the position after it.
    fn first_command(&self, mut position: u32, end: u32) -> Option<(usize, u32)> {
        while position != end {
            let at = self.start + position as usize;
            let header = u32::from_ne_bytes(self.bytes(at));
            position = (position + (header & !KIND_MASK)) % self.size;
            if header & KIND_MASK == KIND_COMMAND {
                return Some((at, position));
            }
        }
        None
    }

    /// The opcode's group determines the length (SPC-4, 4.2.5.1).
    fn cdb(&self, at: usize) -> Option<Cdb> {
        let ([opcode], mut bytes) = (self.bytes(at), [0; Cdb::MAX]);
        let bytes = &mut bytes[..[6, 10, 10, 0, 16, 12, 0, 0][usize::from(opcode >> 5)]];
        self.memory.read(at, bytes);
        Cdb::new(bytes).ok()
    }

    fn size_at(&self, at: usize) -> usize {
        usize::from_ne_bytes(self.bytes(at))
    }

    fn bytes<const N: usize>(&self, at: usize) -> [u8; N] {
        let mut bytes = [0; N];
        self.memory.read(at, &mut bytes);
        bytes
    }
}

#[cfg(test)]
mod tests {
    use std::os::fd::AsFd;

    use super::*;
    use crate::scsi::Status;

    fn mappings<const N: usize>() -> [SharedMemory; N] {
        let file = tempfile::tempfile().unwrap();
        file.set_len(4096).unwrap();
        [(); N].map(|()| SharedMemory::map(file.as_fd(), 4096).unwrap())
    }

    /// The ring has READ, COMPARE AND WRITE and READ. A process takes what it can, completes `completed` commands, and
    /// is killed. Returns how many it took at each turn, and the statuses that the kernel finds after the recovery.
    fn kill_after(completed: usize) -> (Vec<usize>, Vec<u8>) {
        let [mut kernel, memory, successor] = mappings();
        let mut set = |at, value: usize| kernel.write(at, &(value as u32).to_ne_bytes());
        [(RING_OFFSET, 128), (RING_SIZE, 512), (HEAD, 384)].into_iter().for_each(|(at, value)| set(at, value));
        for (at, opcode) in [(128, 0x88), (256, 0x89), (384, 0x88)] {
            let fields = [(0, 128 | 1), (ID, at), (CDB_OFFSET, at + 112), (112, opcode)];
            fields.into_iter().for_each(|(offset, value)| set(at + offset, value));
        }
        let (mut ring, mut taken) = (Ring::new(memory), Vec::new());
        for turn in 0..=completed {
            let entries: Vec<Entry> = std::iter::from_fn(|| ring.take()).collect();
            taken.push(entries.len());
            if turn < completed {
                ring.complete(&entries[0], &Response::good());
            }
        }
        let mut ring = Ring::new(successor);
        ring.end_unrepeatable();
        let answered = (0..u32::from_ne_bytes(ring.bytes(TAIL)) as usize).step_by(128);
        (taken, answered.map(|at| ring.bytes::<1>(128 + at + STATUS)[0]).collect())
    }

    #[test]
    fn a_command_that_must_not_be_repeated_runs_alone_and_is_answered_by_a_successor() {
        assert_eq!(kill_after(0), (vec![1], vec![]));
        assert_eq!(kill_after(1), (vec![1, 1], vec![0, Status::CheckCondition.to_u8()]));
        assert_eq!(kill_after(2), (vec![1, 1, 1], vec![0, 0]));
    }

    #[test]
    fn commands_complete_in_any_order_across_the_end_of_the_ring() {
        let [mut kernel, memory] = mappings();
        let mut set = |at, value: usize| kernel.write(at, &(value as u32).to_ne_bytes());
        // A command at 320, padding from 448 to the end, and a command at 0. Each has two buffers of two bytes.
        [(RING_OFFSET, 128), (RING_SIZE, 512), (TAIL, 320), (HEAD, 128), (128 + 448, 64)]
            .into_iter()
            .for_each(|it| set(it.0, it.1));
        for (at, id) in [(128 + 320, 1), (128, 2)] {
            let fields = [(0, 128 | 1), (ID, id), (BUFFER_COUNT, 2), (CDB_OFFSET, at + 112)];
            let buffers = (BUFFERS..).step_by(8).zip([1000 * id, 2, 1000 * id + 4, 2]);
            fields.into_iter().chain(buffers).for_each(|(offset, value)| set(at + offset, value));
        }
        let mut ring = Ring::new(memory);
        let [first, second] = [(); 2].map(|()| ring.take().unwrap());
        assert!(ring.take().is_none() && first.cdb == Some(Cdb::test_unit_ready()));
        ring.complete(&second, &Response { data_in: "abc".into(), ..Response::good() });
        assert_eq!((ring.bytes(128 + 320 + ID), &ring.bytes(2000)), ([2, 0], b"ab\0\0c\0"));
        ring.complete(&first, &Response::with_status(Status::ReservationConflict));
        assert_eq!((ring.bytes(128 + ID), ring.bytes(128 + STATUS), ring.bytes(TAIL)), ([1], [0x18], [128, 0]));
    }
}
