//! The unanswered requests of a FUSE connection, in memory that outlives the process.
//!
//! One file has slots of equal size, of which the first is the inbox. Another has the state of each slot:
//!
//! ```text
//!   FREE ── copied from the inbox ──▶ PENDING ── executed ──▶ DONE, with the errno ── replied ──▶ FREE
//! ```
//!
//! A successor executes pending requests again, and only replies to those that are done. The kernel may have had that
//! reply already and sent a newer write for the same block, which a repetition would undo.

use std::fs::File;
use std::io::{self, Read};
use std::os::fd::AsFd;
use std::sync::atomic::{Ordering, compiler_fence};
use std::sync::{Arc, Condvar, Mutex, PoisonError};
use std::time::{Duration, Instant};

use twinrail_datapath_sys::{Buffer, MappedWords, Pages, memory_file, punch_hole};

use super::wire::{LARGEST_WRITE, Message};
use crate::lock;

/// Enough for the full queues of 64 loop devices. Only the pages that are written use memory.
const SLOTS: usize = 8192;
const SLOT_BYTES: usize = LARGEST_WRITE + 4096;
/// The memory of the slots is released after this long without a request.
const IDLE: Duration = Duration::from_secs(10);

const FREE: u64 = 0;
const PENDING: u64 = 1;
/// The errno is added to it.
const DONE: u64 = 2;

/// The files of an empty journal: its states and its slots.
pub fn create() -> io::Result<[File; 2]> {
    let states = memory_file("twinrail-request-states", SLOTS * size_of::<u64>())?;
    Ok([states, memory_file("twinrail-requests", SLOTS * SLOT_BYTES)?])
}

pub struct Journal {
    states: MappedWords,
    slots: File,
    free: Mutex<Free>,
    freed: Condvar,
}

struct Free {
    /// The most recently used is last.
    slots: Vec<(usize, Buffer)>,
    /// None: no slot was used since their memory was released.
    last_use: Option<Instant>,
}

/// Where the kernel puts a request. It is empty if the request's length is 0.
pub struct Inbox(Buffer);

/// A request in its slot. Dropping it does not change the slot's state.
pub struct Entry {
    journal: Arc<Journal>,
    slot: usize,
    buffer: Buffer,
}

impl Journal {
    /// Also returns the entries that a predecessor left, oldest first. Waits until that process has ended.
    pub fn open(states: &File, slots: &File) -> io::Result<(Arc<Self>, Inbox, Vec<Entry>)> {
        let mut buffers = Pages::share(slots, SLOTS, SLOT_BYTES)?;
        let mut inbox = Inbox(buffers.remove(0));
        // A process that is being killed cannot take a page fault, and the kernel would fail the request.
        inbox.0.make_resident();
        let states = MappedWords::of(states.as_fd(), SLOTS)?;
        let is_free = |(slot, _): &(usize, Buffer)| states.words()[*slot].load(Ordering::SeqCst) == FREE;
        let (free, used): (Vec<_>, Vec<_>) = (1..SLOTS).zip(buffers).rev().partition(is_free);
        let free = Mutex::new(Free { slots: free, last_use: Some(Instant::now()) });
        let journal = Arc::new(Self { states, slots: slots.try_clone()?, free, freed: Condvar::new() });
        let entry = |(slot, buffer)| Entry { journal: Arc::clone(&journal), slot, buffer };
        let mut entries: Vec<Entry> = used.into_iter().map(entry).collect();
        entries.sort_by_key(|entry| entry.request().number());
        let copied = inbox.request().map(Message::number);
        if entries.iter().any(|entry| Some(entry.request().number()) == copied) {
            inbox.clear();
        }
        Ok((journal, inbox, entries))
    }

    /// Moves the inbox's request into a slot. Waits if none is free.
    pub fn record(self: &Arc<Self>, inbox: &mut Inbox) -> Entry {
        let free = self.freed.wait_while(lock(&self.free), |free| free.slots.is_empty());
        let mut free = free.unwrap_or_else(PoisonError::into_inner);
        let (slot, mut buffer) = free.slots.pop().expect("a slot is free");
        free.last_use = Some(Instant::now());
        drop(free);
        let length = Message(&inbox.0).length();
        buffer[..length].copy_from_slice(&inbox.0[..length]);
        let entry = Entry { journal: Arc::clone(self), slot, buffer };
        entry.set_state(PENDING);
        inbox.clear();
        entry
    }

