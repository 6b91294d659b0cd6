//! Code common to all sockets: creation, options, and addresses in the kernel's format.

use std::io;
use std::mem::{size_of, zeroed};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::os::fd::{AsFd, AsRawFd, OwnedFd};

use libc::{c_int, sockaddr_in, sockaddr_in6, sockaddr_storage, socklen_t};
use rustix::net::{AddressFamily, Protocol, SocketFlags, SocketType, socket_with, sockopt};

use crate::{check, htb};

/// The DSCP of network control traffic (RFC 4594, 3.2), shifted into the TOS byte.
const CS6: u8 = 48 << 2;
/// TC_PRIO_INTERACTIVE: the first band of `pfifo_fast` and `prio`, and the highest priority that needs no capability.
const UNPRIVILEGED_CONTROL: u32 = 6;
/// TCP segments of this size fit IPv6's minimum MTU of 1280.
const SMALLEST_MSS: c_int = 1220;

/// Gives the packets of an IP socket priority over data, in this machine's queues and in switches that trust DSCP.
pub fn mark_control(socket: &impl AsFd) -> io::Result<()> {
    // IP_TOS resets the priority, so it comes first. Only an IPv6 socket accepts IPV6_TCLASS.
    sockopt::set_ipv6_tclass(socket, CS6.into()).or_else(|_| sockopt::set_ip_tos(socket, CS6))?;
    set_control_priority(socket)
}

pub(crate) fn set_control_priority(socket: &impl AsFd) -> io::Result<()> {
    set_priority(socket, htb::CONTROL).or_else(|_| set_priority(socket, UNPRIVILEGED_CONTROL))
}

/// The owner of the sockets that this process opens.
pub fn effective_user() -> u32 {
    rustix::process::geteuid().as_raw()
}

/// Selects the traffic class of the packets that the socket sends from now on. Values above 6 need CAP_NET_ADMIN.
pub fn set_priority(socket: &impl AsFd, priority: u32) -> io::Result<()> {
    set_option(socket, libc::SOL_SOCKET, libc::SO_PRIORITY, priority)
}

/// For a socket that several classes share. Queued packets count against its buffer, so a full class would otherwise
/// block the rest. Needs CAP_NET_ADMIN.
pub fn unlimit_send_buffer(socket: &impl AsFd) -> io::Result<()> {
    Ok(sockopt::set_socket_send_buffer_size_force(socket, 512 << 20)?)
}

/// [`mark_control`] for TCP. Before the handshake, it also limits segments to a size that passes every switch.
pub fn mark_control_stream(socket: &impl AsFd) -> io::Result<()> {
    set_option(socket, libc::SOL_TCP, libc::TCP_MAXSEG, SMALLEST_MSS)?;
    mark_control(socket)
}

pub(crate) fn open(family: AddressFamily, kind: SocketType, protocol: Option<Protocol>) -> io::Result<OwnedFd> {
    Ok(socket_with(family, kind, SocketFlags::CLOEXEC | SocketFlags::NONBLOCK, protocol)?)
}

pub(crate) fn open_for_ioctl() -> io::Result<OwnedFd> {
    open(AddressFamily::INET, SocketType::DGRAM, None)
}

/// Sets an option that `rustix` has no function for.
pub(crate) fn set_option<T: Copy>(fd: &impl AsFd, level: c_int, name: c_int, value: T) -> io::Result<()> {
    let length = size_of::<T>() as socklen_t;
    // SAFETY: `value` is `length` readable bytes and outlives the call; the kernel checks level, name and length.
    check(unsafe { libc::setsockopt(fd.as_fd().as_raw_fd(), level, name, (&raw const value).cast(), length) }).map(drop)
}

/// Sets both buffer sizes. Without CAP_NET_ADMIN, the kernel caps them at the system's limits.
pub(crate) fn set_buffers(fd: &OwnedFd, bytes: usize) -> rustix::io::Result<()> {
    sockopt::set_socket_recv_buffer_size_force(fd, bytes)
        .or_else(|_| sockopt::set_socket_recv_buffer_size(fd, bytes))?;
    sockopt::set_socket_send_buffer_size_force(fd, bytes).or_else(|_| sockopt::set_socket_send_buffer_size(fd, bytes))
}

/// Any address, in the kernel's form, and its length.
pub(crate) fn to_kernel(address: SocketAddr) -> (sockaddr_storage, socklen_t) {
    // SAFETY: all-zero bytes are a valid sockaddr_storage.
    let mut storage: sockaddr_storage = unsafe { zeroed() };
    let pointer = &raw mut storage;
    let length = match address {
        SocketAddr::V4(v4) => {
            let value = sockaddr_in {
                sin_family: libc::AF_INET as u16,
                sin_port: v4.port().to_be(),
                sin_addr: libc::in_addr { s_addr: u32::from_ne_bytes(v4.ip().octets()) },
                sin_zero: [0; 8],
            };
            // SAFETY: a sockaddr_storage has the room and the alignment of every socket address.
            unsafe { pointer.cast::<sockaddr_in>().write(value) };
            size_of::<sockaddr_in>()
        }
        SocketAddr::V6(v6) => {
            let value = sockaddr_in6 {
                sin6_family: libc::AF_INET6 as u16,
                sin6_port: v6.port().to_be(),
                sin6_flowinfo: v6.flowinfo(),
                sin6_addr: libc::in6_addr { s6_addr: v6.ip().octets() },
                sin6_scope_id: v6.scope_id(),
            };
            // SAFETY: as above.
            unsafe { pointer.cast::<sockaddr_in6>().write(value) };
            size_of::<sockaddr_in6>()
        }
    };
    (storage, length as socklen_t)
}

/// None: no internet address.
pub(crate) fn from_kernel(storage: &sockaddr_storage) -> Option<SocketAddr> {
    let pointer = std::ptr::from_ref(storage);
    match c_int::from(storage.ss_family) {
        libc::AF_INET => {
            // SAFETY: the family says that a sockaddr_in is there, and a sockaddr_storage is large enough for it.
            let v4 = unsafe { pointer.cast::<sockaddr_in>().read() };
            let ip = Ipv4Addr::from(v4.sin_addr.s_addr.to_ne_bytes());
            Some(SocketAddr::new(IpAddr::V4(ip), u16::from_be(v4.sin_port)))
        }
        libc::AF_INET6 => {
            // SAFETY: the family says that a sockaddr_in6 is there, and a sockaddr_storage is large enough for it.
            let v6 = unsafe { pointer.cast::<sockaddr_in6>().read() };
            let ip = Ipv6Addr::from(v6.sin6_addr.s6_addr);
            Some(SocketAddr::new(IpAddr::V6(ip), u16::from_be(v6.sin6_port)))
        }
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn addresses_come_back() {
        for text in ["10.71.1.2:7403", "[fd00::1]:7403", "0.0.0.0:0"] {
            let address: SocketAddr = text.parse().unwrap();
            assert_eq!(from_kernel(&to_kernel(address).0), Some(address));
        }
    }
}
