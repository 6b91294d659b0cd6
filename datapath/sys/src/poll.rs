use std::io;
use std::os::fd::AsFd;
use std::time::Duration;

use rustix::event::{PollFd, PollFlags, poll};
use rustix::io::Errno;

use crate::timespec_from_millis;

/// The events to wait for. Errors and hang-ups are always reported.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Interest {
    pub read: bool,
    pub write: bool,
}

/// What a descriptor is ready for.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Ready {
    pub readable: bool,
    pub writable: bool,
    /// Both ends are shut, or there is an error: nothing can be written.
    pub closed: bool,
}

impl Interest {
    pub const READ: Self = Self { read: true, write: false };
}

impl Ready {
    pub fn any(self) -> bool {
        self.readable || self.writable || self.closed
    }
}

/// Waits for a ready descriptor, a signal or the timeout, which is rounded up to milliseconds.
pub fn wait_ready<const N: usize>(
    watched: [(&dyn AsFd, Interest); N],
    timeout: Option<Duration>,
) -> io::Result<[Ready; N]> {
    let mut polled = watched.map(|(fd, interest)| {
        let flag = |wanted, flag| if wanted { flag } else { PollFlags::empty() };
        PollFd::from_borrowed_fd(fd.as_fd(), flag(interest.read, PollFlags::IN) | flag(interest.write, PollFlags::OUT))
    });
    let timeout = timeout.map(|it| timespec_from_millis(it.as_micros().div_ceil(1000)));
    match poll(&mut polled, timeout.as_ref()) {
        Ok(_) => Ok(polled.map(|it| Ready {
            readable: it.revents().contains(PollFlags::IN),
            writable: it.revents().contains(PollFlags::OUT),
            closed: it.revents().intersects(PollFlags::HUP | PollFlags::ERR | PollFlags::NVAL),
        })),
        Err(Errno::INTR) => Ok([Ready::default(); N]),
        Err(error) => Err(error.into()),
    }
}
