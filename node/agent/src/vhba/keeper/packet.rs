//! The protocol between the device daemon and the keeper. It must never change, because a keeper serves the daemons of
//! all later releases.
//!
//! A packet on a `SOCK_SEQPACKET` socket has a key of 8 bytes, a description, and up to 8 descriptors. On each new
//! connection, the keeper sends all its items, and then a packet without a description. After that only the daemon
//! sends: a packet replaces the item with its key, or removes it if there is no description.

use std::fs::File;
use std::io::{self, ErrorKind, IoSlice, IoSliceMut};
use std::mem::MaybeUninit;
use std::os::fd::{AsFd, OwnedFd};
use std::os::unix::net::{UnixListener, UnixStream};
use std::sync::Arc;
use std::time::Duration;

use rustix::io::{Errno, retry_on_intr};
use rustix::net::{
    self, AddressFamily, RecvAncillaryBuffer, RecvAncillaryMessage, RecvFlags, SendAncillaryBuffer,
    SendAncillaryMessage, SendFlags, SocketAddrUnix, SocketFlags, SocketType,
};

const LONGEST_DESCRIPTION: usize = 64 << 10;
const CONTROL_BYTES: usize = rustix::cmsg_space!(ScmRights(8));
const BACKLOG: i32 = 128;

#[derive(Clone)]
pub struct Item {
    pub description: Vec<u8>,
    pub files: Arc<[File]>,
}

/// `timeout` applies to each `accept`.
pub fn listen(name: &str, timeout: Duration) -> io::Result<UnixListener> {
    let socket = socket()?;
    net::bind(&socket, &SocketAddrUnix::new_abstract_name(name.as_bytes())?)?;
    net::listen(&socket, BACKLOG)?;
    net::sockopt::set_socket_timeout(&socket, net::sockopt::Timeout::Recv, Some(timeout))?;
    Ok(socket.into())
}

/// `timeout` also applies to each packet.
pub fn connect(name: &str, timeout: Duration) -> io::Result<UnixStream> {
    let connection = UnixStream::from(socket()?);
    connection.set_read_timeout(Some(timeout))?;
    connection.set_write_timeout(Some(timeout))?;
    let address = SocketAddrUnix::new_abstract_name(name.as_bytes())?;
    retry_on_intr(|| net::connect(&connection, &address))?;
    check_user(&connection)?;
    Ok(connection)
}

/// An abstract socket has no permissions, so each end checks the other.
pub fn check_user(connection: &UnixStream) -> io::Result<()> {
    let user = net::sockopt::socket_peercred(connection)?.uid;
    if user != rustix::process::geteuid() {
        let problem = format!("the peer on the keeper's socket belongs to user {}", user.as_raw());
        return Err(io::Error::new(ErrorKind::PermissionDenied, problem));
    }
    Ok(())
}

pub fn send(connection: &UnixStream, key: u64, item: Option<&Item>) -> io::Result<()> {
    let descriptors: Vec<_> = item.iter().flat_map(|item| item.files.iter()).map(File::as_fd).collect();
    let mut room = [MaybeUninit::uninit(); CONTROL_BYTES];
    let mut control = SendAncillaryBuffer::new(&mut room);
    if !control.push(SendAncillaryMessage::ScmRights(&descriptors)) {
        return Err(ErrorKind::InvalidInput.into());
    }
    let key = key.to_be_bytes();
    let parts = [IoSlice::new(&key), IoSlice::new(item.map_or(&[], |item| &item.description))];
    retry_on_intr(|| net::sendmsg(connection, &parts, &mut control, SendFlags::NOSIGNAL))?;
    Ok(())
}

pub fn receive(connection: &UnixStream) -> io::Result<(u64, Option<Item>)> {
    let (mut key, mut description) = ([0; 8], vec![0; LONGEST_DESCRIPTION]);
    let mut room = [MaybeUninit::uninit(); CONTROL_BYTES];
    let mut control = RecvAncillaryBuffer::new(&mut room);
    let mut parts = [IoSliceMut::new(&mut key), IoSliceMut::new(&mut description)];
    let received = retry_on_intr(|| net::recvmsg(connection, &mut parts, &mut control, RecvFlags::CMSG_CLOEXEC))?;
    let length = received.bytes.checked_sub(key.len()).ok_or(ErrorKind::UnexpectedEof)?;
    let mut files = Vec::new();
    for message in control.drain() {
        if let RecvAncillaryMessage::ScmRights(descriptors) = message {
            files.extend(descriptors.map(File::from));
        }
    }
    let item = (length > 0).then(|| Item { description: description[..length].to_vec(), files: files.into() });
    Ok((u64::from_be_bytes(key), item))
}

/// Whether the error means that the other process has ended.
pub fn is_end(error: &io::Error) -> bool {
    matches!(error.kind(), ErrorKind::UnexpectedEof | ErrorKind::ConnectionReset)
}

/// For the daemon, which expects no further packet.
pub fn has_peer(connection: &UnixStream) -> bool {
    net::recv(connection, &mut [0], RecvFlags::PEEK | RecvFlags::DONTWAIT).is_err_and(|errno| errno == Errno::AGAIN)
}

fn socket() -> io::Result<OwnedFd> {
    Ok(net::socket_with(AddressFamily::UNIX, SocketType::SEQPACKET, SocketFlags::CLOEXEC, None)?)
}
