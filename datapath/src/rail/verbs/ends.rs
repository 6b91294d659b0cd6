//! The ends of a rail that the datapath's threads own. They outlive the RDMA device.
//!
//! The device's objects are behind mutexes, so the connector can take them from an idle thread: some drivers block a
//! device's removal until it is closed. The connector makes no system call while it holds such a mutex.

use std::net::IpAddr;
use std::os::fd::{AsFd, BorrowedFd};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use twinrail_datapath_sys::Epoll;
use twinrail_proto::rail::MAX_MESSAGE;

use super::connector::ConnectorThread;
use super::path::{Exchange, Request};
use super::receiver::VerbsReceiver;
use super::sender::{VerbsSender, is_hello};
use crate::Cause;
use crate::arena::{Arena, Slot};
use crate::rail::{Incoming, Nanos, Outgoing, RailReceiver, RailSender, ReceiveReport, SendReport};

pub(super) struct SendEnd {
    pub exchange: Arc<Exchange>,
    pub state: Arc<Mutex<SendState>>,
    pub posted: Vec<Outgoing>,
}

#[derive(Default)]
pub(super) struct SendState {
    /// None while the device is closed.
    pub sender: Option<VerbsSender>,
    /// Slots that were in flight when the device was closed. The next flush releases them.
    pub abandoned: Vec<Slot>,
}

pub(super) struct ReceiveEnd {
    pub exchange: Arc<Exchange>,
    /// None while the device is closed.
    pub receiver: Arc<Mutex<Option<VerbsReceiver>>>,
    /// Readable when the completion queue or the exchange's eventfd is.
    pub wait: Arc<Epoll>,
    pub _connector: ConnectorThread,
}

pub(super) fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl RailSender for SendEnd {
    fn post(&mut self, arena: &mut Arena, message: Outgoing) {
        if let Some(body) = message.body {
            arena.hold(body.slot);
        }
        self.posted.push(message);
    }

    fn flush(&mut self, arena: &mut Arena, now: Nanos) -> SendReport {
        let mut state = lock(&self.state);
        state.abandoned.drain(..).for_each(|it| arena.release(it));
        if let Some(sender) = &mut state.sender {
            return sender.flush(&mut self.posted, arena, now);
        }
        let unconnected = self.posted.iter().filter(|it| !is_hello(it)).count() as u64;
        self.posted.drain(..).filter_map(|it| it.body).for_each(|it| arena.release(it.slot));
        SendReport { unconnected, ..SendReport::default() }
    }

    /// Whole messages: the hardware cuts them into packets.
    fn limit(&self) -> u32 {
        MAX_MESSAGE as u32
    }

    fn refresh(&mut self) {}

    fn forget(&mut self, peer: IpAddr) {
        self.exchange.ask(Request::Forget(peer));
    }
}

impl RailReceiver for ReceiveEnd {
    fn receive(&mut self, arena: &mut Arena, now: Nanos, into: &mut Vec<Incoming>) -> ReceiveReport {
        self.exchange.receiver.clear();
        let mut report = lock(&self.receiver).as_mut().map(|it| it.receive(arena, now, into)).unwrap_or_default();
        report.closed = !self.exchange.refused.is_empty() || !self.exchange.causes.is_empty();
        report
    }

    fn next_refusal(&mut self) -> Option<IpAddr> {
        self.exchange.refused.pop()
    }

    fn next_cause(&mut self) -> Option<(Cause, Option<IpAddr>)> {
        self.exchange.causes.pop()
    }

    fn fd(&self) -> Option<BorrowedFd<'_>> {
        Some(self.wait.as_fd())
    }

    fn next_deadline(&self) -> Option<Nanos> {
        None
    }
}
