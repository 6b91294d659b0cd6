//! The handle of the control core, shared by all parts of a director.
//!
//! Its lock is taken last: a caller may hold the state, but takes no other lock while it reads the core.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::{Notify, mpsc, oneshot, watch};
use twinrail_common::clock;
use twinrail_control::{Control, Event, LeaseGrant, PermitGrant, Refusal, Troubles, World};
use twinrail_failover::Health;
use twinrail_proto::domain::{Name, Timing};
use twinrail_raft_store::state::State;

/// The most events that wait for the core. Beyond that their senders wait.
pub const INBOX: usize = 1024;

pub type LeaseAnswer = oneshot::Sender<Result<LeaseGrant, Refusal>>;

/// An event, with the way back if it is a request for a lease.
pub type Input = (Event<'static>, Option<LeaseAnswer>);

pub struct SharedControl {
    pub(crate) core: Mutex<Control>,
    inbox: mpsc::Sender<Input>,
    tickets: AtomicU64,
    pub(crate) republish: Notify,
    verdicts: watch::Sender<()>,
}

/// A director gets no lease while this exists.
pub struct Leaving<'a>(&'a SharedControl);

impl SharedControl {
    pub fn new(core: Control) -> (Self, mpsc::Receiver<Input>) {
        let (inbox, inputs) = mpsc::channel(INBOX);
        let (tickets, republish, verdicts) = Default::default();
        (Self { core: Mutex::new(core), inbox, tickets, republish, verdicts }, inputs)
    }

    pub async fn send(&self, event: Event<'static>) {
        // The driver ends only when the director does.
        let _ = self.inbox.send((event, None)).await;
    }

    /// The number of a request for a lease, in the order of arrival.
    pub fn ticket(&self) -> u64 {
        self.tickets.fetch_add(1, Ordering::Relaxed)
    }

    /// Sends [`Event::LeaseRequested`], and waits for the answer.
    pub async fn request_lease(&self, event: Event<'static>) -> Result<LeaseGrant, Refusal> {
        let (answer, answered) = oneshot::channel();
        let _ = self.inbox.send((event, Some(answer))).await;
        answered.await.unwrap_or(Err(Refusal::NotLeader))
    }

    /// Sends [`Event::Republish`] without waiting.
    pub fn republish(&self) {
        self.republish.notify_one();
    }

    pub fn announce_verdict(&self) {
        self.verdicts.send_replace(());
    }

    /// Changes with the health of any director, and when the leader's process has ended.
    pub fn verdicts(&self) -> watch::Receiver<()> {
        self.verdicts.subscribe()
    }

    /// Only one director at a time may be leaving.
    pub fn withhold_lease(&self, director: &Name) -> Leaving<'_> {
        self.core.lock().withhold_lease(Some(director.clone()));
        Leaving(self)
    }

    /// See [`Control::lease_ended`].
    pub fn lease_ended(&self, term: u64, director: &Name) -> Result<(), Duration> {
        self.core.lock().lease_ended(term, director, clock::now())
    }

    /// See [`Control::grant_permits`].
    pub fn grant_permits(&self, server: &Name, state: &State) -> Option<PermitGrant> {
        self.core.lock().grant_permits(server, state, clock::now())
    }

    pub fn read<T>(&self, query: impl FnOnce(&Control) -> T) -> T {
        query(&self.core.lock())
    }

    pub fn health(&self, director: &Name) -> Health {
        self.read(|it| it.health(director))
    }

    /// See [`Control::is_alive`].
    pub fn is_alive(&self, director: &Name) -> bool {
        self.read(|it| it.is_alive(director))
    }

    /// See [`Control::is_stalled`].
    pub fn is_stalled(&self, director: &Name) -> bool {
        self.read(|it| it.is_stalled(director))
    }

    pub fn troubles(&self) -> BTreeMap<Name, Troubles> {
        self.read(|it| it.troubles().clone())
    }

    pub fn world(&self) -> World {
        self.read(|it| it.world(clock::now()))
    }

    pub fn lease_left(&self) -> Option<Duration> {
        self.read(|it| it.lease_left(clock::now()))
    }

    /// The cluster's timing, as far as this director knows.
    pub fn timing(&self) -> Timing {
        self.read(|it| it.timing().newest())
    }
}

impl Drop for Leaving<'_> {
    fn drop(&mut self) {
        self.0.core.lock().withhold_lease(None);
    }
}
