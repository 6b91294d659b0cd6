mod threads;

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::net::{IpAddr, SocketAddr, TcpListener, TcpStream};
use std::os::fd::{AsFd, BorrowedFd};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use bytes::Bytes;
use twinrail_datapath::auth::Keyring;
use twinrail_datapath::{Deadlines, Nanos};
use twinrail_datapath_sys::{Epoll, Events, listen_on_rail};
use twinrail_proto::domain::{AdapterId, Epoch, Name, Rail, RailAddresses};
use twinrail_proto::rail::Incarnation;
use twinrail_proto::rail::command::{Body, CommandError, Head, RefusalCause, Refused};

use super::opening::Opening;
use super::wire::{Seen, Wire, WireError};
use super::{NO_TIME, READY_AT_ONCE};
use crate::commands::rdma::DataPorts;
use crate::commands::target::{Effect, News};
use crate::commands::{LinkId, Parcel, Target};
use threads::Threads;

/// Connections that a thread has at most: two for each of 4,096 vHBAs, since one that is given up may still be there when its
/// successor comes. More are closed at once, and this is logged.
pub const MAX_CONNECTIONS: usize = 8192;

/// Bytes of commands that a director holds for all its vHBAs together. When it has so much, each vHBA gets one command
/// at a time; further ones end with TASK SET FULL, and the server tries them again.
pub const MEMORY: u64 = 4 << 30;

/// Connections that wait to be taken: when a director is lost, its vHBAs come all at once, and who is turned away tries again a second
/// later. The kernel may allow less (`net.core.somaxconn`).
const BACKLOG: i32 = 4096;

/// Where no connection can be taken, since descriptors or memory have run out: the rest before the next try.
const ACCEPT_AGAIN_AFTER: Nanos = 500_000_000;

/// Between two words of the log about connections that were not taken.
const TELL_AGAIN_AFTER: Nanos = 10_000_000_000;

/// Tokens: the listeners of the rails, then connections by their number; sessions by their adapter, above them.
const FIRST_LINK: u64 = 2;
const INBOX: u64 = SESSION - 1;
const SESSION: u64 = 1 << 63;

/// Where a director listens, and who may connect.
#[derive(Clone, Debug)]
pub struct Listening {
    pub addresses: RailAddresses,
    pub port: u16,
    /// By which data go on rails over verbs.
    pub data: DataPorts,
    /// Whose address is whose, on either rail.
    pub servers: BTreeMap<IpAddr, Name>,
    pub keyring: Keyring,
}

/// How many connections were not taken or were ended, by cause.
#[derive(Debug, Default)]
pub struct Refusals([AtomicU64; 5]);

impl Refusals {
    const CAUSES: [&str; 5] = ["unknown_peer", "unsealed", "forged", "malformed", "cut_short"];

    pub fn counts(&self) -> impl Iterator<Item = (&'static str, u64)> {
        Self::CAUSES.into_iter().zip(self.0.iter().map(|it| it.load(Ordering::Relaxed)))
    }

    /// None: a stranger.
    fn count(&self, error: Option<&WireError>) {
        let cause = match error {
            None => 0,
            Some(WireError::Unauthenticated) => 1,
            Some(WireError::Forged | WireError::Message(CommandError::Forged)) => 2,
            Some(WireError::Message(_)) => 3,
            Some(WireError::CutShort) => 4,
            Some(WireError::Lost(_) | WireError::Closed | WireError::Data(_) | WireError::OtherRail) => return,
        };
        self.0[cause].fetch_add(1, Ordering::Relaxed);
    }
}

/// A server's request to attach, whether or not a target exists or admits it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Attaching {
    pub adapter: AdapterId,
    pub epoch: Epoch,
    /// The server that has the connection's source address.
    pub server: Name,
    pub incarnation: Incarnation,
    /// The server has no command waiting.
    pub is_idle: bool,
}

struct Connection {
    wire: Wire,
    peer: Name,
    from: IpAddr,
    /// What it has attached to, or tried to.
    adapter: Option<AdapterId>,
}

impl Connection {
    fn classify(&mut self, priorities: &BTreeMap<AdapterId, u32>) {
        self.wire.set_priority(self.adapter.and_then(|it| priorities.get(&it).copied()).unwrap_or(0));
    }
}

