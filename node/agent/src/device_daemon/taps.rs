//! The device daemon keeps the descriptors of the agent's TAP devices open, so that the devices outlive the agent.
//!
//! The descriptors use a separate socket. The daemon first sends the set that it has; the agent then sends the whole
//! set on every change. A set is one record per device, with its descriptor, and a final record without one.

use std::convert::Infallible;
use std::io::{self, IoSlice, IoSliceMut};
use std::mem::MaybeUninit;
use std::os::fd::{AsFd, BorrowedFd, OwnedFd};
use std::time::Duration;

use rustix::net::{
    RecvAncillaryBuffer, RecvAncillaryMessage, RecvFlags, SendAncillaryBuffer, SendAncillaryMessage, SendFlags,
    recvmsg, sendmsg,
};
use tokio::io::Interest;
use tokio::net::{UnixListener, UnixStream};
use tokio::sync::watch;
use tokio::time::{sleep, timeout};
use twinrail_datapath::edge::tap::{OpenTap, OpenTaps};
use twinrail_proto::domain::AdapterId;

use super::socket::{ANSWERS_WITHIN, Address, accept};

/// The initial retry delay while the daemon starts. It grows, because a daemon without TAP support never listens.
const TRY_AGAIN: Duration = Duration::from_millis(20);
const LONGEST_PAUSE: Duration = Duration::from_secs(2);

/// The adapter's number, and the device's name padded with zeros.
type Record = [u8; 20];

/// The daemon's side.
pub(super) async fn store(listener: UnixListener, held: watch::Sender<OpenTaps>) -> Infallible {
    loop {
        let (stream, taps) = (accept(&listener).await, held.borrow().clone());
        if send_set(&stream, taps).await.is_ok() {
            while let Ok(taps) = receive_set(&stream).await {
                held.send_replace(taps);
            }
        }
    }
}

/// What the daemon has of an earlier agent.
pub(super) async fn inherit(address: &Address) -> io::Result<OpenTaps> {
    let Some(stream) = address.connect().await? else { return Ok(OpenTaps::new()) };
    timeout(ANSWERS_WITHIN, receive_set(&stream)).await?
}

/// Keeps the daemon's set like the agent's, also when that is another daemon.
pub(super) async fn share(address: Address, mut taps: watch::Receiver<OpenTaps>) {
    let mut pause = TRY_AGAIN;
    loop {
        if let Ok(Some(stream)) = address.connect().await {
            _ = send_changes(&stream, &mut taps).await;
            pause = TRY_AGAIN;
        }
        sleep(pause).await;
        pause = (pause * 2).min(LONGEST_PAUSE);
        if taps.borrow_and_update().is_empty() && taps.changed().await.is_err() {
            return;
        }
    }
}

async fn send_changes(stream: &UnixStream, taps: &mut watch::Receiver<OpenTaps>) -> io::Result<Infallible> {
    receive_set(stream).await?;
    loop {
        let set = taps.borrow_and_update().clone();
        send_set(stream, set).await?;
        tokio::select! {
            changed = taps.changed() => changed.map_err(io::Error::other)?,
            // The daemon sends nothing more.
            ended = receive(stream) => drop(ended?),
        }
    }
}

async fn send_set(stream: &UnixStream, taps: OpenTaps) -> io::Result<()> {
    for (adapter, tap) in &taps {
        let mut record = Record::default();
        let bytes = adapter.0.to_be_bytes().into_iter().chain(tap.name.bytes());
        record.iter_mut().zip(bytes).for_each(|(place, byte)| *place = byte);
        send(stream, &record, &[tap.as_fd()]).await?;
    }
    send(stream, &Record::default(), &[]).await
}

async fn receive_set(stream: &UnixStream) -> io::Result<OpenTaps> {
    let mut taps = OpenTaps::new();
    while let ([a, b, c, d, name @ ..], Some(fd)) = receive(stream).await? {
        let name = String::from_utf8_lossy(&name).trim_end_matches('\0').to_owned();
        taps.insert(AdapterId(u32::from_be_bytes([a, b, c, d])), OpenTap::new(name, fd));
    }
    Ok(taps)
}

/// The kernel takes so short a message whole or not at all.
async fn send(stream: &UnixStream, record: &Record, fds: &[BorrowedFd<'_>]) -> io::Result<()> {
    let send = || {
        let mut room = [MaybeUninit::uninit(); rustix::cmsg_space!(ScmRights(1))];
        let mut control = SendAncillaryBuffer::new(&mut room);
        control.push(SendAncillaryMessage::ScmRights(fds));
        Ok(sendmsg(stream, &[IoSlice::new(record)], &mut control, SendFlags::NOSIGNAL)?)
    };
    stream.async_io(Interest::WRITABLE, send).await.map(drop)
}

async fn receive(stream: &UnixStream) -> io::Result<(Record, Option<OwnedFd>)> {
    let receive = || {
        let (mut record, mut room) = (Record::default(), [MaybeUninit::uninit(); rustix::cmsg_space!(ScmRights(1))]);
        let mut control = RecvAncillaryBuffer::new(&mut room);
        let received = recvmsg(stream, &mut [IoSliceMut::new(&mut record)], &mut control, RecvFlags::CMSG_CLOEXEC)?;
        let fd = control.drain().find_map(|it| match it {
            RecvAncillaryMessage::ScmRights(mut fds) => fds.next(),
            _ => None,
        });
        if received.bytes == record.len() { Ok((record, fd)) } else { Err(io::ErrorKind::UnexpectedEof.into()) }
    };
    stream.async_io(Interest::READABLE, receive).await
}
