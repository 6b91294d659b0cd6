//! Requests to the kernel by netlink, and the attributes in them.

use std::io;
use std::os::fd::OwnedFd;

use libc::{NETLINK_ROUTE, NLM_F_ACK, NLM_F_DUMP, NLM_F_REQUEST, NLMSG_DONE, NLMSG_ERROR, c_int};
use rustix::net::{AddressFamily, Protocol, RawProtocol, RecvFlags, SendFlags, SocketType};

use crate::socket;

/// `struct nlmsghdr`.
pub(crate) const HEADER: usize = size_of::<libc::nlmsghdr>();

/// The kernel makes no datagram longer than a reader has shown room for, or than this.
const LONGEST_ANSWER: usize = 8192;

/// Sends an rtnetlink request, and returns the answer.
pub(crate) fn ask(message: &[u8]) -> io::Result<Vec<u8>> {
    receive(&send(NETLINK_ROUTE, message)?)
}

/// Asks for all objects of a kind, and passes each on without its header.
pub(crate) fn dump(protocol: c_int, kind: u16, request: &[u8], mut each: impl FnMut(&[u8])) -> io::Result<()> {
    let mut message = [&[0; HEADER], request].concat();
    finish(&mut message, kind, NLM_F_REQUEST | NLM_F_DUMP);
    let fd = send(protocol, &message)?;
    loop {
        let datagram = receive(&fd)?;
        let mut rest = &datagram[..];
        while let Some(&[a, b, c, d, kind_0, kind_1]) = rest.first_chunk() {
            let length = (u32::from_ne_bytes([a, b, c, d]) as usize).max(HEADER);
            if matches!(c_int::from(u16::from_ne_bytes([kind_0, kind_1])), NLMSG_DONE | NLMSG_ERROR) {
                return acknowledged(rest);
            }
            each(rest.get(HEADER..length).unwrap_or_default());
            rest = rest.get(length.next_multiple_of(4)..).unwrap_or_default();
        }
    }
}

pub(crate) fn open(protocol: c_int) -> io::Result<OwnedFd> {
    socket::open(AddressFamily::NETLINK, SocketType::RAW, RawProtocol::new(protocol as u32).map(Protocol::from_raw))
}

pub(crate) fn send(protocol: c_int, message: &[u8]) -> io::Result<OwnedFd> {
    let fd = open(protocol)?;
    rustix::net::send(&fd, message, SendFlags::empty())?;
    Ok(fd)
}

/// Never waits: the kernel has answered when send returns, and has the next part of a dump ready when recv returns.
pub(crate) fn receive(fd: &OwnedFd) -> io::Result<Vec<u8>> {
    let mut answer = [0u8; LONGEST_ANSWER];
    let (length, _) = rustix::net::recv(fd, &mut answer, RecvFlags::empty())?;
    Ok(answer[..length].to_vec())
}

/// Fills in the header of an otherwise complete message.
pub(crate) fn finish(message: &mut [u8], kind: u16, flags: c_int) {
    let length = message.len() as u32;
    message[0..4].copy_from_slice(&length.to_ne_bytes());
    message[4..6].copy_from_slice(&kind.to_ne_bytes());
    message[6..8].copy_from_slice(&(flags as u16).to_ne_bytes());
}

pub(crate) fn attribute(message: &mut Vec<u8>, kind: u16, value: &[u8]) {
    message.extend_from_slice(&(4 + value.len() as u16).to_ne_bytes());
    message.extend_from_slice(&kind.to_ne_bytes());
    message.extend_from_slice(value);
    message.resize(message.len().next_multiple_of(4), 0);
}

/// The value of the attribute of this kind, among those of an answer.
pub(crate) fn find_attribute(mut attributes: &[u8], kind: u16) -> Option<&[u8]> {
    while let [length_0, length_1, kind_0, kind_1, ..] = attributes {
        let length = usize::from(u16::from_ne_bytes([*length_0, *length_1])).max(4);
        if u16::from_ne_bytes([*kind_0, *kind_1]) == kind {
            return attributes.get(4..length);
        }
        attributes = attributes.get(length.next_multiple_of(4)..)?;
    }
    None
}

/// Sends an rtnetlink request that changes something, and waits for its acknowledgement.
pub(crate) fn change(message: Vec<u8>, kind: u16, flags: c_int) -> io::Result<()> {
    change_in(NETLINK_ROUTE, message, kind, flags)
}

pub(crate) fn change_in(protocol: c_int, mut message: Vec<u8>, kind: u16, flags: c_int) -> io::Result<()> {
    finish(&mut message, kind, NLM_F_REQUEST | NLM_F_ACK | flags);
    acknowledged(&receive(&send(protocol, &message)?)?)
}

/// An acknowledgement is an error message with the error 0.
pub(crate) fn acknowledged(answer: &[u8]) -> io::Result<()> {
    let Some(number) = answer.get(HEADER..HEADER + 4) else {
        return Err(io::Error::new(io::ErrorKind::UnexpectedEof, "truncated netlink reply"));
    };
    match i32::from_ne_bytes([number[0], number[1], number[2], number[3]]) {
        0 => Ok(()),
        error => Err(io::Error::from_raw_os_error(-error)),
    }
}

/// The bytes at this offset, or zeros if the message is too short.
pub(crate) fn field<const N: usize>(message: &[u8], at: usize) -> [u8; N] {
    message.get(at..).and_then(<[u8]>::first_chunk).copied().unwrap_or([0; N])
}