/// The targets of a director with their connections. A turn costs as much as there is to do, however many targets there are.
pub struct TcpTargets {
    /// By rail. Only the first thread has them.
    listeners: Vec<TcpListener>,
    threads: Threads,
    /// This thread's share of [`MEMORY`].
    memory: u64,
    /// Until when a listener rests.
    resting: [Option<Nanos>; 2],
    data: DataPorts,
    keyring: Keyring,
    refusals: Arc<Refusals>,
    servers: BTreeMap<IpAddr, Name>,
    priorities: BTreeMap<AdapterId, u32>,
    epoll: Epoll,
    events: Events,
    targets: BTreeMap<AdapterId, Target>,
    /// To which something happened: the next turn asks them what follows.
    touched: BTreeSet<AdapterId>,
    /// The requests of the last turn.
    attaching: Vec<Attaching>,
    /// When targets want to be asked though nothing happens to them.
    deadlines: Deadlines<AdapterId>,
    /// Bytes of commands that are held for all servers together.
    held: u64,
    deepest: usize,
    connections: BTreeMap<LinkId, Connection>,
    /// By which there may be something to send.
    unsent: BTreeSet<LinkId>,
    links: u64,
    /// Connections that were not taken since the log said so, and when it may say it again.
    turned_away: (u64, Nanos),
}

impl TcpTargets {
    pub fn listen(listening: Listening) -> io::Result<Self> {
        let Listening { addresses, port, data, servers, keyring } = listening;
        let mut targets = Self::new(data, servers, keyring)?;
        for rail in Rail::ALL {
            let listener = listen_on_rail(SocketAddr::new(addresses.on(rail), port), BACKLOG)?;
            targets.epoll.add(&listener, rail.index() as u64)?;
            targets.listeners.push(listener);
        }
        Ok(targets)
    }

    fn new(data: DataPorts, servers: BTreeMap<IpAddr, Name>, keyring: Keyring) -> io::Result<Self> {
        let (epoll, events) = (Epoll::new()?, Events::with_room_for(READY_AT_ONCE));
        Ok(Self {
            listeners: Vec::new(),
            threads: Threads::default(),
            memory: MEMORY,
            resting: [None; 2],
            data,
            keyring,
            refusals: Arc::default(),
            servers,
            priorities: BTreeMap::new(),
            epoll,
            events,
            targets: BTreeMap::new(),
            touched: BTreeSet::new(),
            attaching: Vec::new(),
            deadlines: Deadlines::default(),
            held: 0,
            deepest: 0,
            connections: BTreeMap::new(),
            unsent: BTreeSet::new(),
            links: FIRST_LINK,
            turned_away: (0, 0),
        })
    }

    pub fn refusals(&self) -> Arc<Refusals> {
        Arc::clone(&self.refusals)
    }

    /// Who may connect has changed. Connections from addresses that are not their server's any more end.
    pub fn set_servers(&mut self, servers: BTreeMap<IpAddr, Name>) {
        self.servers = servers;
        let strange = self.connections.iter().filter(|(_, it)| self.servers.get(&it.from) != Some(&it.peer));
        let strange: Vec<LinkId> = strange.map(|(&link, _)| link).collect();
        strange.into_iter().for_each(|link| self.lose(link));
    }

    /// Sets the socket priority, and thus the QoS class, of each vHBA's current and later connections. The default is 0.
    pub fn set_priorities(&mut self, priorities: BTreeMap<AdapterId, u32>) {
        self.priorities = priorities;
        self.connections.values_mut().for_each(|it| it.classify(&self.priorities));
    }

    /// A target takes its place; the adapter's former one, if any, is stopped and its session cut.
    pub fn insert(&mut self, adapter: AdapterId, target: Target) -> io::Result<()> {
        self.remove(adapter, RefusalCause::NewerEpoch);
        if let Some(fd) = target.fd() {
            self.epoll.add(&fd, SESSION | u64::from(adapter.0))?;
        }
        self.targets.insert(adapter, target);
        self.touched.insert(adapter);
        Ok(())
    }

    /// The director carries the adapter no longer.
    pub fn remove(&mut self, adapter: AdapterId, cause: RefusalCause) {
        let Some(mut target) = self.targets.remove(&adapter) else { return };
        self.deadlines.set(adapter, None);
        self.held -= target.held().1;
        if let Some(Err(error)) = target.fd().map(|fd| self.epoll.remove(&fd)) {
            tracing::warn!(%adapter, %error, "cannot stop polling a SAN session");
        }
        target.stop(cause);
        for effect in target.effects() {
            self.act(adapter, effect, &mut Vec::new());
        }
    }

