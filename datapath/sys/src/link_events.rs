//! The kernel's notifications about network devices, as `ip monitor link` shows them.

use std::io;
use std::os::fd::OwnedFd;

use libc::{RTM_NEWQDISC, RTM_NEWTCLASS};
use rustix::io::Errno;
use rustix::net::netlink::SocketAddrNetlink;

use crate::link::LINK;
use crate::netlink::{HEADER, field, find_attribute, open, receive};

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

/// Shows whether the network configuration has changed, but not how.
pub struct Notifications(OwnedFd);

impl Notifications {
    /// `groups`: RTNLGRP numbers from 1 to 32.
    pub fn subscribe(groups: &[u32]) -> io::Result<Self> {
        let fd = open(libc::NETLINK_ROUTE)?;
        rustix::net::bind(&fd, &SocketAddrNetlink::new(0, groups.iter().map(|group| 1_u32 << (group - 1)).sum()))?;
        Ok(Self(fd))
    }

    /// Returns whether there were notifications since the last call. Those about a new or changed qdisc or class do not
    /// count: the kernel sends one whenever [`crate::htb::root`] reads a qdisc.
    pub fn drain(&self) -> bool {
        let mut header = [0; HEADER];
        let mut has_changed = false;
        loop {
            match rustix::io::read(&self.0, &mut header) {
                Ok(_) => has_changed |= !matches!(u16::from_ne_bytes(field(&header, 4)), RTM_NEWQDISC | RTM_NEWTCLASS),
                // Notifications were lost.
                Err(Errno::NOBUFS) => has_changed = true,
                Err(_) => return has_changed,
            }
        }
    }
}

fn parse(message: &[u8]) -> Option<LinkEvent> {
    let device = i32::from_ne_bytes(*message.get(HEADER + 4..)?.first_chunk()?);
    let event = find_attribute(message.get(HEADER + LINK..)?, libc::IFLA_EVENT).and_then(|it| it.first_chunk());
    Some(LinkEvent { device, moved: event.is_some_and(|it| MOVED.contains(&u32::from_ne_bytes(*it))) })
}
