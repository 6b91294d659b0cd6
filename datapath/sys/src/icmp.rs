//! A raw socket for ICMP or ICMPv6 messages to and from one host.

use std::io;
use std::net::{IpAddr, UdpSocket};

use rustix::net::{AddressFamily, SocketType, ipproto};

use crate::socket;

/// The socket is non-blocking, and needs CAP_NET_RAW. It is not UDP, but has the same calls. With IPv4, received
/// messages begin with their IP header. With IPv6, the kernel computes the checksums.
pub fn connect_icmp(host: IpAddr) -> io::Result<UdpSocket> {
    let fd = match host {
        IpAddr::V4(_) => socket::open(AddressFamily::INET, SocketType::RAW, Some(ipproto::ICMP))?,
        IpAddr::V6(_) => socket::open(AddressFamily::INET6, SocketType::RAW, Some(ipproto::ICMPV6))?,
    };
    socket::mark_control(&fd)?;
    socket::set_buffers(&fd, 1 << 20)?;
    let socket = UdpSocket::from(fd);
    socket.connect((host, 0))?;
    Ok(socket)
}