    /// To pause, resume or stop it. What follows from it is done by the next turn.
    pub fn target(&mut self, adapter: AdapterId) -> Option<&mut Target> {
        self.touched.insert(adapter);
        self.targets.get_mut(&adapter)
    }

    /// To look at it.
    pub fn look_at(&self, adapter: AdapterId) -> Option<&Target> {
        self.targets.get(&adapter)
    }

    /// The most commands that one target has had at the SAN since this was last asked.
    pub fn take_deepest(&mut self) -> usize {
        std::mem::take(&mut self.deepest)
    }

    /// The requests to attach of the last turn. A server sends commands only after the answer, so none of them has been
    /// read before the next turn.
    pub fn take_attaching(&mut self) -> Vec<Attaching> {
        std::mem::take(&mut self.attaching)
    }

    /// Readable when a turn would do something.
    pub fn fd(&self) -> BorrowedFd<'_> {
        self.epoll.as_fd()
    }

    pub fn next_deadline(&self) -> Option<Nanos> {
        let at_once = (!self.touched.is_empty()).then_some(0);
        [at_once, self.deadlines.first()].into_iter().chain(self.resting).flatten().min()
    }

    /// Does what can be done now. Adds what the owner of the targets has to know to `news`.
    pub fn turn(&mut self, now: Nanos, news: &mut Vec<(AdapterId, News)>) -> io::Result<()> {
        self.attaching.clear();
        self.wake_listeners(now)?;
        self.epoll.wait(&mut self.events, NO_TIME)?;
        let ready: Vec<u64> = self.events.iter().map(|it| it.token).collect();
        for token in ready {
            match token {
                rail if rail < FIRST_LINK => self.accept(Rail::ALL[rail as usize], now)?,
                INBOX => self.adopt_connections(now),
                session if session & SESSION != 0 => _ = self.touched.insert(AdapterId((session & !SESSION) as u32)),
                link => self.look(LinkId(link), now),
            }
        }
        self.touched.extend(self.deadlines.due(now));
        for adapter in std::mem::take(&mut self.touched) {
            let Some(target) = self.targets.get_mut(&adapter) else { continue };
            target.poll(now);
            self.deepest = self.deepest.max(target.in_flight());
            let effects = target.effects();
            self.deadlines.set(adapter, target.next_deadline());
            for effect in effects {
                self.act(adapter, effect, news);
            }
        }
        self.flush();
        Ok(())
    }

    /// Disks that are there go on whatever becomes of a new connection.
    fn accept(&mut self, rail: Rail, now: Nanos) -> io::Result<()> {
        loop {
            match self.listeners[rail.index()].accept() {
                Ok((stream, from)) => self.take(stream, from.ip(), rail, now),
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => return Ok(()),
                Err(error) if error.kind() == io::ErrorKind::ConnectionAborted => {}
                Err(error) => {
                    tracing::error!(
                        %rail, %error, connections = self.connections.len(),
                        "cannot accept a vHBA connection"
                    );
                    self.resting[rail.index()] = Some(now + ACCEPT_AGAIN_AFTER);
                    return self.epoll.remove(&self.listeners[rail.index()]);
                }
            }
        }
    }

    fn wake_listeners(&mut self, now: Nanos) -> io::Result<()> {
        for (token, (listener, resting)) in self.listeners.iter().zip(&mut self.resting).enumerate() {
            if resting.take_if(|until| *until <= now).is_some() {
                self.epoll.add(listener, token as u64)?;
            }
        }
        Ok(())
    }

    /// A stranger's connection is closed by dropping it.
    fn take(&mut self, stream: TcpStream, from: IpAddr, rail: Rail, now: Nanos) {
        if !self.servers.contains_key(&from) {
            self.refusals.count(None);
        }
        let Some(peer) = self.servers.get(&from).filter(|_| self.connections.len() < MAX_CONNECTIONS) else {
            return self.turn_away(from, now);
        };
        self.links += 1;
        let link = LinkId(self.links);
        let transfer = match self.data.transfer(rail, false) {
            // The connection then declines the server's RDMA handshake.
            Err(error) if self.data.is_optional(rail) => {
                tracing::debug!(%from, %rail, %error, "cannot use RDMA for a vHBA connection");
                Ok(None)
            }
            result => result,
        };
        let opening = Some(Opening::of_director(&self.keyring, from));
        match transfer.and_then(|it| Wire::new(stream, &self.epoll, link.0, (false, opening), it)) {
            Ok(wire) => {
                self.connections.insert(link, Connection { wire, peer: peer.clone(), from, adapter: None });
            }
            Err(error) => tracing::warn!(%from, %error, "cannot set up a vHBA connection"),
        }
    }

    fn turn_away(&mut self, from: IpAddr, now: Nanos) {
        let (count, next) = &mut self.turned_away;
        *count += 1;
        if now >= *next {
            tracing::warn!(
                %from, count, connections = self.connections.len(),
                "rejected vHBA connections: unknown source address or too many connections"
            );
            self.turned_away = (0, now + TELL_AGAIN_AFTER);
        }
    }

    fn look(&mut self, link: LinkId, now: Nanos) {
        let Some(connection) = self.connections.get_mut(&link) else { return };
        let mut seen = Seen::default();
        let result = connection.wire.look(&mut seen);
        if connection.adapter.is_none()
            && result.is_ok()
            && let Some(inbox) = self.threads.inbox_for(&seen.parcels)
        {
            return self.hand_over(link, seen.parcels, &inbox);
        }
        self.unsent.insert(link);
        for parcel in seen.parcels {
            self.received(link, parcel, now);
        }
        if let Err(error) = result {
            tracing::info!(link = link.0, %error, "a vHBA's connection ended");
            self.refusals.count(Some(&error));
            self.lose(link);
        }
    }

    fn received(&mut self, link: LinkId, parcel: Parcel, now: Nanos) {
        let Some(connection) = self.connections.get_mut(&link) else { return };
        let adapter = *connection.adapter.get_or_insert(parcel.head.adapter);
        self.touched.insert(adapter);
        if let Body::Attach(attach) = &parcel.head.body {
            let server = connection.peer.clone();
            self.attaching.push(Attaching {
                adapter,
                epoch: parcel.head.epoch,
                server,
                incarnation: attach.incarnation,
                is_idle: attach.is_idle,
            });
        }
        let Some(target) = self.targets.get_mut(&adapter) else {
            let refused = Refused { cause: RefusalCause::NotHome, known: Epoch(0) };
            let head = Head { body: Body::Refused(refused), ..parcel.head };
            connection.wire.send(Parcel { head, data: Bytes::new() });
            return self.close(link);
        };
        let others = self.held - target.held().1;
        target.set_crowded(self.held >= self.memory);
        match &parcel.head.body {
            Body::Attach(attach) => {
                connection.classify(&self.priorities);
                target.attach(link, parcel.head.epoch, attach, &connection.peer, now);
            }
            _ => target.received(link, parcel, now),
        }
        self.held = others + target.held().1;
    }

    fn act(&mut self, adapter: AdapterId, effect: Effect, into: &mut Vec<(AdapterId, News)>) {
        match effect {
            Effect::Send { link, parcel } => {
                if let Some(connection) = self.connections.get_mut(&link) {
                    self.unsent.insert(link);
                    connection.wire.send(parcel);
                }
            }
            Effect::Close { link } => self.close(link),
            Effect::News(news) => into.push((adapter, news)),
        }
    }

    /// Closes a connection, with what can be written at once: to a peer that reads nothing there is nothing to say.
    fn close(&mut self, link: LinkId) {
        if let Some(Err(error)) = self.connections.remove(&link).map(|mut it| it.wire.flush(&self.epoll)) {
            tracing::debug!(link = link.0, %error, "cannot flush a connection before closing it");
        }
    }

    fn lose(&mut self, link: LinkId) {
        let adapter = self.connections.remove(&link).and_then(|it| it.adapter);
        if let Some(target) = adapter.and_then(|it| self.target(it)) {
            target.closed(link);
        }
    }

    fn flush(&mut self) {
        for link in std::mem::take(&mut self.unsent) {
            if self.connections.get_mut(&link).is_some_and(|it| it.wire.flush(&self.epoll).is_err()) {
                self.lose(link);
            }
        }
    }
}

#[cfg(test)]
mod tests;
