//! The thread that opens and closes a rail's paths. This work is slow, so the datapath's threads never wait for it.

use std::collections::BTreeMap;
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::thread::JoinHandle;
use std::time::Duration;

use twinrail_datapath_sys::verbs::{
    AsyncEvent, CompletionQueue, Endpoint, QueuePair, QueuePairEvent, QueuePairSize, SharedReceives,
};
use twinrail_datapath_sys::{Epoll, Events, ReceiveQueue, SendQueue, UdpSocket, monotonic_ns};
use twinrail_proto::rail::{
    CONNECTION_LENGTH, Connection, HEADER_LENGTH, Header, Kind, Message, Offer, QueuePairOffer, parse,
};

use super::credits::WINDOW;
use super::drain::Drain;
use super::open::{INLINE, Opener, REQUESTS};
use super::path::{Exchange, Path, Request};
use super::port::{LinkState, LocalPort};
use crate::Cause;
use crate::auth::Keyring;
use crate::head::Head;
use crate::rail::Nanos;

/// Who knows why a path broke says so within this: an error and what is flushed by it are reported to different threads.
const SETTLED_WITHIN: Nanos = 20_000_000;

/// Interval between checks of the port, and between attempts to reopen it. Events alone are not enough: Soft-RoCE sends
/// none when its device is removed.
pub(super) const CHECK_INTERVAL: Nanos = 1_000_000_000;

/// Datagrams of one look.
const DATAGRAMS: usize = 8;
const DATAGRAM_ROOM: usize = 65_536;

const BELL: u64 = 0;
const SOCKET: u64 = 1;
const DEVICE: u64 = 2;

/// The running thread; dropping it stops and joins it.
pub(super) struct ConnectorThread {
    exchange: Arc<Exchange>,
    handle: Option<JoinHandle<()>>,
}

pub(super) struct Connector {
    pub own: IpAddr,
    pub udp_port: u16,
    pub header: Header,
    pub keyring: Keyring,
    pub socket: UdpSocket,
    pub sending: SendQueue,
    pub local: LocalPort,
    pub receives: Arc<SharedReceives>,
    /// Of each sending thread, and of the receiver.
    pub sends: [Arc<CompletionQueue>; 2],
    pub receptions: Arc<CompletionQueue>,
    /// Paths that the completion queues have room for.
    pub paths_left: usize,
    pub exchange: Arc<Exchange>,
    /// The peers that this machine has tried to send to. Only they get a path.
    pub peers: BTreeMap<IpAddr, Stage>,
    /// Whose queue pairs they are, by number.
    pub numbers: BTreeMap<u32, IpAddr>,
    /// Paths that broke without a cause, and how long one is waited for.
    pub unexplained: Vec<(Arc<Path>, Nanos)>,
    /// Paths that were closed, and when. They stay here until their queue pairs are drained.
    pub closed: Vec<(Arc<Path>, Nanos)>,
    pub drain: Drain,
    /// The number of each peer's last failed offer. Connecting to an unreachable GID blocks for about a second, while the
    /// peer repeats the offer with every hello. Those repeats are skipped until the socket has been emptied.
    pub failed_offers: BTreeMap<IpAddr, u64>,
}

/// How far the path to a peer is.
pub(super) enum Stage {
    Waiting,
    /// Its lower address is ours: it was asked.
    Asked(Ours),
    Connected(Ours),
}

/// This end of a path.
pub(super) struct Ours {
    path: Arc<Path>,
    offer: Offer,
}

impl ConnectorThread {
    pub fn start(opener: Opener, connector: Option<Connector>) -> io::Result<Self> {
        let exchange = Arc::clone(&opener.exchange);
        let name = format!("connect-{}", opener.address);
        let handle = std::thread::Builder::new().name(name).spawn(move || opener.supervise(connector))?;
        Ok(Self { exchange, handle: Some(handle) })
    }
}

impl Drop for ConnectorThread {
    fn drop(&mut self) {
        self.exchange.stop.store(true, Ordering::Release);
        self.exchange.connector.wake();
        if self.handle.take().is_some_and(|it| {
            it.thread().unpark();
            it.join().is_err()
        }) {
            tracing::error!("the connection thread of an RDMA rail panicked");
        }
    }
}

