use std::io;
use std::sync::Arc;
use std::time::Duration;

use twinrail_datapath::{Nanos, Priority};
use twinrail_datapath_sys::{Epoll, Events, awake_ns};

use super::clients::Clients;
use super::engine::Engine;
use super::inbound::Order;
use super::status::{Counts, Path};
use super::vhba::{Changed, Shared, VhbaConfig};
use crate::batching::Batching;
use crate::block::{Replies, Ticket};
use crate::commands::Initiator;
use crate::commands::initiator::Effect;
use crate::commands::tcp::TcpInitiator;
use crate::polling::{PollPermit, Polling};

const RAILS: u64 = 0;
const WAKE: u64 = 1;
const FIRST_CLIENT: u64 = 2;

/// Further descriptors that are ready come first in the next wait.
const READY_AT_ONCE: usize = 16;

/// Everything that one vHBA's thread has.
///
/// ```text
///   wait ──▶ orders ──▶ feed ──▶ turn ──▶ effects ──▶ answers ──┐
///     ▲      requests   commands  sockets  of commands  tickets  │
///     └──────────────── nothing left to do ──────────────────────┘
/// ```
pub(super) struct Thread {
    shared: Arc<Shared>,
    changed: Changed,
    rails: TcpInitiator,
    engine: Engine<Ticket>,
    epoll: Epoll,
    clients: Clients,
    polling: Polling,
    batching: Batching,
    orders: Vec<Order>,
    effects: Vec<Effect>,
}

/// Whoever waits for the thread must not wait for ever.
struct Ending(Arc<Shared>);

impl Drop for Ending {
    fn drop(&mut self) {
        self.0.inbound.end();
        self.0.tell_quiet();
    }
}

impl Thread {
    pub fn new(config: VhbaConfig, shared: Arc<Shared>, changed: Changed) -> io::Result<Self> {
        let VhbaConfig { initiator, addresses, mask, remembered, labels, poll_permit, scsi_disks } = config;
        let mut engine = Engine::new(initiator.timeouts, mask, remembered, scsi_disks, awake_ns());
        engine.expect_labels(&labels);
        let rails = TcpInitiator::new(Initiator::new(initiator), addresses)?;
        let epoll = Epoll::new()?;
        epoll.add(&rails.fd(), RAILS)?;
        epoll.add(&shared.inbound.wake, WAKE)?;
        shared.tell(engine.disks(), engine.path());
        let (polling, batching) = (Polling::new(poll_permit), Batching::default());
        let (clients, orders, effects) = (Clients::new(FIRST_CLIENT..), Vec::new(), Vec::new());
        Ok(Self { shared, changed, rails, engine, epoll, clients, polling, batching, orders, effects })
    }

    pub fn run(mut self) {
        let _ending = Ending(Arc::clone(&self.shared));
        let is_realtime = Priority::Disks.take();
        self.batching = Batching::on_server(is_realtime);
        if is_realtime {
            // A real-time thread that polls would keep applications from its CPU.
            self.polling = Polling::new(PollPermit::default());
        } else {
            tracing::info!("real-time scheduling is not allowed, so a busy server will delay this vHBA's disks");
        }
        if let Err(error) = self.serve() {
            tracing::error!(%error, "cannot poll a vHBA's sockets; I/O to its disks will fail");
        }
    }

    fn serve(&mut self) -> io::Result<()> {
        let mut events = Events::with_room_for(READY_AT_ONCE);
        loop {
            let now = awake_ns();
            if !self.obey(now) {
                return Ok(());
            }
            let busy = self.step(now)?;
            self.tell(now);
            if !busy && self.shared.inbound.may_sleep() {
                let deadline = [self.rails.next_deadline(), self.engine.next_deadline()].into_iter().flatten();
                // What was due by now has been done, or waits for something else to happen.
                self.wait(&mut events, deadline.filter(|it| *it > now).min())?;
                self.shared.inbound.woken();
                self.read(&events)?;
            } else if !self.clients.is_empty() {
                // Others may keep the thread busy for any time.
                self.epoll.wait(&mut events, Some(Duration::ZERO))?;
                self.read(&events)?;
            }
        }
    }

