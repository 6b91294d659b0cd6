use std::io;
use std::os::fd::{AsFd, BorrowedFd, OwnedFd};
use std::time::Duration;

use rustix::buffer::spare_capacity;
use rustix::event::epoll::{self, CreateFlags, Event, EventData, EventFlags};
use rustix::io::Errno;

use crate::timespec_from_millis;

/// Waits for many descriptors at once, level-triggered.
#[derive(Debug)]
pub struct Epoll {
    fd: OwnedFd,
}

/// A reusable buffer for the results of [`Epoll::wait`].
pub struct Events(Vec<Event>);

// SAFETY: an `Event` is not `Send` only because its data may be a pointer. Here it is always an integer token.
unsafe impl Send for Events {}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Readiness {
    /// The token passed to [`Epoll::add`].
    pub token: u64,
    /// The descriptor has a pending error.
    pub error: bool,
}

impl Epoll {
    pub fn new() -> io::Result<Self> {
        Ok(Self { fd: epoll::create(CreateFlags::CLOEXEC)? })
    }

    pub fn add(&self, fd: &impl AsFd, token: u64) -> io::Result<()> {
        Ok(epoll::add(&self.fd, fd, EventData::new_u64(token), EventFlags::IN)?)
    }

    /// Sets whether a registered descriptor is also reported when it is writable.
    pub fn watch_writable(&self, fd: &impl AsFd, token: u64, writable: bool) -> io::Result<()> {
        let flags = if writable { EventFlags::IN | EventFlags::OUT } else { EventFlags::IN };
        Ok(epoll::modify(&self.fd, fd, EventData::new_u64(token), flags)?)
    }

    pub fn remove(&self, fd: &impl AsFd) -> io::Result<()> {
        Ok(epoll::delete(&self.fd, fd)?)
    }

    /// Waits for a ready descriptor, a signal or the timeout, which is rounded down to milliseconds.
    pub fn wait(&self, events: &mut Events, timeout: Option<Duration>) -> io::Result<()> {
        let timeout = timeout.map(|it| timespec_from_millis(it.as_millis()));
        events.0.clear();
        match epoll::wait(&self.fd, spare_capacity(&mut events.0), timeout.as_ref()) {
            Ok(_) | Err(Errno::INTR) => Ok(()),
            Err(error) => Err(error.into()),
        }
    }
}

/// Readable when any of its descriptors is ready, so epoll instances can be nested.
impl AsFd for Epoll {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.fd.as_fd()
    }
}

impl Events {
    pub fn with_room_for(count: usize) -> Self {
        Self(Vec::with_capacity(count.max(1)))
    }

    pub fn iter(&self) -> impl Iterator<Item = Readiness> + '_ {
        self.0
            .iter()
            .map(|&Event { flags, data }| Readiness { token: data.u64(), error: flags.contains(EventFlags::ERR) })
    }
}
