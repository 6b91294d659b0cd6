use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use twinrail_datapath_sys::Buffer;
use twinrail_datapath_sys::verbs::{Completion, CompletionQueue, Completions, Region, SharedReceives, WorkError};

use super::path::{Exchange, Path, cause_of};
use crate::Cause;
use crate::arena::{Arena, Piece};
use crate::fast_map::FastMap;
use crate::rail::{Incoming, Nanos, ReceiveReport};

/// Times in a row that the queue is looked at again after it was armed: what comes in between is taken at once, but the
/// thread goes on to its other rail and its timer.
const LOOKS: usize = 4;

pub(super) struct VerbsReceiver {
    pub exchange: Arc<Exchange>,
    pub receives: Arc<SharedReceives>,
    pub completions: Arc<CompletionQueue>,
    pub polled: Completions,
    pub region: Arc<Region>,
    /// By queue pair number; with which of the path's it is.
    pub paths: FastMap<u32, (Arc<Path>, usize)>,
    /// Closed paths, until what they left in the completion queue was taken: hardware that destroys a queue pair forgets it, and
    /// with it the buffers that were received into.
    pub closed: Vec<Arc<Path>>,
}

impl VerbsReceiver {
    pub fn receive(&mut self, arena: &mut Arena, now: Nanos, into: &mut Vec<Incoming>) -> ReceiveReport {
        self.adopt();
        let mut report = ReceiveReport::default();
        let closed = self.closed.len();
        let mut count = self.take_batch(arena, now, into, &mut report);
        if count < self.polled.room() {
            self.closed.drain(..closed).for_each(|it| self.exchange.finish(it));
        }
        // While it is busy the channel stays readable, and nothing is armed. Before it sleeps it looks once more.
        for _ in 0..LOOKS {
            if count == self.polled.room() {
                break;
            }
            if self.completions.clear().and_then(|()| self.completions.arm()).is_err() {
                break;
            }
            count = self.take_batch(arena, now, into, &mut report);
            if count == 0 {
                break;
            }
        }
        report.more = count > 0;
        if report.more {
            // The channel may have been cleared: the thread comes back all the same.
            self.exchange.receiver.wake();
        }
        report
    }

    /// Takes over the paths that were made, and forgets those that broke.
    fn adopt(&mut self) {
        while let Some(path) = self.exchange.for_receiver.pop() {
            for (lane, queue_pair) in path.queue_pairs.iter().enumerate() {
                let number = queue_pair.number();
                match path.broken.load(Ordering::Acquire) {
                    true => drop(self.paths.remove(&number)),
                    false => drop(self.paths.insert(number, (Arc::clone(&path), lane))),
                }
            }
            if path.broken.load(Ordering::Acquire) {
                self.closed.push(path);
            }
        }
    }

    fn take_batch(
        &mut self,
        arena: &mut Arena,
        now: Nanos,
        into: &mut Vec<Incoming>,
        report: &mut ReceiveReport,
    ) -> usize {
        let Ok(count) = self.completions.poll(&mut self.polled) else { return 0 };
        for at in 0..count {
            let completion = self.polled.get(at);
            let Some(mut buffer) = self.receives.take(&completion) else { continue };
            if let Some(from) = self.judge(&completion, now) {
                match arena.take() {
                    Some(slot) => {
                        arena.exchange(slot, &mut buffer);
                        into.push(Incoming { from, message: Piece::new(slot, 0..completion.length()) });
                    }
                    None => report.no_buffer += 1,
                }
            }
            self.post(buffer);
        }
        count
    }

    /// Whose message it is, if it is one to be passed on.
    fn judge(&mut self, completion: &Completion, now: Nanos) -> Option<IpAddr> {
        if !self.paths.contains_key(&completion.queue_pair()) {
            // Perhaps it was made since this batch began.
            self.adopt();
        }
        let Some((path, lane)) = self.paths.get(&completion.queue_pair()) else {
            // Of a path that broke: it counted for that.
            return None;
        };
        if let Err(error) = completion.result() {
            self.exchange.break_path(path, why_not_received(error));
            return None;
        }
        if !completion.immediate().is_some_and(|told| path.hear(told)) {
            self.exchange.break_path(path, Some(Cause::RailCredit));
            return None;
        }
        path.heard.store(now, Ordering::Relaxed);
        path.ready.store(true, Ordering::Release);
        if completion.length() == 0 {
            return None;
        }
        if !path.taken[*lane].take(path.window) {
            self.exchange.break_path(path, Some(Cause::RailCredit));
            return None;
        }
        if path.is_owed()
            && !path.owing.swap(true, Ordering::AcqRel)
            && self.exchange.owing.push(Arc::clone(path)).is_err()
        {
            path.owing.store(false, Ordering::Release);
        }
        Some(path.peer)
    }

    /// Gives a buffer to the hardware again.
    fn post(&mut self, buffer: Buffer) {
        if let Err((_, error)) = self.receives.post(&self.region, buffer) {
            tracing::error!(%error, "cannot repost an RDMA receive buffer; the rail continues without it");
        }
    }
}

/// Devices have two names for a message that is larger than its buffer: a wrong length, or (Soft-RoCE) a receive that could not
/// be carried out. All of ours can be, but for that.
fn why_not_received(error: WorkError) -> Option<Cause> {
    if error == WorkError::Operation { Some(Cause::TooLarge) } else { cause_of(error) }
}
