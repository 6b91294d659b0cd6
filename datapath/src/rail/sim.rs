//! An in-memory rail. It is seeded and takes time as an argument, so a run can be repeated exactly. Each frame has a
//! random delay within a range; frames from one sender to one receiver stay in order, as on a real fabric.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::ops::Range;
use std::os::fd::BorrowedFd;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};

use super::{Incoming, Nanos, Outgoing, RailEnds, RailReceiver, RailSender, ReceiveReport, SendReport};
use crate::Cause;
use crate::arena::Arena;

/// Messages on their way to one receiver. More are dropped, as a full socket buffer drops them.
const MESSAGES_UNDERWAY: usize = 4096;

/// Messages of one receive.
const RECEIVE_BATCH: usize = 16;

/// A fabric, and who is attached to it.
#[derive(Clone)]
pub struct SimFabric {
    state: Arc<Mutex<State>>,
}

struct State {
    random: SmallRng,
    latency: Range<Nanos>,
    inboxes: BTreeMap<IpAddr, Delayed>,
    last_due: BTreeMap<(IpAddr, IpAddr), Nanos>,
}

/// Messages that wait for their time, outside of any arena. Those with the same time keep their order.
#[derive(Default)]
pub(super) struct Delayed {
    messages: BTreeMap<(Nanos, u64), (IpAddr, Vec<u8>)>,
    sequence: u64,
}

impl Delayed {
    pub fn len(&self) -> usize {
        self.messages.len()
    }

    pub fn push(&mut self, due: Nanos, from: IpAddr, message: Vec<u8>) {
        self.sequence += 1;
        self.messages.insert((due, self.sequence), (from, message));
    }

    pub fn next_due(&self) -> Option<Nanos> {
        self.messages.keys().next().map(|&(due, _)| due)
    }

    /// Moves the first message to the arena. None: no message is due, or the arena is full.
    pub fn pop_due(&mut self, arena: &mut Arena, now: Nanos) -> Option<Incoming> {
        let first = self.messages.first_entry().filter(|it| it.key().0 <= now)?;
        let message = arena.store(&first.get().1)?;
        Some(Incoming { from: first.remove().0, message })
    }
}

impl SimFabric {
    pub fn new(seed: u64, latency: Range<Nanos>) -> Self {
        let random = SmallRng::seed_from_u64(seed);
        let (inboxes, last_due) = (BTreeMap::new(), BTreeMap::new());
        Self { state: Arc::new(Mutex::new(State { random, latency, inboxes, last_due })) }
    }

    /// Attaches a machine. `limit` is the largest datagram that its end takes whole.
    pub fn attach(&self, address: IpAddr, limit: u32) -> RailEnds {
        self.lock().inboxes.entry(address).or_default();
        let sender = || SimSender { fabric: self.clone(), address, limit, posted: Vec::new() };
        RailEnds {
            receiver: Box::new(SimReceiver { fabric: self.clone(), address }),
            senders: [Box::new(sender()), Box::new(sender())],
        }
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl State {
    /// Whether the message is on its way now: nobody may be there, or its inbox may be full.
    fn send(&mut self, from: IpAddr, to: IpAddr, message: Vec<u8>, now: Nanos) -> bool {
        let latency = self.random.random_range(self.latency.clone());
        let Some(inbox) = self.inboxes.get_mut(&to).filter(|it| it.len() < MESSAGES_UNDERWAY) else { return false };
        let last_due = self.last_due.entry((from, to)).or_default();
        let due = (now + latency).max(*last_due);
        *last_due = due;
        inbox.push(due, from, message);
        true
    }
}

struct SimSender {
    fabric: SimFabric,
    address: IpAddr,
    limit: u32,
    posted: Vec<Outgoing>,
}

impl RailSender for SimSender {
    fn post(&mut self, arena: &mut Arena, message: Outgoing) {
        if let Some(body) = message.body {
            arena.hold(body.slot);
        }
        self.posted.push(message);
    }

    fn flush(&mut self, arena: &mut Arena, now: Nanos) -> SendReport {
        let mut report = SendReport::default();
        let mut state = self.fabric.lock();
        for Outgoing { to, limit: _, class: _, head, body } in self.posted.drain(..) {
            let bytes = [head.bytes(), body.map_or(&[], |it| arena.piece(it))].concat();
            match state.send(self.address, to, bytes, now) {
                true => report.sent += 1,
                false => report.full += 1,
            }
            if let Some(body) = body {
                arena.release(body.slot);
            }
        }
        report
    }

    fn limit(&self) -> u32 {
        self.limit
    }

    fn refresh(&mut self) {}

    fn forget(&mut self, _peer: IpAddr) {}
}

struct SimReceiver {
    fabric: SimFabric,
    address: IpAddr,
}

impl RailReceiver for SimReceiver {
    fn receive(&mut self, arena: &mut Arena, now: Nanos, into: &mut Vec<Incoming>) -> ReceiveReport {
        let mut state = self.fabric.lock();
        let Some(inbox) = state.inboxes.get_mut(&self.address) else { return ReceiveReport::default() };
        for _ in 0..RECEIVE_BATCH {
            if inbox.next_due().is_none_or(|due| due > now) {
                return ReceiveReport::default();
            }
            let Some(incoming) = inbox.pop_due(arena, now) else { break };
            into.push(incoming);
        }
        ReceiveReport { more: true, ..ReceiveReport::default() }
    }

    fn next_refusal(&mut self) -> Option<IpAddr> {
        None
    }

    fn next_cause(&mut self) -> Option<(Cause, Option<IpAddr>)> {
        None
    }

    fn fd(&self) -> Option<BorrowedFd<'_>> {
        None
    }

    fn next_deadline(&self) -> Option<Nanos> {
        self.fabric.lock().inboxes.get(&self.address)?.next_due()
    }
}