impl Connector {
    /// Runs until the rail is stopped. An error means that the rail must be reopened.
    pub fn run(&mut self) -> io::Result<()> {
        let epoll = Epoll::new()?;
        epoll.add(&self.exchange.connector, BELL)?;
        epoll.add(&self.socket, SOCKET)?;
        epoll.add(&*self.local.context, DEVICE)?;
        let mut checked = monotonic_ns();
        let mut events = Events::with_room_for(4);
        let mut queue = ReceiveQueue::default();
        let mut buffers: Vec<Box<[u8]>> = (0..DATAGRAMS).map(|_| vec![0; DATAGRAM_ROOM].into()).collect();
        while !self.exchange.stop.load(Ordering::Acquire) {
            let waits = !self.unexplained.is_empty() || !self.closed.is_empty();
            let timeout = if waits { SETTLED_WITHIN } else { CHECK_INTERVAL };
            epoll.wait(&mut events, Some(Duration::from_nanos(timeout)))?;
            if monotonic_ns() - checked >= CHECK_INTERVAL {
                self.local.check()?;
                checked = monotonic_ns();
            }
            self.exchange.connector.clear();
            self.read_refusals();
            self.read_datagrams(&mut queue, &mut buffers);
            self.read_events()?;
            self.serve_requests();
            self.end_broken();
            self.let_go();
            while self.exchange.done.pop().is_some() {}
        }
        self.exchange.done.pop();
        Ok(())
    }

    /// Closes every path and reports it to the datapath. Returns the shared receive queue, which still owns its buffers.
    pub fn close_all(mut self) -> Arc<SharedReceives> {
        for peer in self.peers.keys().copied().collect::<Vec<_>>() {
            self.close(peer, Cause::RailBroken);
        }
        self.receives
    }

    fn end_broken(&mut self) {
        let now = monotonic_ns();
        while let Some((path, cause)) = self.exchange.broken.pop() {
            match cause {
                Some(cause) => self.end(&path, cause),
                None => self.unexplained.push((path, now + SETTLED_WITHIN)),
            }
        }
        for (path, _) in self.unexplained.extract_if(.., |it| it.1 <= now).collect::<Vec<_>>() {
            if !path.explained.swap(true, Ordering::AcqRel) {
                self.end(&path, Cause::RailBroken);
            }
        }
    }

    /// Has the receiver forget the paths whose hardware is done.
    fn let_go(&mut self) {
        let now = monotonic_ns();
        let exchange = &self.exchange;
        let waiting = self.closed.len();
        self.closed.retain(|(path, since)| {
            !self.drain.poll(path.numbers(), now - since) || exchange.for_receiver.push(Arc::clone(path)).is_err()
        });
        if self.closed.len() < waiting {
            exchange.receiver.wake();
        }
    }

    fn serve_requests(&mut self) {
        while let Some(request) = self.exchange.requests.pop() {
            match request {
                Request::Connect(peer) => self.want(peer),
                Request::Probe(peer) => self.say(peer, Connection::Probe),
                Request::Forget(peer) => {
                    self.close(peer, Cause::RailClosed);
                    self.peers.remove(&peer);
                }
            }
        }
    }

    /// There is something to send to a peer that there is no path to.
    fn want(&mut self, peer: IpAddr) {
        let message = match self.peers.entry(peer).or_insert(Stage::Waiting) {
            Stage::Waiting => Connection::Call,
            Stage::Asked(ours) => Connection::Connect(ours.offer),
            // The datapath cannot use it yet, as nothing was heard from the peer: perhaps it is gone.
            Stage::Connected(_) => Connection::Probe,
        };
        self.say(peer, message);
    }

    /// The peer is there, wants a path, and waits to be asked for it.
    fn ask(&mut self, peer: IpAddr) {
        if matches!(self.peers.get(&peer), Some(Stage::Waiting)) {
            match self.make(peer, None) {
                Ok(ours) => drop(self.peers.insert(peer, Stage::Asked(ours))),
                Err(error) => return tracing::warn!(%peer, %error, "cannot create a queue pair"),
            }
        }
        self.want(peer);
    }

