//! Traffic at an adjustable rate: TCP or UDP between a vNIC and the LAN host, or I/O on a disk.
//!
//! A flow starts idle, so that all connections can be opened before a link is congested. It stops when it is dropped.

use std::io::{self, ErrorKind, Read, Write};
use std::net::{Ipv4Addr, SocketAddr, TcpListener, TcpStream, UdpSocket};
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU32, AtomicU64};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use rustix::net::{self, AddressFamily, SocketFlags, SocketType, sockopt};
use twinrail_datapath_sys::{SendQueue, discard_on_close};

use super::card::Card;
use super::layout::{LAN_HOST, LAN_HOST_NAME};
use super::links::Direction;
use super::meter::Meter;
use super::{Lab, Namespace};
use crate::consistency::disk::{Disk, Request};
use crate::consistency::nbd::NbdDisk;

/// The rate of a flow that takes all it can get.
pub const GREEDY: u32 = u32::MAX;
/// The size of one write or disk request.
pub const CHUNK: usize = 32 << 10;
static ZEROS: [u8; CHUNK] = [0; CHUNK];
const QUEUE_DEPTH: usize = 8;
/// Enough source ports to use both rails, and enough socket buffers to overflow a queue.
const UDP_SOCKETS: usize = 16;
/// The limit of `UDP_SEGMENT`.
const MAX_SEGMENTS: usize = 64;
/// The longest time for which a thread blocks.
const POLL: Duration = Duration::from_millis(50);
/// A sender that was delayed makes up for at most this time.
const CATCH_UP: Duration = Duration::from_millis(20);

#[derive(Default)]
pub struct Flow {
    offered_mbps: Arc<AtomicU32>,
    delivered: Arc<AtomicU64>,
    stopped: Arc<AtomicBool>,
    threads: Vec<JoinHandle<()>>,
}

impl Flow {
    /// TCP streams with CUBIC. The offered rate applies to each stream.
    pub fn tcp(lab: &Lab, card: &Card, direction: Direction, streams: usize) -> Result<Self> {
        let [(from, source), (to, target)] = ends(lab, card, direction)?;
        let listener = to.run(|| Ok(TcpListener::bind((target, 0))?))?;
        let mut flow = Self::default();
        for _ in 0..streams {
            let mut sender = from.run(|| connect(source, listener.local_addr()?))?;
            let (mut receiver, mut buffer) = (listener.accept()?.0, vec![0; 4 * CHUNK]);
            receiver.set_read_timeout(Some(POLL))?;
            flow.repeat_paced(move |_| zero_on_timeout(sender.write(&ZEROS)));
            flow.repeat(move |delivered| {
                delivered.fetch_add(zero_on_timeout(receiver.read(&mut buffer))? as u64, Relaxed);
                Ok(())
            });
        }
        Ok(flow)
    }

    /// UDP datagrams of this size, which are sent regardless of loss.
    pub fn udp(lab: &Lab, card: &Card, direction: Direction, size: u16) -> Result<Self> {
        let [(from, source), (to, target)] = ends(lab, card, direction)?;
        let senders: Vec<_> = from.run(|| (0..UDP_SOCKETS).map(|_| Ok(UdpSocket::bind((source, 0))?)).collect())?;
        let receiver = to.run(|| Ok(UdpSocket::bind((target, 0))?))?;
        receiver.set_nonblocking(true)?;
        let data = &ZEROS[..(CHUNK / usize::from(size)).min(MAX_SEGMENTS) * usize::from(size)];
        let (mut flow, mut queue, target, mut turn) =
            (Self::default(), SendQueue::default(), receiver.local_addr()?, 0);
        flow.repeat_paced(move |delivered| {
            turn = (turn + 1) % UDP_SOCKETS;
            let mut batch = queue.start();
            batch.message(Some(target), Some(size));
            batch.part(data);
            zero_on_timeout(batch.send(&senders[turn], 0))?;
            while receiver.recv(&mut [0]).is_ok() {
                delivered.fetch_add(size.into(), Relaxed);
            }
            Ok(data.len())
        });
        Ok(flow)
    }

