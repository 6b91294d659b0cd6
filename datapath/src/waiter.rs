//! A thread's wait for one descriptor, for a bell that other threads ring, or for a deadline.

use std::io;
use std::os::fd::AsFd;
use std::sync::Arc;
use std::time::Duration;

use twinrail_datapath_sys::{Epoll, EventFd, Events, monotonic_ns};

use crate::rail::Nanos;

const BELL: u64 = 0;
const WATCHED: u64 = 1;

/// The thread's side. It waits level-triggered: what is still readable ends the next wait at once.
pub struct Waiter {
    all: Epoll,
    bell_alone: Epoll,
    events: Events,
    bell: Bell,
}

/// Ends the present wait, or the next one. A clone rings at the same thread.
#[derive(Clone, Debug)]
pub struct Bell {
    event: Arc<EventFd>,
}

impl Waiter {
    /// `watched` stays open as long as the waiter is used.
    pub fn new(watched: &impl AsFd) -> io::Result<Self> {
        let (all, bell_alone, event) = (Epoll::new()?, Epoll::new()?, Arc::new(EventFd::new()?));
        all.add(&*event, BELL)?;
        all.add(watched, WATCHED)?;
        bell_alone.add(&*event, BELL)?;
        Ok(Self { all, bell_alone, events: Events::with_room_for(2), bell: Bell { event } })
    }

    pub fn bell(&self) -> Bell {
        self.bell.clone()
    }

    pub fn wait(&mut self, until: Nanos) -> io::Result<()> {
        self.all.wait(&mut self.events, Some(left(until)))?;
        if self.events.iter().any(|it| it.token == BELL) {
            self.bell.event.clear();
        }
        Ok(())
    }

    /// A wait of no time. True: the bell has rung, or the descriptor is readable.
    pub fn look(&mut self) -> bool {
        self.wait(0).is_ok() && self.events.iter().next().is_some()
    }

    /// Whatever the descriptor has to say.
    pub fn wait_for_bell(&mut self, until: Nanos) -> io::Result<()> {
        self.bell_alone.wait(&mut self.events, Some(left(until)))?;
        self.bell.event.clear();
        Ok(())
    }
}

/// The time left, rounded up to whole ms, which is what epoll counts in.
pub(crate) fn left(until: Nanos) -> Duration {
    Duration::from_millis(until.saturating_sub(monotonic_ns()).div_ceil(1_000_000))
}

impl Bell {
    /// One at which no thread waits.
    pub fn unheard() -> io::Result<Self> {
        Ok(Self { event: Arc::new(EventFd::new()?) })
    }

    pub fn ring(&self) {
        self.event.wake();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_bell_the_descriptor_and_the_time_end_a_wait() {
        let watched = EventFd::new().unwrap();
        let mut waiter = Waiter::new(&watched).unwrap();
        const LONG: Nanos = 20_000_000_000;
        let mut ended_early = |within| {
            let until = monotonic_ns() + within;
            waiter.wait(until).unwrap();
            monotonic_ns() < until
        };
        assert!(!ended_early(50_000_000));
        watched.wake();
        assert!(ended_early(LONG) && ended_early(LONG), "as long as it is readable");
        let start = monotonic_ns();
        waiter.wait_for_bell(start + 50_000_000).unwrap();
        assert!(monotonic_ns() >= start + 50_000_000);
        assert!(waiter.look());
        watched.clear();
        assert!(!waiter.look());
        waiter.bell().ring();
        let start = monotonic_ns();
        waiter.wait(start + LONG).unwrap();
        assert!(monotonic_ns() < start + LONG);
    }
}
