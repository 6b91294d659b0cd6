//! The buffer pool of one thread. Its buffers are allocated once and reused, never per frame.
//!
//! A slot counts its holders: the code that received or filled it, and each unsent message posted from it. A rail that
//! sends later (RDMA) holds the slot until the completion; a rail that copies in the system call releases it at once.
//!
//! A buffer never moves, so a rail can register it with its hardware. A slot may swap its buffer for one that has just
//! received a message. Each buffer knows the memory that it belongs to.

use std::ops::Range;
use std::sync::Arc;

use twinrail_datapath_sys::{Buffer, Pages};
use twinrail_proto::rail::MAX_MESSAGE;

/// One buffer. Larger than any message, than 64 KiB of datagrams received as one, and than any frame of a TAP device.
pub const SLOT_LENGTH: usize = MAX_MESSAGE.next_multiple_of(4096);

/// Buffers of one of a machine's two threads: a batch from each rail or several devices, a packed message for each of many
/// paths, and the rest held by what is still to be sent.
pub(crate) const THREAD_SLOTS: u16 = 512;

/// Names a buffer of an arena.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Slot(u16);

/// A stretch of a buffer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Piece {
    pub slot: Slot,
    pub start: u32,
    pub end: u32,
}

/// A buffer on loan, for the kernel to write to.
pub struct Lent {
    pub slot: Slot,
    pub buffer: Buffer,
}

/// The buffers of a machine, for its rails and its threads: one piece, so that a rail registers all of it at once with its
/// hardware, and a buffer may wander from one rail to the other.
pub struct Memory {
    pages: Arc<Pages>,
    free: Vec<Buffer>,
}

pub struct Arena {
    slots: Vec<Buffer>,
    holders: Vec<u16>,
    free: Vec<Slot>,
}

impl Memory {
    /// Panics when the machine has no memory left, as every allocation does. Only buffers that are used are in memory.
    pub fn new(buffers: usize) -> Self {
        let free = Pages::allocate(buffers, SLOT_LENGTH).expect("cannot allocate the frame buffers");
        let pages = free[0].pages().expect("an allocated buffer belongs to a mapping");
        Self { pages: Arc::clone(pages), free }
    }

    /// Panics when so many are not left: who makes it knows who needs how many.
    pub fn take(&mut self, buffers: usize) -> Vec<Buffer> {
        self.free.split_off(self.free.len() - buffers)
    }

    /// All of it, taken or not.
    pub fn pages(&self) -> &Arc<Pages> {
        &self.pages
    }
}

impl Arena {
    /// With a memory of its own.
    pub fn new(slots: u16) -> Self {
        Self::of(&mut Memory::new(usize::from(slots)), slots)
    }

    pub fn of(memory: &mut Memory, slots: u16) -> Self {
        let buffers = memory.take(usize::from(slots));
        // The last of the free list is taken first, and the one given back last is warmest in the cache.
        let free = (0..slots).rev().map(Slot).collect();
        Self { slots: buffers, holders: vec![0; usize::from(slots)], free }
    }

    /// None: all are in use. The caller drops its frame and counts it.
    pub fn take(&mut self) -> Option<Slot> {
        let slot = self.free.pop()?;
        self.holders[usize::from(slot.0)] = 1;
        Some(slot)
    }

    /// Takes a slot and copies these bytes to it. None: all are in use.
    pub fn store(&mut self, bytes: &[u8]) -> Option<Piece> {
        let slot = self.take()?;
        self.bytes_mut(slot)[..bytes.len()].copy_from_slice(bytes);
        Some(Piece::new(slot, 0..bytes.len()))
    }

    pub fn free_slots(&self) -> usize {
        self.free.len()
    }

    pub fn hold(&mut self, slot: Slot) {
        let holders = &mut self.holders[usize::from(slot.0)];
        assert!(*holders > 0, "a free buffer cannot be held");
        *holders += 1;
    }

