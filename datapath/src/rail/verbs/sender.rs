use std::collections::VecDeque;
use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use twinrail_datapath_sys::Buffer;
use twinrail_datapath_sys::verbs::{Completion, CompletionQueue, Completions, Region, Segment, WorkBatch, WorkList};
use twinrail_proto::rail::Kind;

use super::credits::{RESERVE, SendWindow};
use super::open::REQUESTS;
use super::path::{Exchange, Path, Request, cause_of};
use crate::Cause;
use crate::arena::{Arena, Slot, THREAD_SLOTS};
use crate::fast_map::FastMap;
use crate::rail::{Nanos, Outgoing, SendReport};

/// Every so many requests one reports its completion, and the last of a flush does: buffers come back soon, and most
/// requests cost no completion.
const REPORT_EVERY: usize = 16;

/// Room for the head of a message that is too large to go along with its request.
const CELL: usize = 128;

/// A message that no peer took for so long will not be taken: its receiver posts no buffers, or is stopped for longer than
/// paths live without hellos.
const STALLED: Nanos = 1_000_000_000;

/// A rail that keeps so many of a thread's buffers gets no more. One that is dead gives them back only when its hardware has given up,
/// after half a second: the other rail, and what the thread reads, live on with the rest.
const MOST_HELD: usize = THREAD_SLOTS as usize * 3 / 8;

/// How long the last messages of a rail that is closed may take.
const FAREWELL: Duration = Duration::from_millis(50);

pub(super) struct VerbsSender {
    /// Which of a path's queue pairs is this thread's.
    pub lane: usize,
    pub exchange: Arc<Exchange>,
    pub region: Arc<Region>,
    pub completions: Arc<CompletionQueue>,
    pub polled: Completions,
    pub heads: Heads,
    /// By queue pair number: those in use, and those whose requests are still under way.
    pub lanes: FastMap<u32, Lane>,
    pub by_peer: FastMap<IpAddr, u32>,
    /// Peers of this flush.
    pub touched: Vec<u32>,
    pub work: WorkList,
    /// Slots that the hardware has, or gets with this flush.
    pub held: usize,
    /// Slots of messages of this flush that did not go, or went with all of their bytes.
    pub idle: Vec<Slot>,
}

/// This thread's queue pair of a path.
pub(super) struct Lane {
    path: Arc<Path>,
    /// Which of its queue pairs.
    index: usize,
    window: SendWindow,
    /// Requests of this flush.
    queue: Vec<Outgoing>,
    underway: VecDeque<Underway>,
    next: u64,
    /// When a hello was sent last.
    greeted: Option<Nanos>,
}

/// A request that the hardware has.
struct Underway {
    token: u64,
    slot: Option<Slot>,
    cell: Option<u16>,
    since: Nanos,
}

/// What a message keeps until the hardware is done with it.
struct Borrowed {
    slot: Option<Slot>,
    cell: Option<u16>,
}

/// The heads of too many messages are under way.
struct NoCell;

/// Registered memory for heads.
pub(super) struct Heads {
    buffer: Buffer,
    free: Vec<u16>,
}

impl Heads {
    pub fn new(buffer: Buffer) -> Self {
        let free = (0..(buffer.len() / CELL) as u16).collect();
        Self { buffer, free }
    }

    /// Copies a head to a cell; None: all are under way.
    fn put(&mut self, head: &[u8], region: &Region) -> Option<(u16, Segment)> {
        let cell = self.free.pop()?;
        let start = usize::from(cell) * CELL;
        self.buffer[start..start + head.len()].copy_from_slice(head);
        Some((cell, region.segment(&self.buffer, start..start + head.len())))
    }
}

impl VerbsSender {
    pub fn flush(&mut self, posted: &mut Vec<Outgoing>, arena: &mut Arena, now: Nanos) -> SendReport {
        let mut report = SendReport::default();
        self.adopt();
        self.collect(|slot| arena.release(slot));
        self.sort(posted, arena, now, &mut report);
        let mut touched = std::mem::take(&mut self.touched);
        for number in touched.drain(..) {
            self.send(number, arena, now, &mut report);
        }
        self.touched = touched;
        if self.lane == 0 {
            self.tell_owed(now);
        }
        self.retire(arena, now);
        report
    }

    /// Drops all paths. Returns the buffer for heads and the slots in flight, which the hardware may read until the
    /// queue pairs are destroyed.
    pub fn close(mut self) -> (Buffer, Vec<Slot>) {
        let slots = self.lanes.drain().flat_map(|(_, lane)| lane.underway).filter_map(|it| it.slot).collect();
        (std::mem::take(&mut self.heads.buffer), slots)
    }

