//! The kernel's notifications about network devices, as `ip monitor link` shows them.

use std::io;
use std::os::fd::OwnedFd;

use rustix::net::netlink::SocketAddrNetlink;

use crate::link::LINK;
use crate::netlink::{HEADER, find_attribute, open, receive};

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
        let fd = open(libc::NETLINK_ROUTE)?;
        rustix::net::bind(&fd, &SocketAddrNetlink::new(0, libc::RTMGRP_LINK as u32))?;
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