    pub fn release(&mut self, slot: Slot) {
        let holders = &mut self.holders[usize::from(slot.0)];
        assert!(*holders > 0, "a buffer was released twice");
        *holders -= 1;
        if *holders == 0 {
            self.free.push(slot);
        }
    }

    /// The memory of a slot, for a rail that gives it to its hardware.
    pub fn buffer(&self, slot: Slot) -> &Buffer {
        &self.slots[usize::from(slot.0)]
    }

    pub fn bytes_mut(&mut self, slot: Slot) -> &mut [u8] {
        &mut self.slots[usize::from(slot.0)]
    }

    pub fn piece(&self, piece: Piece) -> &[u8] {
        &self.buffer(piece.slot)[piece.range()]
    }

    /// Copies a stretch of one buffer to another one.
    pub fn copy(&mut self, from: Piece, to: Slot, at: usize) {
        assert_ne!(from.slot, to, "source and destination must be different buffers");
        let target = usize::from(to.0);
        let mut buffer = std::mem::take(&mut self.slots[target]);
        buffer[at..at + from.len()].copy_from_slice(self.piece(from));
        self.slots[target] = buffer;
    }

    /// Takes up to `count` buffers out, so that the kernel can fill all of them at once.
    pub fn lend(&mut self, count: usize, into: &mut Vec<Lent>) {
        while into.len() < count
            && let Some(slot) = self.take()
        {
            into.push(Lent { slot, buffer: std::mem::take(&mut self.slots[usize::from(slot.0)]) });
        }
    }

    /// Puts them back: the first `used` stay held, once each, the others are free again.
    pub fn give_back(&mut self, lent: &mut Vec<Lent>, used: usize) {
        for (at, Lent { slot, buffer }) in lent.drain(..).enumerate().rev() {
            self.slots[usize::from(slot.0)] = buffer;
            if at >= used {
                self.release(slot);
            }
        }
    }

    /// Exchanges the memory of a buffer for another of the same size.
    pub fn exchange(&mut self, slot: Slot, buffer: &mut Buffer) {
        assert_eq!(buffer.len(), SLOT_LENGTH, "buffers have one size");
        std::mem::swap(&mut self.slots[usize::from(slot.0)], buffer);
    }
}

impl Piece {
    pub fn new(slot: Slot, range: Range<usize>) -> Self {
        assert!(range.start <= range.end && range.end <= SLOT_LENGTH, "the range exceeds its buffer");
        Self { slot, start: range.start as u32, end: range.end as u32 }
    }

    pub fn range(self) -> Range<usize> {
        self.start as usize..self.end as usize
    }

    pub fn len(self) -> usize {
        (self.end - self.start) as usize
    }

    pub fn is_empty(self) -> bool {
        self.start == self.end
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_slot_is_free_again_when_the_last_holder_lets_go() {
        let mut arena = Arena::new(2);
        let slot = arena.take().unwrap();
        arena.hold(slot);
        arena.release(slot);
        assert_eq!(arena.free_slots(), 1);
        arena.release(slot);
        assert_eq!(arena.free_slots(), 2);
        assert_eq!(arena.take(), Some(slot), "the warmest first");
    }

    #[test]
    fn lent_buffers_come_back_with_what_was_written() {
        let mut arena = Arena::new(4);
        let mut lent = Vec::new();
        arena.lend(3, &mut lent);
        lent[0].buffer[0] = 7;
        let first = lent[0].slot;
        arena.give_back(&mut lent, 1);
        assert_eq!((arena.buffer(first)[0], arena.free_slots()), (7, 3));
        let other = arena.take().unwrap();
        arena.copy(Piece::new(first, 0..1), other, 5);
        assert_eq!(arena.buffer(other)[5], 7);
    }

    #[test]
    #[should_panic(expected = "released twice")]
    fn releasing_twice_is_a_programming_error() {
        let mut arena = Arena::new(1);
        let slot = arena.take().unwrap();
        arena.release(slot);
        arena.release(slot);
    }
}
