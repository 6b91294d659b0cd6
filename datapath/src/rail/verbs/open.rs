use std::collections::BTreeMap;
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::sync::atomic::Ordering;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use twinrail_datapath_sys::verbs::{CompletionQueue, Completions, Domain, Region, SharedReceives, WorkList};
use twinrail_datapath_sys::{Buffer, Epoll, Pages, SendQueue, UdpSocket};
use twinrail_proto::rail::Header;

use super::config::VerbsConfig;
use super::connector::{CHECK_INTERVAL, Connector, ConnectorThread};
use super::credits::{RESERVE, WINDOW};
use super::drain::Drain;
use super::ends::{ReceiveEnd, SendEnd, SendState, lock};
use super::path::Exchange;
use super::port::LocalPort;
use super::receiver::VerbsReceiver;
use super::sender::{Heads, VerbsSender};
use crate::arena::Memory;
use crate::auth::Keyring;
use crate::error::StartError;
use crate::fast_map::FastMap;
use crate::is_address_missing;
use crate::rail::{RailEnds, RailSender};

/// Messages of one receive, as on a udp rail.
const RECEIVE_BATCH: usize = 16;

/// Completions that a sender takes at a time.
const SEND_BATCH: usize = 64;

/// Room for the completions of one thread's sends, all paths together, for each receive buffer: who has many peers has many of
/// these. Twice what may be under way, so that paths which are being ended have room too: 1024 buffers are enough for 409 paths.
const SEND_COMPLETIONS: u32 = 32;

/// The largest message that goes along with its request: hellos, and small frames. Some devices take less.
pub(super) const INLINE: u32 = 192;

/// What a queue pair has room for: a window of messages, and what tells the peer how much was taken.
pub(super) const REQUESTS: usize = (WINDOW + 2 * RESERVE) as usize;

/// Opens a rail on this machine's address on it. `speaker`: the start and the authentication tags of its messages.
/// `memory`: all that this machine's messages are ever in. Without its address or partition, the rail opens later.
pub fn open(
    address: IpAddr,
    port: u16,
    speaker: (Header, Keyring),
    config: &VerbsConfig,
    memory: &mut Memory,
) -> Result<RailEnds, StartError> {
    let failed = |source| StartError::OpenVerbs { address, source };
    let (exchange, wait) = (Exchange::new().map_err(failed)?, Arc::new(Epoll::new().map_err(failed)?));
    wait.add(&exchange.receiver, 1).map_err(failed)?;
    let mut opener = Opener {
        address,
        udp_port: port,
        speaker,
        config: config.clone(),
        pages: Arc::clone(memory.pages()),
        buffers: memory.take(config.buffers()),
        exchange: Arc::clone(&exchange),
        wait: Arc::clone(&wait),
        receiver: Arc::default(),
        senders: Default::default(),
    };
    let connector = match opener.open() {
        Ok(connector) => Some(connector),
        Err(_) if is_address_missing(address) => None,
        Err(StartError::OpenVerbs { source, .. }) if source.kind() == io::ErrorKind::NetworkDown => None,
        Err(error) => return Err(error),
    };
    let senders = opener.senders.clone().map(|state| {
        Box::new(SendEnd { exchange: Arc::clone(&exchange), state, posted: Vec::with_capacity(256) })
            as Box<dyn RailSender>
    });
    let receiver = Arc::clone(&opener.receiver);
    let thread = ConnectorThread::start(opener, connector).map_err(failed)?;
    Ok(RailEnds { receiver: Box::new(ReceiveEnd { exchange, receiver, wait, _connector: thread }), senders })
}

/// Opens, closes and reopens a rail's device and UDP socket.
pub(super) struct Opener {
    pub address: IpAddr,
    udp_port: u16,
    speaker: (Header, Keyring),
    config: VerbsConfig,
    pages: Arc<Pages>,
    /// The rail's buffers, while the device does not own them.
    buffers: Vec<Buffer>,
    pub exchange: Arc<Exchange>,
    wait: Arc<Epoll>,
    receiver: Arc<Mutex<Option<VerbsReceiver>>>,
    senders: [Arc<Mutex<SendState>>; 2],
}

impl Opener {
    /// Runs the connector until the rail is stopped, and reopens the rail after each failure.
    pub fn supervise(mut self, connector: Option<Connector>) {
        let Some(mut connector) = connector.or_else(|| self.reopen()) else { return };
        while let Err(error) = connector.run() {
            tracing::error!(address = %self.address, %error, "an RDMA rail failed; reopening it");
            self.close(connector);
            let Some(next) = self.reopen() else { return };
            connector = next;
        }
    }

    /// Retries until the rail is open. None: the rail was stopped.
    fn reopen(&mut self) -> Option<Connector> {
        let mut attempts = 0_u64;
        loop {
            std::thread::park_timeout(Duration::from_nanos(CHECK_INTERVAL));
            if self.exchange.stop.load(Ordering::Acquire) {
                return None;
            }
            attempts += 1;
            match self.open() {
                Ok(connector) => return Some(connector),
                Err(error) if attempts.is_power_of_two() => {
                    tracing::warn!(error = &error as &dyn std::error::Error, attempts, "cannot open an RDMA rail");
                }
                Err(_) => {}
            }
        }
    }