    fn read_datagrams(&mut self, queue: &mut ReceiveQueue, buffers: &mut [Box<[u8]>]) {
        // One batch a turn: a peer that never stops does not keep the others waiting.
        let count = queue.receive(&self.socket, buffers.iter_mut().map(|it| &mut it[..])).unwrap_or(0);
        let expired = if count < DATAGRAMS { self.failed_offers.clone() } else { BTreeMap::new() };
        for (at, buffer) in buffers.iter().enumerate().take(count) {
            let received = queue.message(at);
            let Some(from) = received.from.filter(|it| it.port() == self.udp_port) else {
                self.count(Cause::UnknownPeer, None);
                continue;
            };
            let size = received.segment.unwrap_or(received.length).max(1);
            for datagram in buffer[..received.length.min(buffer.len())].chunks(size) {
                if let Err(cause) = self.hear(from.ip(), datagram) {
                    self.count(cause, Some(from.ip()));
                }
            }
        }
        self.failed_offers.retain(|peer, number| expired.get(peer) != Some(number));
    }

    fn hear(&mut self, from: IpAddr, datagram: &[u8]) -> Result<(), Cause> {
        let (header, message) = parse(datagram)?;
        let Message::Connection(connection) = message else { return Err(Cause::OtherRail) };
        if header.cluster != self.header.cluster {
            return Err(Cause::OtherCluster);
        }
        if !self.peers.contains_key(&from) {
            return Err(Cause::UnknownPeer);
        }
        let opened = self.keyring.open_greeting(from, datagram, HEADER_LENGTH + CONNECTION_LENGTH);
        if opened == Err(Cause::OtherSession) && connection != Connection::Probe {
            // The peer has started anew, and needs this machine's challenge.
            self.say(from, Connection::Probe);
        }
        opened?;
        match connection {
            Connection::Connect(offer) if from < self.own => self.on_connect(from, offer),
            Connection::Accept(offer) if self.own < from => self.on_accept(from, offer),
            Connection::Call => {
                self.on_call(from);
                Ok(())
            }
            Connection::Probe => Ok(()),
            Connection::Connect(_) | Connection::Accept(_) => Err(Cause::NotOurs),
        }
    }

    fn on_connect(&mut self, from: IpAddr, offer: Offer) -> Result<(), Cause> {
        if let Some(Stage::Connected(ours)) = self.peers.get(&from)
            && ours.offer.number == offer.number
        {
            self.say(from, Connection::Accept(ours.offer));
            return Ok(());
        }
        if self.failed_offers.get(&from) == Some(&offer.number) {
            return Ok(());
        }
        self.close(from, Cause::RailClosed);
        let mut ours = self.make(from, Some(offer.window)).map_err(|error| failed(from, &error))?;
        ours.offer.number = offer.number;
        if let Err(error) = self.connect(&ours, &offer) {
            self.failed_offers.insert(from, offer.number);
            return Err(self.abandon(from, &ours, &error));
        }
        let answer = ours.offer;
        self.install(from, ours);
        self.say(from, Connection::Accept(answer));
        Ok(())
    }

    fn on_accept(&mut self, from: IpAddr, offer: Offer) -> Result<(), Cause> {
        let Some(stage) = self.peers.get_mut(&from) else { return Ok(()) };
        let ours = match std::mem::replace(stage, Stage::Waiting) {
            Stage::Asked(ours) if ours.offer.number == offer.number => ours,
            // An answer to an earlier try, or once more to this one.
            other => {
                *stage = other;
                return Ok(());
            }
        };
        if offer.window > ours.offer.window {
            return Err(self.abandon(from, &ours, &io::Error::other("the peer's window exceeds the local window")));
        }
        let ours = Ours { path: Arc::new(self.path(from, &ours.path.queue_pairs, offer.window, true)), ..ours };
        if let Err(error) = self.connect(&ours, &offer) {
            return Err(self.abandon(from, &ours, &error));
        }
        self.install(from, ours);
        Ok(())
    }

