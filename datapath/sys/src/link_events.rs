//! The kernel's notifications about network devices, as `ip monitor link` shows them.

use std::io;
use std::os::fd::{AsRawFd, OwnedFd};

use crate::link::LINK;
use crate::netlink::{HEADER, find_attribute, receive};
use crate::{check, socket};

/// `linux/if_link.h`: the values of IFLA_EVENT for BONDING_FAILOVER and NOTIFY_PEERS.
const MOVED: [u32; 2] = [3, 4];

pub struct LinkEvents(OwnedFd);

/// A device has changed.
#[derive(Clone, Copy, Debug)]
pub struct LinkEvent {
    pub device: i32,
    /// It now uses another switch port, as a bond does after a failover.
    pub moved: bool,
}

impl LinkEvents {
    pub fn subscribe() -> io::Result<Self> {
        let fd = socket::open(libc::AF_NETLINK, libc::SOCK_RAW, libc::NETLINK_ROUTE)?;
        // SAFETY: all-zero bytes are a valid sockaddr_nl.
        let mut address: libc::sockaddr_nl = unsafe { std::mem::zeroed() };
        (address.nl_family, address.nl_groups) = (libc::AF_NETLINK as u16, libc::RTMGRP_LINK as u32);
        // SAFETY: `address` is readable for the given length and outlives the call.
        check(unsafe { libc::bind(fd.as_raw_fd(), (&raw const address).cast(), size_of_val(&address) as u32) })?;
        Ok(Self(fd))
    }

    /// Returns the queued events without waiting. An error means that events were lost.
    pub fn take(&self) -> io::Result<Vec<LinkEvent>> {
        let mut events = Vec::new();
        loop {
            match receive(&self.0) {
                Ok(message) => events.extend(parse(&message)),
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => return Ok(events),
                Err(error) => return Err(error),
            }
        }
    }
}

fn parse(message: &[u8]) -> Option<LinkEvent> {
    let device = i32::from_ne_bytes(*message.get(HEADER + 4..)?.first_chunk()?);
    let event = find_attribute(message.get(HEADER + LINK..)?, libc::IFLA_EVENT).and_then(|it| it.first_chunk());
    Some(LinkEvent { device, moved: event.is_some_and(|it| MOVED.contains(&u32::from_ne_bytes(*it))) })
}
