//! The writes that wait for the flusher, in the order in which Raft made them.
//!
//! The queue is bounded: a writer waits for room ([`QUEUE_LIMIT`]), and so does Raft. A saved `committed` alone is not
//! worth a sync: it takes no room, replaces the previous one, and wakes the flusher only after [`COMMITTED_DELAY`]
//! without another write.

use std::collections::VecDeque;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use openraft::storage::IOFlushed;
use parking_lot::{Condvar, Mutex};
use tokio::sync::{Notify, Semaphore, oneshot};
use tokio::time::Instant;

use super::{Counters, StoreError};
use crate::types::{Entry, LogId, TypeConfig, Vote};

/// Most writes that wait. An append carries up to openraft's `max_payload_entries` (300) entries: enough for many
/// batches, and when the disk is slower than that, Raft should feel it. When it is full the pusher waits.
pub const QUEUE_LIMIT: usize = 1024;
/// After a restart an older `committed` only means that a few entries are applied again a little later.
const COMMITTED_DELAY: Duration = Duration::from_millis(50);

/// One write.
pub enum Request {
    Append {
        entries: Vec<Arc<Entry>>,
        callback: IOFlushed<TypeConfig>,
    },
    /// `done` is answered when the vote is durable.
    Vote {
        vote: Vote,
        done: oneshot::Sender<Result<(), StoreError>>,
    },
    Committed(LogId),
    /// Removes these entries, the last one first.
    Truncate(Range<u64>),
    /// Remembers the last purged log id, and removes these entries, the first one first.
    Purge(LogId, Range<u64>),
    /// Answers when everything before it is durable.
    Barrier(oneshot::Sender<Result<(), StoreError>>),
}

pub struct Queue {
    waiting: Mutex<Waiting>,
    /// For a flusher that is a thread, and for one that is a task.
    wake: Condvar,
    rung: Notify,
    room: Semaphore,
}

#[derive(Default)]
struct Waiting {
    requests: VecDeque<Request>,
    /// Those that are worth a sync of their own.
    urgent: usize,
    /// When the oldest write that is not worth one came.
    patient_since: Option<Instant>,
    closed: bool,
}

/// When there is something to take.
enum Due {
    Now,
    At(Instant),
    WhenRung,
}

impl Waiting {
    fn due(&self) -> Due {
        if self.urgent > 0 || self.closed {
            return Due::Now;
        }
        match self.patient_since.map(|since| since + COMMITTED_DELAY) {
            None => Due::WhenRung,
            Some(deadline) if Instant::now() >= deadline => Due::Now,
            Some(deadline) => Due::At(deadline),
        }
    }
}

impl Queue {
    pub fn new() -> Self {
        Self { waiting: Mutex::default(), wake: Condvar::new(), rung: Notify::new(), room: Semaphore::new(QUEUE_LIMIT) }
    }

    /// Waits for room for one request: then push it, or give the room back.
    pub async fn reserve(&self, counters: &Counters) -> Result<(), StoreError> {
        if let Ok(permit) = self.room.try_acquire() {
            permit.forget();
            return Ok(());
        }
        counters.queue_wait();
        self.room.acquire().await.map_err(|_| StoreError::Closed)?.forget();
        Ok(())
    }

    pub fn unreserve(&self) {
        self.room.add_permits(1);
    }

    /// Needs a reservation.
    pub fn push(&self, request: Request) {
        let mut waiting = self.waiting.lock();
        waiting.requests.push_back(request);
        waiting.urgent += 1;
        self.ring();
    }

    /// Needs no reservation.
    pub fn push_committed(&self, committed: LogId) {
        let mut waiting = self.waiting.lock();
        if let Some(Request::Committed(last)) = waiting.requests.back_mut() {
            *last = committed;
            return;
        }
        waiting.requests.push_back(Request::Committed(committed));
        if waiting.patient_since.is_none() {
            waiting.patient_since = Some(Instant::now());
            self.ring();
        }
    }

    /// Waits for work, and takes at most `most` requests. None: the queue is closed and empty.
    pub fn take(&self, most: usize) -> Option<Vec<Request>> {
        let mut waiting = self.waiting.lock();
        loop {
            match waiting.due() {
                Due::Now => return self.take_from(&mut waiting, most),
                Due::At(deadline) => _ = self.wake.wait_until(&mut waiting, deadline.into_std()),
                Due::WhenRung => self.wake.wait(&mut waiting),
            }
        }
    }

    /// The same for a task.
    pub async fn taken(&self, most: usize) -> Option<Vec<Request>> {
        loop {
            let due = {
                let mut waiting = self.waiting.lock();
                match waiting.due() {
                    Due::Now => return self.take_from(&mut waiting, most),
                    due => due,
                }
            };
            match due {
                Due::At(deadline) => _ = tokio::time::timeout_at(deadline, self.rung.notified()).await,
                Due::Now | Due::WhenRung => self.rung.notified().await,
            }
        }
    }

    fn take_from(&self, waiting: &mut Waiting, most: usize) -> Option<Vec<Request>> {
        let count = waiting.requests.len().min(most);
        let taken: Vec<_> = waiting.requests.drain(..count).collect();
        let urgent = taken.iter().filter(|request| !matches!(request, Request::Committed(_))).count();
        waiting.urgent -= urgent;
        waiting.patient_since = None;
        if waiting.requests.iter().any(|request| matches!(request, Request::Committed(_))) {
            waiting.patient_since = Some(Instant::now());
        }
        self.room.add_permits(urgent);
        if taken.is_empty() { None } else { Some(taken) }
    }

    fn ring(&self) {
        self.wake.notify_one();
        self.rung.notify_one();
    }

    /// What waits is still taken; nothing is reserved any more.
    pub fn close(&self) {
        self.room.close();
        self.waiting.lock().closed = true;
        self.ring();
    }
}