    /// The peer has no path with us: whatever we have is left from before.
    fn on_call(&mut self, from: IpAddr) {
        if matches!(self.peers.get(&from), Some(Stage::Connected(_))) {
            self.close(from, Cause::RailClosed);
            self.refuse(from);
        }
        if self.own < from { self.ask(from) } else { self.want(from) }
    }

    /// Makes this end of a path. `theirs`: the peer's window, where it is known; ours is not larger.
    fn make(&mut self, peer: IpAddr, theirs: Option<u16>) -> io::Result<Ours> {
        if self.paths_left == 0 {
            return Err(io::Error::other("the completion queues have no room for another path"));
        }
        let window = theirs.map_or(WINDOW, |it| it.min(WINDOW));
        let LinkState { lid, mtu } = self.local.link()?;
        let size = QueuePairSize { requests: REQUESTS as u32, segments: 2, inline: INLINE };
        let queue_pair = |lane: usize| QueuePair::new([&self.sends[lane], &self.receptions], &self.receives, size);
        let queue_pairs = [queue_pair(0)?, queue_pair(1)?];
        let offer = Offer {
            number: rand::random(),
            gid: self.local.gid,
            lid,
            mtu,
            window,
            queue_pairs: std::array::from_fn(|lane| QueuePairOffer {
                number: queue_pairs[lane].number(),
                first_packet: rand::random::<u32>() & 0xff_ffff,
            }),
        };
        self.paths_left -= 1;
        Ok(Ours { path: Arc::new(self.path(peer, &queue_pairs, window, false)), offer })
    }

    fn path(&self, peer: IpAddr, queue_pairs: &[Arc<QueuePair>; 2], window: u16, ready: bool) -> Path {
        Path::new(peer, queue_pairs.clone(), window, ready, monotonic_ns())
    }

    /// Connects both queue pairs. The receiver knows of them before anything can come.
    fn connect(&mut self, ours: &Ours, theirs: &Offer) -> io::Result<()> {
        if self.exchange.for_receiver.push(Arc::clone(&ours.path)).is_err() {
            return Err(io::ErrorKind::WouldBlock.into());
        }
        self.exchange.receiver.wake();
        self.drain.watch(ours.path.numbers());
        let route = self.local.route(ours.offer.mtu.min(theirs.mtu));
        for (lane, queue_pair) in ours.path.queue_pairs.iter().enumerate() {
            let QueuePairOffer { number, first_packet } = theirs.queue_pairs[lane];
            let peer = Endpoint { queue_pair: number, first_packet, gid: theirs.gid, lid: theirs.lid };
            queue_pair.connect(ours.offer.queue_pairs[lane].first_packet, &peer, &route)?;
        }
        Ok(())
    }

    fn install(&mut self, peer: IpAddr, ours: Ours) {
        for (lane, queue) in self.exchange.for_senders.iter().enumerate() {
            self.numbers.insert(ours.path.queue_pairs[lane].number(), peer);
            if queue.push(Arc::clone(&ours.path)).is_err() {
                self.exchange.break_path(&ours.path, Some(Cause::RailBroken));
            }
        }
        tracing::info!(%peer, window = ours.path.window, "RDMA path connected");
        self.peers.insert(peer, Stage::Connected(ours));
    }

    /// A path broke, for this reason, and the datapath is told.
    fn end(&mut self, path: &Arc<Path>, cause: Cause) {
        let current = match self.peers.get(&path.peer) {
            Some(Stage::Connected(ours)) => Arc::ptr_eq(&ours.path, path),
            _ => false,
        };
        self.break_off(path);
        if current {
            tracing::info!(peer = %path.peer, cause = cause.name(), "RDMA path closed");
            self.peers.insert(path.peer, Stage::Waiting);
            self.paths_left += 1;
            self.count(cause, None);
            self.refuse(path.peer);
        }
    }

