use std::io;
use std::net::SocketAddr;
use std::os::fd::{AsFd, BorrowedFd, OwnedFd};

use libc::c_int;
use rustix::net::sockopt::{self, Ipv4PathMtuDiscovery, Ipv6PathMtuDiscovery};
use rustix::net::{AddressFamily, SocketType, bind};

use crate::{batch, socket};

/// Buffers of a rail's socket: about 250 super-frames, or 10 ms at 13 Gb/s, which a thread may be kept from running.
/// When they are full the kernel drops, and counts.
const BUFFER: usize = 16 << 20;

/// The socket of one rail: not connected, non-blocking, with segmentation offload both ways. Datagrams are never
/// fragmented by IP: one that is too large is refused when it is sent.
#[derive(Debug)]
pub struct UdpSocket {
    fd: OwnedFd,
}

/// An undeliverable datagram, as reported by the socket's error queue.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Refusal {
    /// Where it was sent to.
    pub to: SocketAddr,
    /// The destination port is closed, so the peer's process has exited.
    pub port_closed: bool,
}

impl UdpSocket {
    /// Bound to the address, which need not be there yet: the cable may be plugged in later.
    pub fn bind(address: SocketAddr) -> io::Result<Self> {
        let new = Self::open(address, true)?;
        bind(&new.fd, &address)?;
        Ok(new)
    }

    /// Also returns three send-only sockets on the same port, each with its own buffer and priority.
    pub fn bind_with_senders(address: SocketAddr) -> io::Result<(Self, [Self; 3])> {
        let sender = || Self::open(address, false);
        let (receiver, senders) = (Self::open(address, true)?, [sender()?, sender()?, sender()?]);
        let all = || senders.iter().chain([&receiver]);
        let share_port = |on| all().try_for_each(|it| sockopt::set_socket_reuseaddr(it, on));
        bind(&senders[0].fd, &address)?;
        // The socket that is bound last receives all datagrams and ICMP errors; SO_REUSEPORT would spread the errors.
        // The port is shared only for this call, so no other program can bind it later.
        share_port(true)?;
        all().skip(1).try_for_each(|it| bind(&it.fd, &address))?;
        share_port(false)?;
        Ok((receiver, senders))
    }

    fn open(address: SocketAddr, reads_errors: bool) -> io::Result<Self> {
        let v4 = address.is_ipv4();
        let fd = socket::open(if v4 { AddressFamily::INET } else { AddressFamily::INET6 }, SocketType::DGRAM, None)?;
        // IP_FREEBIND is also read for IPv6 sockets.
        sockopt::set_ip_freebind(&fd, true)?;
        if v4 {
            sockopt::set_ip_mtu_discover(&fd, Ipv4PathMtuDiscovery::DO)?;
            socket::set_option(&fd, libc::SOL_IP, libc::IP_RECVERR, c_int::from(reads_errors))?;
        } else {
            sockopt::set_ipv6_mtu_discover(&fd, Ipv6PathMtuDiscovery::DO)?;
            socket::set_option(&fd, libc::SOL_IPV6, libc::IPV6_RECVERR, c_int::from(reads_errors))?;
        }
        socket::set_option(&fd, libc::SOL_UDP, libc::UDP_GRO, 1 as c_int)?;
        socket::set_buffers(&fd, BUFFER)?;
        Ok(Self { fd })
    }

    /// A second handle of the same socket, for another thread.
    pub fn share(&self) -> io::Result<Self> {
        Ok(Self { fd: self.fd.try_clone()? })
    }

    /// Takes the next entry from the error queue, skipping entries without an address.
    pub fn next_refusal(&self) -> io::Result<Option<Refusal>> {
        loop {
            let mut controls = [0u8; 256];
            match batch::receive_error(self, &mut controls) {
                Ok((Some(to), length)) => {
                    let port_closed = error_number(&controls[..length.min(256)]) == Some(libc::ECONNREFUSED as u32);
                    return Ok(Some(Refusal { to, port_closed }));
                }
                Ok((None, _)) => {}
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => return Ok(None),
                Err(error) => return Err(error),
            }
        }
    }
}

/// The first control message of the error queue is a cmsghdr and a sock_extended_err, whose first field is the errno.
fn error_number(controls: &[u8]) -> Option<u32> {
    let at = size_of::<libc::cmsghdr>();
    controls.get(at..at + 4).map(|bytes| u32::from_ne_bytes([bytes[0], bytes[1], bytes[2], bytes[3]]))
}

impl AsFd for UdpSocket {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.fd.as_fd()
    }
}