    fn read(&mut self, events: &Events) -> io::Result<()> {
        for event in events.iter() {
            match event.token {
                RAILS => {}
                WAKE => self.shared.inbound.wake.clear(),
                client => self.clients.read(client, &self.epoll)?,
            }
        }
        Ok(())
    }

    fn wait(&mut self, events: &mut Events, deadline: Option<Nanos>) -> io::Result<()> {
        let began = awake_ns();
        self.batching.before_wait(self.engine.in_flight(), began);
        let look = || {
            std::thread::yield_now();
            self.epoll.wait(events, Some(Duration::ZERO)).is_ok() && events.iter().next().is_some()
        };
        if !self.polling.poll(self.engine.in_flight(), awake_ns, look) {
            self.epoll.wait(events, deadline.map(|it| until(it, awake_ns())))?;
        }
        self.polling.waited(awake_ns() - began);
        Ok(())
    }

    /// False: the thread has to end.
    fn obey(&mut self, now: Nanos) -> bool {
        let mut orders = std::mem::take(&mut self.orders);
        self.shared.inbound.take(&mut orders);
        let mut goes_on = true;
        for order in orders.drain(..) {
            match order {
                Order::Request { lun, generation, request, ticket } => {
                    self.engine.submit(lun, generation, request, ticket, now);
                }
                Order::Command { lun, generation, command, completion } => {
                    self.engine.pass_through(lun, generation, command, completion, now);
                }
                Order::RememberKey { lun, generation, memory } => self.engine.remember_key(lun, generation, memory),
                Order::Client(loan) => self.clients.add(loan, &self.epoll),
                Order::Home(home) => self.rails.initiator().set_home(home, now),
                Order::Path(rail, up) => self.rails.initiator().set_path(rail, up, now),
                Order::Directors(directors) => self.rails.set_directors(directors),
                Order::Own(own, data) => self.rails.set_own(own, data, now),
                Order::Mask(mask) => self.engine.set_mask(mask),
                Order::Awaited(luns) => self.engine.set_awaited(luns),
                Order::Expendable(disks) => self.engine.set_expendable(&disks),
                Order::Fresh(disks) => self.engine.set_fresh(&disks),
                Order::Rules(rules) => self.engine.set_rules(rules, now),
                Order::Class(class) => {
                    self.rails.set_class(class);
                    self.engine.set_limit(class.policy.max_mbps);
                }
                Order::Prepared(prepared) => self.engine.set_prepared(prepared, now),
                Order::Timeouts(timeouts) => {
                    self.rails.initiator().set_timeouts(timeouts);
                    self.engine.set_timeouts(timeouts);
                }
                Order::Rescan => self.engine.rescan(),
                Order::Close => self.engine.close(now),
                Order::Stop => goes_on = false,
            }
        }
        self.orders = orders;
        goes_on
    }

    /// Returns whether there may be more to do at once.
    fn step(&mut self, now: Nanos) -> io::Result<bool> {
        self.engine.feed(self.rails.initiator(), now);
        self.rails.turn(now, &mut self.effects)?;
        let mut busy = !self.effects.is_empty();
        for effect in self.effects.drain(..) {
            self.engine.effect(effect, now);
        }
        let mut replies = Replies::default();
        while let Some((ticket, result)) = self.engine.next_finished(now) {
            busy = true;
            replies.add(ticket, result);
        }
        Ok(busy || self.engine.is_behind(self.rails.initiator()))
    }

    fn tell(&mut self, now: Nanos) {
        let replayed = self.rails.initiator().replayed();
        self.shared.tell_counts(Counts { replayed, ..self.engine.counts() });
        if self.engine.take_changed() {
            let rdma_failure = self.rails.rdma_failure().unwrap_or_default().to_owned();
            if self.shared.tell(self.engine.disks(), Path { rdma_failure, ..self.engine.path() }) {
                (self.changed)();
            }
        }
        if self.engine.has_ended(now) {
            self.shared.tell_quiet();
        }
    }
}

/// Rounded up to whole ms, which is what epoll counts in.
fn until(deadline: Nanos, now: Nanos) -> Duration {
    Duration::from_millis(deadline.saturating_sub(now).div_ceil(1_000_000))
}