    /// Takes over the paths that were made.
    fn adopt(&mut self) {
        while let Some(path) = self.exchange.for_senders[self.lane].pop() {
            let number = path.queue_pairs[self.lane].number();
            self.by_peer.insert(path.peer, number);
            let window = SendWindow::new(path.window);
            let (queue, underway) = (Vec::with_capacity(REQUESTS), VecDeque::with_capacity(REQUESTS));
            self.lanes.insert(number, Lane { path, index: self.lane, window, queue, underway, next: 0, greeted: None });
        }
    }

    /// Takes what the hardware is done with.
    fn collect(&mut self, mut release: impl FnMut(Slot)) {
        loop {
            match self.completions.poll(&mut self.polled) {
                Ok(0) | Err(_) => return,
                Ok(_) => {}
            }
            for completion in self.polled.iter() {
                let Some(lane) = self.lanes.get_mut(&completion.queue_pair()) else { continue };
                lane.finish(&completion, &mut self.heads, |slot| {
                    self.held -= 1;
                    release(slot);
                });
                if let Err(error) = completion.result() {
                    self.exchange.break_path(&lane.path, cause_of(error));
                }
            }
        }
    }

    /// Puts each message to its path, or drops it.
    fn sort(&mut self, posted: &mut Vec<Outgoing>, arena: &mut Arena, now: Nanos, report: &mut SendReport) {
        for message in posted.drain(..) {
            let number = self.by_peer.get(&message.to).copied();
            let lane = number.and_then(|it| self.lanes.get_mut(&it)).filter(|it| it.path.is_usable());
            let is_hello = is_hello(&message);
            let has_room = self.held < MOST_HELD || message.body.is_none();
            match lane.map(|it| (has_room && it.is_open(), it)) {
                Some((true, lane)) => {
                    if is_hello && lane.greets_the_unheard(now) {
                        self.exchange.ask(Request::Probe(message.to));
                    }
                    if lane.queue.is_empty() {
                        self.touched.push(number.unwrap_or_default());
                    }
                    lane.window.send();
                    self.held += usize::from(message.body.is_some());
                    lane.queue.push(message);
                    continue;
                }
                // An unsent hello does not count as a lost frame: the path is down, or will be.
                Some((false, lane)) => {
                    report.full += u64::from(!is_hello);
                    if lane.window.is_overdrawn(lane.taken_by_peer()) {
                        self.exchange.break_path(&lane.path, Some(Cause::RailCredit));
                    }
                }
                None if is_hello => self.exchange.ask(Request::Connect(message.to)),
                None => report.unconnected += 1,
            }
            if let Some(body) = message.body {
                arena.release(body.slot);
            }
        }
    }

    fn send(&mut self, number: u32, arena: &mut Arena, now: Nanos, report: &mut SendReport) {
        let Some(lane) = self.lanes.get_mut(&number) else { return };
        let mut queue = std::mem::take(&mut lane.queue);
        let mut batch = self.work.start();
        for (at, message) in queue.iter().enumerate() {
            let reported = (at + 1) % REPORT_EVERY == 0;
            match add(&mut batch, lane, message, arena, &mut self.heads, &self.region, reported) {
                Ok(Borrowed { slot, cell }) => {
                    if slot.is_none() {
                        self.idle.extend(message.body.map(|it| it.slot));
                    }
                    lane.underway.push_back(Underway { token: lane.next, slot, cell, since: now });
                    lane.next += 1;
                }
                Err(NoCell) => {
                    report.full += 1;
                    lane.window.take_back();
                    self.idle.extend(message.body.map(|it| it.slot));
                }
            }
        }
        let tried = batch.len();
        let (taken, result) = batch.post(&lane.path.queue_pairs[self.lane]);
        report.sent += taken as u64;
        report.refused += (tried - taken) as u64;
        if let Err(error) = result {
            tracing::debug!(peer = %lane.path.peer, %error, "cannot post to a queue pair");
            for Underway { slot, cell, .. } in lane.underway.drain(lane.underway.len() - (tried - taken)..) {
                self.idle.extend(slot);
                self.heads.free.extend(cell);
            }
            self.exchange.break_path(&lane.path, Some(Cause::RailBroken));
        }
        self.held -= self.idle.len();
        self.idle.drain(..).for_each(|it| arena.release(it));
        queue.clear();
        lane.queue = queue;
    }

    /// Tells peers how much was taken, where no message did.
    fn tell_owed(&mut self, now: Nanos) {
        while let Some(path) = self.exchange.owing.pop() {
            path.owing.store(false, Ordering::Release);
            let number = path.queue_pairs[self.lane].number();
            let Some(lane) = self.lanes.get_mut(&number).filter(|it| it.path.is_usable()) else { continue };
            // Each says it of one of the two queue pairs.
            while path.is_owed() && lane.underway.len() < REQUESTS {
                let mut batch = self.work.start();
                batch.send_inline(lane.next, &[], Some(path.tell()), true);
                if batch.post(&path.queue_pairs[self.lane]).0 == 0 {
                    self.exchange.break_path(&path, Some(Cause::RailBroken));
                    break;
                }
                lane.underway.push_back(Underway { token: lane.next, slot: None, cell: None, since: now });
                lane.next += 1;
            }
        }
    }