    /// The queue pairs give back what they have, and the receiver forgets them when they did.
    fn break_off(&mut self, path: &Arc<Path>) {
        let mut done = true;
        for queue_pair in &path.queue_pairs {
            self.numbers.remove(&queue_pair.number());
            if let Err(error) = queue_pair.break_off() {
                tracing::warn!(peer = %path.peer, %error, "cannot move a queue pair to the error state");
                done = false;
            }
        }
        path.broken_off.store(done, Ordering::Release);
        self.closed.push((Arc::clone(path), monotonic_ns()));
    }

    /// Ends whatever there is with a peer.
    fn close(&mut self, peer: IpAddr, cause: Cause) {
        match self.peers.get(&peer) {
            Some(Stage::Connected(ours)) => {
                let path = Arc::clone(&ours.path);
                path.give_up();
                self.end(&path, cause);
            }
            Some(Stage::Asked(_)) => {
                self.peers.insert(peer, Stage::Waiting);
                self.paths_left += 1;
            }
            Some(Stage::Waiting) | None => {}
        }
    }

    /// Nobody has the port open there any more.
    fn read_refusals(&mut self) {
        while let Ok(Some(refusal)) = self.socket.next_refusal() {
            let peer = refusal.to.ip();
            if refusal.port_closed && refusal.to.port() == self.udp_port {
                self.close(peer, Cause::RailClosed);
                self.refuse(peer);
            }
        }
    }

    fn read_events(&mut self) -> io::Result<()> {
        while let Some(event) = self.local.context.next_event()? {
            match event {
                AsyncEvent::QueuePair { number, event } => self.on_queue_pair_event(number, event),
                AsyncEvent::PortDown { port } => tracing::warn!(port, own = %self.own, "an RDMA port is down"),
                AsyncEvent::PortUp { port } => tracing::info!(port, own = %self.own, "an RDMA port is up"),
                AsyncEvent::QueueFailed => return Err(io::Error::other("a queue of the RDMA device failed")),
                AsyncEvent::DeviceFailed => return Err(io::Error::other("the RDMA device failed")),
                AsyncEvent::Other => {}
            }
        }
        Ok(())
    }

    fn on_queue_pair_event(&mut self, number: u32, event: QueuePairEvent) {
        let cause = match event {
            QueuePairEvent::AccessError => Some(Cause::RailAccess),
            QueuePairEvent::RequestError => Some(Cause::RailRequest),
            // Comes with the completion of what failed, which says more.
            QueuePairEvent::Failed => None,
            QueuePairEvent::LastWqeReached => return self.drain.on_last_wqe(number),
        };
        if let Some(Stage::Connected(ours)) = self.numbers.get(&number).and_then(|it| self.peers.get(it)) {
            self.exchange.break_path(&ours.path, cause);
        }
    }

    /// A path comes to nothing before it is one.
    fn abandon(&mut self, peer: IpAddr, ours: &Ours, error: &io::Error) -> Cause {
        self.paths_left += 1;
        ours.path.give_up();
        self.break_off(&ours.path);
        failed(peer, error)
    }

    fn count(&self, cause: Cause, from: Option<IpAddr>) {
        if self.exchange.causes.push((cause, from)).is_ok() {
            self.exchange.receiver.wake();
        }
    }

    fn refuse(&self, peer: IpAddr) {
        if self.exchange.refused.push(peer).is_ok() {
            self.exchange.receiver.wake();
        }
    }

    /// A datagram that does not go is said again: whoever asks for a path goes on asking.
    fn say(&mut self, to: IpAddr, connection: Connection) {
        let header = Header { kind: Kind::Connection, ..self.header }.encode();
        let message = Head::EMPTY.with(&header).with(&connection.encode());
        let Some(message) = self.keyring.sign_greeting(to, message) else { return };
        let mut batch = self.sending.start();
        batch.message(Some(SocketAddr::new(to, self.udp_port)), None);
        batch.part(message.bytes());
        for _ in 0..3 {
            match batch.send(&self.socket, 0) {
                Ok(_) => return,
                Err(error) => tracing::debug!(%to, %error, "cannot send an RDMA connection message"),
            }
        }
    }
}

fn failed(peer: IpAddr, error: &io::Error) -> Cause {
    tracing::warn!(%peer, %error, "cannot connect an RDMA path");
    Cause::RailBroken
}
