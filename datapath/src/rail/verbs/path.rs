use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU32, AtomicU64, Ordering};

use crossbeam_queue::ArrayQueue;
use twinrail_datapath_sys::EventFd;
use twinrail_datapath_sys::verbs::{QueuePair, WorkError};

use super::credits::{self, Taken};
use crate::Cause;
use crate::rail::Nanos;

/// News between the threads of a rail. One for each path and a few more; when it is full the news is lost, and what it was
/// about is tried again by the next hello.
const NEWS: usize = 2048;

/// One connection with one peer, as all threads of the rail see it.
pub(super) struct Path {
    pub peer: IpAddr,
    /// One for each sending thread.
    pub queue_pairs: [Arc<QueuePair>; 2],
    pub window: u16,
    /// What was taken from each of the peer's queue pairs.
    pub taken: [Taken; 2],
    /// How many of ours the peer took, as it said last.
    pub taken_by_peer: [AtomicU32; 2],
    /// The peer receives: messages may be sent.
    pub ready: AtomicBool,
    pub broken: AtomicBool,
    /// The hardware was told: it reads and sends no more.
    pub broken_off: AtomicBool,
    /// Somebody has said why it broke.
    pub explained: AtomicBool,
    /// When a message came last.
    pub heard: AtomicU64,
    /// It is in the list of those whose peer is to be told.
    pub owing: AtomicBool,
}

impl Path {
    pub fn new(peer: IpAddr, queue_pairs: [Arc<QueuePair>; 2], window: u16, ready: bool, now: Nanos) -> Self {
        Self {
            peer,
            queue_pairs,
            window,
            taken: Default::default(),
            taken_by_peer: Default::default(),
            ready: AtomicBool::new(ready),
            broken: AtomicBool::new(false),
            broken_off: AtomicBool::new(false),
            explained: AtomicBool::new(false),
            heard: AtomicU64::new(now),
            owing: AtomicBool::new(false),
        }
    }

    pub fn numbers(&self) -> [u32; 2] {
        self.queue_pairs.each_ref().map(|it| it.number())
    }

    pub fn is_usable(&self) -> bool {
        self.ready.load(Ordering::Acquire) && !self.broken.load(Ordering::Acquire)
    }

    /// The connector ends it itself: nothing more is said of it.
    pub fn give_up(&self) {
        self.explained.store(true, Ordering::Release);
        self.broken.store(true, Ordering::Release);
    }

    /// The number that goes along with a message, telling the peer how many were taken. The message must go.
    pub fn tell(&self) -> u32 {
        let [first, second] = &self.taken;
        let lane = usize::from(second.untold() > first.untold());
        credits::pack(lane, self.taken[lane].tell())
    }

    pub fn is_owed(&self) -> bool {
        self.taken.iter().any(|it| it.is_owed(self.window))
    }

    /// The peer says how many of ours it took. False: that cannot be.
    pub fn hear(&self, number: u32) -> bool {
        let (lane, taken) = credits::unpack(number);
        let known = &self.taken_by_peer[lane];
        let learnt = credits::learn(known.load(Ordering::Relaxed), taken, self.window);
        learnt.inspect(|&it| known.store(it, Ordering::Relaxed)).is_some()
    }
}

/// What a thread asks of the connector.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Request {
    /// There is something to send to this peer, and no path.
    Connect(IpAddr),
    /// The peer was not heard for a while: is there anybody?
    Probe(IpAddr),
    /// This machine is no longer a peer.
    Forget(IpAddr),
}

/// Where the threads of a rail leave news for each other.
pub(super) struct Exchange {
    pub requests: ArrayQueue<Request>,
    /// Paths that broke, and why, as far as that is known.
    pub broken: ArrayQueue<(Arc<Path>, Option<Cause>)>,
    /// Paths that nobody of the datapath uses any more: destroying their queue pairs takes its time.
    pub done: ArrayQueue<Arc<Path>>,
    pub stop: AtomicBool,
    /// Wakes the connector.
    pub connector: EventFd,
    pub for_senders: [ArrayQueue<Arc<Path>>; 2],
    pub for_receiver: ArrayQueue<Arc<Path>>,
    /// Peers that are known to have closed their end.
    pub refused: ArrayQueue<IpAddr>,
    /// The causes of the rail's own drops and closed paths, each with the peer if it is known.
    pub causes: ArrayQueue<(Cause, Option<IpAddr>)>,
    /// Wakes the receiver.
    pub receiver: EventFd,
    /// Paths whose peer is to be told how much was taken.
    pub owing: ArrayQueue<Arc<Path>>,
}

impl Exchange {
    pub fn new() -> std::io::Result<Arc<Self>> {
        Ok(Arc::new(Self {
            requests: ArrayQueue::new(NEWS),
            broken: ArrayQueue::new(NEWS),
            done: ArrayQueue::new(NEWS),
            stop: AtomicBool::new(false),
            connector: EventFd::new()?,
            for_senders: [ArrayQueue::new(NEWS), ArrayQueue::new(NEWS)],
            for_receiver: ArrayQueue::new(NEWS),
            refused: ArrayQueue::new(NEWS),
            causes: ArrayQueue::new(NEWS),
            receiver: EventFd::new()?,
            owing: ArrayQueue::new(NEWS),
        }))
    }

    /// Drops every queued path, so that none keeps a closed device open.
    pub fn drop_paths(&self) {
        while self.broken.pop().is_some() {}
        for queue in self.for_senders.iter().chain([&self.for_receiver, &self.done, &self.owing]) {
            while queue.pop().is_some() {}
        }
    }

    pub fn ask(&self, request: Request) {
        if self.requests.push(request).is_ok() {
            self.connector.wake();
        }
    }

    /// The path works no more. The first who knows why says why; None: somebody else will.
    pub fn break_path(&self, path: &Arc<Path>, cause: Option<Cause>) {
        let was_broken = path.broken.swap(true, Ordering::AcqRel);
        let is_news = match cause {
            Some(_) => !path.explained.swap(true, Ordering::AcqRel),
            None => !was_broken,
        };
        if is_news && self.broken.push((Arc::clone(path), cause)).is_ok() {
            self.connector.wake();
        }
    }

    pub fn finish(&self, path: Arc<Path>) {
        if self.done.push(path).is_ok() {
            self.connector.wake();
        }
    }
}

/// What a failed work request says of its path. None: it was only flushed, after another one had failed.
pub(super) fn cause_of(error: WorkError) -> Option<Cause> {
    Some(match error {
        WorkError::Flushed => return None,
        WorkError::RetryExceeded => Cause::RailUnanswered,
        WorkError::ReceiverNotReady => Cause::RailStalled,
        WorkError::Length => Cause::TooLarge,
        WorkError::RemoteAccess => Cause::RailAccess,
        WorkError::RemoteInvalid => Cause::RailRequest,
        WorkError::Protection | WorkError::Operation | WorkError::RemoteFailed | WorkError::Other(_) => {
            Cause::RailBroken
        }
    })
}