    /// Ends paths that do not move, and forgets those that broke when the hardware has given all of their buffers back.
    fn retire(&mut self, arena: &mut Arena, now: Nanos) {
        let (exchange, heads) = (&self.exchange, &mut self.heads);
        let gone = self.lanes.extract_if(|_, lane| {
            let oldest = lane.underway.front().map(|it| now.saturating_sub(it.since));
            if oldest.is_some_and(|it| it > STALLED) {
                exchange.break_path(&lane.path, Some(Cause::RailStalled));
            }
            let broken = lane.path.broken.load(Ordering::Acquire);
            // Hardware that works on may still read what it did not give back.
            let lost = |age| age > 2 * STALLED && lane.path.broken_off.load(Ordering::Acquire);
            broken && oldest.is_none_or(lost)
        });
        for (number, mut lane) in gone {
            for Underway { slot, cell, .. } in lane.underway.drain(..) {
                self.held -= usize::from(slot.is_some());
                slot.into_iter().for_each(|it| arena.release(it));
                heads.free.extend(cell);
            }
            if self.by_peer.get(&lane.path.peer) == Some(&number) {
                self.by_peer.remove(&lane.path.peer);
            }
            exchange.finish(lane.path);
        }
    }
}

/// What was sent last, a farewell, still goes out; then the paths are given up.
impl Drop for VerbsSender {
    fn drop(&mut self) {
        let until = Instant::now() + FAREWELL;
        let waits = |it: &Lane| it.path.is_usable() && !it.underway.is_empty();
        while Instant::now() < until && self.lanes.values().any(waits) {
            self.collect(|_| {});
            std::thread::sleep(Duration::from_millis(1));
        }
        for (_, lane) in self.lanes.drain() {
            self.exchange.finish(lane.path);
        }
    }
}

impl Lane {
    /// Whether the queue pair takes one more message, and the peer has a buffer for it. Places are left for what tells the
    /// peer how much was taken.
    fn is_open(&self) -> bool {
        let room = REQUESTS - usize::from(RESERVE);
        self.underway.len() + self.queue.len() < room && self.window.is_open(self.taken_by_peer())
    }

    /// A hello is sent now. Whether the peer was not heard for one and a half of their intervals: whoever is there says so each time.
    fn greets_the_unheard(&mut self, now: Nanos) -> bool {
        let heard = self.path.heard.load(Ordering::Relaxed);
        let interval = self.greeted.replace(now).map(|last| now.saturating_sub(last));
        interval.is_some_and(|it| now.saturating_sub(heard) > it + it / 2)
    }

    fn taken_by_peer(&self) -> u32 {
        self.path.taken_by_peer[self.index].load(Ordering::Relaxed)
    }

    /// This request and all before it are done.
    fn finish(&mut self, completion: &Completion, heads: &mut Heads, mut release: impl FnMut(Slot)) {
        while let Some(Underway { slot, cell, .. }) = self.underway.pop_front_if(|it| it.token <= completion.id()) {
            slot.into_iter().for_each(&mut release);
            heads.free.extend(cell);
        }
    }
}

pub(super) fn is_hello(message: &Outgoing) -> bool {
    message.head.bytes().get(3) == Some(&(Kind::Hello as u8))
}

/// Puts a message together: small ones go along with their request, the bytes of others are taken from where they are.
fn add<'a>(
    batch: &mut WorkBatch<'a>,
    lane: &Lane,
    message: &'a Outgoing,
    arena: &'a Arena,
    heads: &mut Heads,
    region: &Region,
    reported: bool,
) -> Result<Borrowed, NoCell> {
    let head = message.head.bytes();
    if message.len() <= lane.path.queue_pairs[lane.index].inline() {
        let body = message.body.map_or(&[][..], |it| arena.piece(it));
        batch.send_inline(lane.next, &[head, body], Some(lane.path.tell()), reported);
        return Ok(Borrowed { slot: None, cell: None });
    }
    let slot = message.body.map(|it| it.slot);
    let body = message.body.map(|it| region.segment(arena.buffer(it.slot), it.range()));
    if head.is_empty() {
        batch.send(lane.next, body.as_slice(), Some(lane.path.tell()), reported);
        return Ok(Borrowed { slot, cell: None });
    }
    let (cell, head) = heads.put(head, region).ok_or(NoCell)?;
    // Not before it is sure that the message goes: what the peer was told by it is not said again.
    let told = Some(lane.path.tell());
    match body {
        Some(body) => batch.send(lane.next, &[head, body], told, reported),
        None => batch.send(lane.next, &[head], told, reported),
    }
    Ok(Borrowed { slot, cell: Some(cell) })
}
