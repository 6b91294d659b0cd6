use std::collections::BTreeMap;
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use twinrail_datapath_sys::verbs::{CompletionQueue, Completions, Domain, Region, SharedReceives, WorkList};
use twinrail_datapath_sys::{Epoll, SendQueue, UdpSocket};
use twinrail_proto::rail::Header;

use super::config::VerbsConfig;
use super::connector::{Connector, ConnectorThread};
use super::credits::{RESERVE, WINDOW};
use super::path::Exchange;
use super::port::LocalPort;
use super::receiver::VerbsReceiver;
use super::sender::{Heads, VerbsSender};
use crate::arena::Memory;
use crate::error::StartError;
use crate::fast_map::FastMap;
use crate::rail::{RailEnds, RailReceiver, RailSender};
use crate::seal::Keyring;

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

/// Opens a rail on this machine's address on it. `speaker`: the start and the seals of its messages. `memory`: all that this
/// machine's messages are ever in.
pub fn open(
    address: IpAddr,
    port: u16,
    speaker: (Header, Keyring),
    config: &VerbsConfig,
    memory: &mut Memory,
) -> Result<RailEnds, StartError> {
    let failed = |source| StartError::OpenVerbs { address, source };
    let local = LocalPort::find(address, config).map_err(failed)?;
    let socket = UdpSocket::bind(SocketAddr::new(address, port));
    let socket = socket.map_err(|source| StartError::OpenRail { address, port, source })?;
    open_port(address, port, speaker, config, (local, socket), memory).map_err(failed)
}

fn open_port(
    address: IpAddr,
    udp_port: u16,
    (header, keyring): (Header, Keyring),
    config: &VerbsConfig,
    (local, socket): (LocalPort, UdpSocket),
    memory: &mut Memory,
) -> io::Result<RailEnds> {
    let limits = local.context.limits()?;
    if limits.shared_receives == 0 {
        return Err(io::Error::other("its RDMA device has no shared receive queues"));
    }
    let count = u32::from(config.receives.max(VerbsConfig::FEWEST_RECEIVES)).min(limits.shared_receives);
    let room = (count * SEND_COMPLETIONS).min(limits.completions);
    let domain = Domain::new(&local.context)?;
    let region = Region::new(&domain, memory.pages()).map_err(|error| locked(memory, &error))?;
    let receives = SharedReceives::new(&domain, count)?;
    for buffer in memory.take(count as usize) {
        receives.post(&region, buffer).map_err(|(_, error)| error)?;
    }
    let receptions = CompletionQueue::new(&local.context, count + SEND_BATCH as u32)?;
    let sends = [CompletionQueue::new(&local.context, room)?, CompletionQueue::new(&local.context, room)?];
    let exchange = Exchange::new()?;
    let senders: [Box<dyn RailSender>; 2] = [0, 1].map(|lane: usize| {
        Box::new(VerbsSender {
            lane,
            exchange: Arc::clone(&exchange),
            region: Arc::clone(&region),
            completions: Arc::clone(&sends[lane]),
            polled: Completions::with_room_for(SEND_BATCH),
            heads: Heads::new(memory.take(1).remove(0)),
            lanes: FastMap::default(),
            by_peer: FastMap::default(),
            posted: Vec::with_capacity(256),
            touched: Vec::with_capacity(64),
            work: WorkList::default(),
            held: 0,
            idle: Vec::new(),
        }) as Box<dyn RailSender>
    });
    let wait = Epoll::new()?;
    wait.add(&*receptions, 0)?;
    wait.add(&exchange.receiver, 1)?;
    receptions.arm()?;
    tracing::info!(%address, mtu = VerbsConfig::MTUS[usize::from(local.link()?.mtu.clamp(1, 5)) - 1], receives = count, "a rail over RDMA verbs is open");
    let connector = Connector {
        own: address,
        udp_port,
        header,
        keyring,
        socket,
        sending: SendQueue::default(),
        local,
        receives: Arc::clone(&receives),
        sends,
        receptions: Arc::clone(&receptions),
        paths_left: room as usize / 2 / REQUESTS,
        exchange: Arc::clone(&exchange),
        peers: BTreeMap::new(),
        numbers: BTreeMap::new(),
        unexplained: Vec::new(),
        closed: Vec::new(),
    };
    let receiver: Box<dyn RailReceiver> = Box::new(VerbsReceiver {
        exchange,
        receives,
        completions: receptions,
        polled: Completions::with_room_for(RECEIVE_BATCH),
        region,
        paths: FastMap::default(),
        closed: Vec::new(),
        wait,
        _connector: ConnectorThread::start(connector)?,
    });
    Ok(RailEnds { receiver, senders })
}

/// What an operator can do about memory that cannot be registered.
fn locked(memory: &Memory, error: &io::Error) -> io::Error {
    let text = format!(
        "cannot register {} MiB of buffers: {error} (is the limit of locked memory, memlock, too low? Each rail counts them)",
        memory.pages().octets() >> 20
    );
    io::Error::new(error.kind(), text)
}