    /// Destroys all objects of the device, then recovers the buffers that they owned.
    fn close(&mut self, connector: Connector) {
        // The completion channel of a failed device stays readable and would make the receiving thread spin.
        self.wait.remove(&*connector.receptions).ok();
        let receiver = lock(&self.receiver).take();
        let senders = self.senders.each_ref().map(|it| lock(it).sender.take());
        let receives = connector.close_all();
        drop(receiver);
        let held = senders.map(|it| it.expect("an open rail has both senders").close());
        self.exchange.drop_paths();
        self.buffers.extend(receives.into_buffers());
        for (state, (heads, slots)) in self.senders.iter().zip(held) {
            self.buffers.push(heads);
            lock(state).abandoned.extend(slots);
        }
    }

    fn open(&mut self) -> Result<Connector, StartError> {
        let (address, port) = (self.address, self.udp_port);
        let failed = |source| StartError::OpenVerbs { address, source };
        let local = LocalPort::find(address, &self.config).map_err(failed)?;
        let socket = UdpSocket::bind(SocketAddr::new(address, port));
        let socket = socket.map_err(|source| StartError::OpenRail { address, port, source })?;
        self.open_port(local, socket).map_err(failed)
    }

    fn open_port(&mut self, local: LocalPort, socket: UdpSocket) -> io::Result<Connector> {
        let mtu = VerbsConfig::MTUS[usize::from(local.link()?.mtu.clamp(1, 5)) - 1];
        let limits = local.context.limits()?;
        if limits.shared_receives == 0 {
            return Err(io::Error::other("the RDMA device does not support shared receive queues"));
        }
        let count = u32::from(self.config.receives.max(VerbsConfig::FEWEST_RECEIVES)).min(limits.shared_receives);
        let room = (count * SEND_COMPLETIONS).min(limits.completions);
        let domain = Domain::new(&local.context)?;
        let region = Region::new(&domain, &self.pages).map_err(|error| locked(&self.pages, &error))?;
        let receptions = CompletionQueue::new(&local.context, count + SEND_BATCH as u32)?;
        let sends = [CompletionQueue::new(&local.context, room)?, CompletionQueue::new(&local.context, room)?];
        receptions.arm()?;
        self.wait.add(&*receptions, 0)?;
        // The last step that can fail, so that a failed attempt loses no buffers.
        let receives =
            self.post_receives(&domain, &region, count).inspect_err(|_| drop(self.wait.remove(&*receptions)))?;
        let (header, keyring) = self.speaker.clone();
        let connector = Connector {
            own: self.address,
            udp_port: self.udp_port,
            header,
            keyring,
            socket,
            sending: SendQueue::default(),
            local,
            receives,
            sends,
            receptions,
            paths_left: room as usize / 2 / REQUESTS,
            exchange: Arc::clone(&self.exchange),
            peers: BTreeMap::new(),
            numbers: BTreeMap::new(),
            unexplained: Vec::new(),
            closed: Vec::new(),
            drain: Drain::default(),
            failed_offers: BTreeMap::new(),
        };
        self.install(&connector, region);
        tracing::info!(address = %self.address, mtu, receives = count, "opened an RDMA rail");
        Ok(connector)
    }

    fn post_receives(&mut self, domain: &Arc<Domain>, region: &Region, count: u32) -> io::Result<Arc<SharedReceives>> {
        if self.buffers.len() < self.config.buffers() {
            return Err(io::Error::other(
                "the failed device did not release its receive buffers; restart this process",
            ));
        }
        let receives = SharedReceives::new(domain, count)?;
        for _ in 0..count {
            if let Err((buffer, error)) = receives.post(region, self.buffers.pop().expect("counted above")) {
                self.buffers.push(buffer);
                self.buffers.extend(receives.into_buffers());
                return Err(error);
            }
        }
        Ok(receives)
    }

    /// Hands the device's queues to the datapath's threads.
    fn install(&mut self, connector: &Connector, region: Arc<Region>) {
        for (lane, state) in self.senders.iter().enumerate() {
            lock(state).sender = Some(VerbsSender {
                lane,
                exchange: Arc::clone(&self.exchange),
                region: Arc::clone(&region),
                completions: Arc::clone(&connector.sends[lane]),
                polled: Completions::with_room_for(SEND_BATCH),
                heads: Heads::new(self.buffers.pop().expect("a buffer for each sender")),
                lanes: FastMap::default(),
                by_peer: FastMap::default(),
                touched: Vec::with_capacity(64),
                work: WorkList::default(),
                held: 0,
                idle: Vec::new(),
            });
        }
        *lock(&self.receiver) = Some(VerbsReceiver {
            exchange: Arc::clone(&self.exchange),
            receives: Arc::clone(&connector.receives),
            completions: Arc::clone(&connector.receptions),
            polled: Completions::with_room_for(RECEIVE_BATCH),
            region,
            paths: FastMap::default(),
            closed: Vec::new(),
        });
    }
}

/// What an operator can do about memory that cannot be registered.
fn locked(pages: &Pages, error: &io::Error) -> io::Error {
    let text = format!(
        "cannot register {} MiB of buffers: {error}; check the locked-memory limit (memlock), which must allow this \
         amount for each rail",
        pages.bytes() >> 20
    );
    io::Error::new(error.kind(), text)
}