    pub fn release_idle_memory(&self) -> io::Result<()> {
        let mut free = lock(&self.free);
        if free.slots.len() == SLOTS - 1 && free.last_use.take_if(|last_use| last_use.elapsed() >= IDLE).is_some() {
            punch_hole(&self.slots, SLOT_BYTES as u64, ((SLOTS - 1) * SLOT_BYTES) as u64)?;
        }
        Ok(())
    }
}

impl Inbox {
    pub fn request(&self) -> Option<Message<'_>> {
        Some(Message(&self.0)).filter(|request| request.length() > 0)
    }

    pub fn receive(&mut self, mut device: impl Read) -> io::Result<()> {
        device.read(&mut self.0).map(drop)
    }

    pub fn clear(&mut self) {
        self.0[..size_of::<u32>()].fill(0);
        compiler_fence(Ordering::SeqCst);
    }
}

impl Entry {
    pub fn request(&self) -> Message<'_> {
        Message(&self.buffer)
    }

    /// The errno of a request that is done; 0 if it succeeded.
    pub fn outcome(&self) -> Option<u32> {
        self.journal.states.words()[self.slot].load(Ordering::SeqCst).checked_sub(DONE).map(|errno| errno as u32)
    }

    pub fn mark_done(&self, errno: u32) {
        self.set_state(DONE + u64::from(errno));
    }

    pub fn mark_replied(&self) {
        self.set_state(FREE);
    }

    /// The process may be killed between any two instructions, so no other write may move across this one.
    fn set_state(&self, state: u64) {
        self.journal.states.words()[self.slot].store(state, Ordering::Release);
        compiler_fence(Ordering::SeqCst);
    }
}

impl Drop for Entry {
    fn drop(&mut self) {
        let mut free = lock(&self.journal.free);
        free.slots.push((self.slot, std::mem::take(&mut self.buffer)));
        if free.slots.len() == 1 {
            self.journal.freed.notify_one();
        }
    }
}

#[cfg(test)]
mod tests {
    use bytes::BufMut;

    use super::*;

    fn request(number: u64) -> Vec<u8> {
        let mut request = Vec::new();
        request.put_u32_ne(5000);
        request.put_u32_ne(super::super::wire::WRITE);
        request.put_u64_ne(number);
        request.resize(5000, number as u8);
        request
    }

    /// What a successor finds: the inbox's request, and each entry with its outcome.
    fn left([states, slots]: &[File; 2]) -> (Option<u64>, Vec<(u64, Option<u32>)>) {
        let (_, inbox, entries) = Journal::open(states, slots).unwrap();
        for found in entries.iter().map(Entry::request).chain(inbox.request()) {
            assert_eq!(found.0[..found.length()], request(found.number()));
        }
        let entries = entries.iter().map(|entry| (entry.request().number(), entry.outcome()));
        (inbox.request().map(Message::number), entries.collect())
    }

    #[test]
    fn a_successor_finds_a_request_exactly_once_until_it_is_answered() {
        for (last_step, in_inbox, in_slot) in [
            ("received", Some(7), None),
            ("copied", None, Some((7, None))),
            ("recorded", None, Some((7, None))),
            ("done", None, Some((7, Some(28)))),
            ("replied", None, None),
        ] {
            let files = create().unwrap();
            let (journal, mut inbox, _) = Journal::open(&files[0], &files[1]).unwrap();
            inbox.receive(request(7).as_slice()).unwrap();
            let entry = (last_step != "received").then(|| journal.record(&mut inbox));
            match (last_step, &entry) {
                ("copied", _) => inbox.receive(request(7).as_slice()).unwrap(),
                ("done", Some(entry)) => entry.mark_done(28),
                ("replied", Some(entry)) => entry.mark_replied(),
                _ => {}
            }
            drop((journal, inbox, entry));
            for successor in 1..=2 {
                assert_eq!(left(&files), (in_inbox, Vec::from_iter(in_slot)), "{last_step}, successor {successor}");
            }
        }
    }

    #[test]
    fn entries_keep_their_order_when_slots_are_reused_and_their_data_when_idle() {
        let files = create().unwrap();
        let (journal, mut inbox, _) = Journal::open(&files[0], &files[1]).unwrap();
        let mut record = |number| {
            inbox.receive(request(number).as_slice()).unwrap();
            journal.record(&mut inbox)
        };
        let (first, second) = (record(1), record(2));
        first.mark_replied();
        drop(first);
        let third = record(3);
        lock(&journal.free).last_use = Some(Instant::now() - IDLE);
        journal.release_idle_memory().unwrap();
        drop((journal, inbox, second, third));
        assert_eq!(left(&files), (None, vec![(2, None), (3, None)]));
    }
}
