//! The thread that drives an engine: it waits, runs one turn, and repeats. A machine has two: one receives from the
//! rails, the other from the edges.
//!
//! ```text
//!   wait ──▶ begin(now) ──▶ ready(token) … ──▶ tick ──▶ finish ──┐
//!     ▲      one clock      sockets, devices   timer    send all  │
//!     └───────────────────────────────────────────────────────────┘
//! ```

use std::os::fd::BorrowedFd;
use std::sync::Arc;
use std::thread::JoinHandle;
use std::time::Duration;

use twinrail_datapath_sys::{Epoll, Events, Readiness, TimerFd, monotonic_ns};
use twinrail_proto::domain::Rail;

use crate::error::StartError;
use crate::exchange::Exchange;
use crate::priority::Priority;
use crate::rail::Nanos;
use crate::tempo::{SharedTempo, Tempo};
use crate::waiter::left;

const WAKE: u64 = 0;
const TIMER: u64 = 1;
/// Tokens of the rails; those of edges follow.
pub(crate) const RAILS: [(Rail, u64); 2] = [(Rail::A, 2), (Rail::B, 3)];
pub(crate) const FIRST_EDGE: u64 = 16;

/// Descriptors served in one turn. More wait for the next one: epoll goes round.
const READY_AT_ONCE: usize = 64;

/// What a thread runs.
pub(crate) trait Engine: Send + 'static {
    fn begin(&mut self, now: Nanos);
    fn ready(&mut self, readiness: Readiness, now: Nanos);
    /// The hello interval is over, and all that was ready has been served.
    fn tick(&mut self, _now: Nanos) {}
    /// Whether it needs no timer, because its deadlines cover all its work. Each turn then ends with a tick.
    fn is_resting(&self) -> bool {
        false
    }
    /// Sends what the turn gathered. `all_seen`: nothing that was ready is left for the next turn, as far as the wait
    /// could tell.
    fn finish(&mut self, now: Nanos, all_seen: bool);
    fn next_deadline(&self) -> Option<Nanos>;
    /// The thread ends.
    fn farewell(&mut self, _now: Nanos) {}
}

/// The threads of a machine; dropping it stops and joins them.
pub(crate) struct Threads<T: Send + Sync + 'static> {
    exchange: Arc<Exchange<T>>,
    handles: Vec<JoinHandle<()>>,
    tempo: Arc<SharedTempo>,
}

impl<T: Send + Sync + 'static> Threads<T> {
    pub fn new(exchange: Arc<Exchange<T>>, tempo: Arc<SharedTempo>) -> Self {
        Self { exchange, handles: Vec::new(), tempo }
    }

    /// Starts the thread of the next lane. `epoll` may be given further descriptors while it runs.
    pub fn spawn(&mut self, name: &str, epoll: Arc<Epoll>, mut engine: impl Engine) -> Result<(), StartError> {
        let lane = self.handles.len();
        let timer = TimerFd::every(Duration::ZERO).map_err(StartError::wait)?;
        epoll.add(&timer, TIMER).map_err(StartError::wait)?;
        epoll.add(self.exchange.wake_fd(lane), WAKE).map_err(StartError::wait)?;
        let exchange = Arc::clone(&self.exchange);
        let tempo = Arc::clone(&self.tempo);
        let run = move || {
            Priority::Serving.take();
            drive(&mut engine, &epoll, (&timer, &tempo), &exchange, lane);
        };
        let handle = std::thread::Builder::new().name(name.into()).spawn(run);
        self.handles.push(handle.map_err(|source| StartError::Thread { source })?);
        Ok(())
    }

    pub fn set_tempo(&self, tempo: Tempo) {
        self.tempo.set(tempo);
        self.exchange.wake();
    }
}

impl<T: Send + Sync + 'static> Drop for Threads<T> {
    fn drop(&mut self) {
        self.exchange.stop();
        for handle in self.handles.drain(..) {
            if handle.join().is_err() {
                tracing::error!("a datapath thread panicked");
            }
        }
    }
}

fn drive<T>(
    engine: &mut impl Engine,
    epoll: &Epoll,
    (timer, tempo): (&TimerFd, &SharedTempo),
    exchange: &Exchange<T>,
    lane: usize,
) {
    let mut events = Events::with_room_for(READY_AT_ONCE);
    let mut period = 0;
    while !exchange.is_stopped() {
        let is_resting = engine.is_resting();
        let wanted = if is_resting { 0 } else { tempo.hello_interval() };
        if std::mem::replace(&mut period, wanted) != wanted
            && let Err(error) = timer.set(Duration::from_nanos(period))
        {
            tracing::error!(%error, "cannot change the hello interval");
        }
        let timeout = engine.next_deadline().map(left);
        if let Err(error) = epoll.wait(&mut events, timeout) {
            tracing::error!(%error, "waiting for frames failed");
            return;
        }
        let now = monotonic_ns();
        engine.begin(now);
        let mut tick = is_resting;
        for readiness in events.iter() {
            match readiness.token {
                WAKE => exchange.wake_fd(lane).clear(),
                TIMER => tick |= timer.expirations() > 0,
                _ => engine.ready(readiness, now),
            }
        }
        if tick {
            engine.tick(now);
        }
        engine.finish(now, events.iter().count() < READY_AT_ONCE);
    }
    engine.farewell(monotonic_ns());
}

/// Adds a descriptor to a thread's wait, if there is one.
pub(crate) fn watch(epoll: &Epoll, fd: Option<BorrowedFd<'_>>, token: u64) -> std::io::Result<()> {
    fd.map_or(Ok(()), |fd| epoll.add(&fd, token))
}