    /// Writes or reads on an NBD export.
    pub fn disk(export: &Path, direction: Direction) -> Result<Self> {
        let (mut flow, mut disk, mut cookie, mut in_flight) = (Self::default(), NbdDisk::attach(export)?, 0, 0);
        flow.repeat_paced(move |delivered| {
            for reply in disk.replies(if in_flight == QUEUE_DEPTH { POLL } else { Duration::ZERO })? {
                ensure!(reply.result.is_ok(), "a disk request failed: {reply:?}");
                delivered.fetch_add(CHUNK as u64, Relaxed);
                in_flight -= 1;
            }
            if in_flight == QUEUE_DEPTH {
                return Ok(0);
            }
            let offset = cookie * CHUNK as u64 % disk.size();
            let request = match direction {
                Direction::Send => Request::Write { offset, data: ZEROS.to_vec() },
                Direction::Receive => Request::Read { offset, length: CHUNK as u32 },
            };
            (cookie, in_flight) = (cookie + 1, in_flight + 1);
            disk.submit(cookie, request).map(|()| CHUNK)
        });
        Ok(flow)
    }

    pub fn offer(&self, mbps: u32) {
        self.offered_mbps.store(mbps, Relaxed);
    }

    /// Counts the payload that has arrived.
    pub fn meter(&self) -> Meter {
        Meter::Counter(self.delivered.clone())
    }

    /// `send` returns the number of bytes that it has offered.
    fn repeat_paced(&mut self, mut send: impl FnMut(&AtomicU64) -> Result<usize> + Send + 'static) {
        let (offered_mbps, mut due) = (self.offered_mbps.clone(), Instant::now());
        self.repeat(move |delivered| {
            let pause = match offered_mbps.load(Relaxed) {
                0 => POLL,
                mbps => Duration::from_micros(8 * send(delivered)? as u64) / mbps,
            };
            due = due.max(Instant::now() - CATCH_UP) + pause;
            thread::sleep(due.saturating_duration_since(Instant::now()));
            Ok(())
        });
    }

    /// After an error the flow delivers nothing more, which its meter shows.
    fn repeat(&mut self, mut step: impl FnMut(&AtomicU64) -> Result<()> + Send + 'static) {
        let (stopped, delivered) = (self.stopped.clone(), self.delivered.clone());
        self.threads.push(thread::spawn(move || {
            while !stopped.load(Relaxed) {
                if let Err(error) = step(&delivered)
                    && !stopped.swap(true, Relaxed)
                {
                    eprintln!("a flow ended early: {error:#}");
                }
            }
        }));
    }
}

impl Drop for Flow {
    fn drop(&mut self) {
        self.stopped.store(true, Relaxed);
        self.threads.drain(..).for_each(|thread| _ = thread.join());
    }
}

/// The sender and the receiver.
fn ends<'a>(lab: &'a Lab, card: &Card, direction: Direction) -> Result<[(&'a Namespace, Ipv4Addr); 2]> {
    let (server, host) = ((lab.namespace(&card.server)?, card.address), (lab.namespace(LAN_HOST_NAME)?, LAN_HOST));
    Ok(if direction == Direction::Send { [server, host] } else { [host, server] })
}

fn connect(source: Ipv4Addr, target: SocketAddr) -> Result<TcpStream> {
    let socket = net::socket_with(AddressFamily::INET, SocketType::STREAM, SocketFlags::CLOEXEC, None)?;
    sockopt::set_tcp_congestion(&socket, "cubic").context("could not select CUBIC")?;
    net::bind(&socket, &SocketAddr::from((source, 0)))?;
    net::connect(&socket, &target).with_context(|| format!("could not connect from {source} to {target}"))?;
    let stream = TcpStream::from(socket);
    stream.set_write_timeout(Some(POLL))?;
    discard_on_close(&stream)?;
    Ok(stream)
}

fn zero_on_timeout(result: io::Result<usize>) -> Result<usize> {
    match result {
        Err(error) if matches!(error.kind(), ErrorKind::WouldBlock | ErrorKind::Interrupted) => Ok(0),
        result => Ok(result?),
    }
}
