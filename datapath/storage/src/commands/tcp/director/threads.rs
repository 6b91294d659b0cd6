//! The targets of a director on several threads. The first thread accepts and authenticates every connection. When the
//! first message names the vHBA, the connection moves to that vHBA's thread and stays there.

use std::collections::BTreeMap;
use std::io;
use std::sync::{Arc, Mutex, PoisonError};

use twinrail_datapath::Nanos;
use twinrail_datapath_sys::EventFd;
use twinrail_proto::domain::AdapterId;

use super::{Connection, INBOX, MAX_CONNECTIONS, MEMORY, TcpTargets};
use crate::commands::{LinkId, Parcel};

#[derive(Default)]
pub(super) struct Threads {
    /// None for the first thread.
    own: Option<Arc<Inbox>>,
    /// The first thread has the inboxes of the others.
    others: Vec<Arc<Inbox>>,
    of_adapter: BTreeMap<AdapterId, usize>,
}

pub(super) struct Inbox {
    /// With the messages that were already read. Beyond [`MAX_CONNECTIONS`], connections are closed.
    connections: Mutex<Vec<(LinkId, Connection, Vec<Parcel>)>>,
    wake: EventFd,
}

impl Threads {
    /// None: the connection stays with this thread.
    pub fn inbox_for(&self, first: &[Parcel]) -> Option<Arc<Inbox>> {
        let thread = self.of_adapter.get(&first.first()?.head.adapter)?;
        self.others.get(thread.checked_sub(1)?).cloned()
    }
}

impl TcpTargets {
    /// Returns the targets of each of `count` threads, beginning with these.
    pub fn split(mut self, count: usize) -> io::Result<Vec<Self>> {
        self.memory = MEMORY / count as u64;
        let mut all = Vec::new();
        for _ in 1..count {
            let mut other = Self::new(self.data.clone(), self.servers.clone(), self.keyring.clone())?;
            let inbox = Arc::new(Inbox { connections: Mutex::default(), wake: EventFd::new()? });
            other.epoll.add(&inbox.wake, INBOX)?;
            self.threads.others.push(Arc::clone(&inbox));
            (other.threads.own, other.refusals, other.memory) = (Some(inbox), self.refusals(), self.memory);
            all.push(other);
        }
        all.insert(0, self);
        Ok(all)
    }

    /// Sets the thread for each vHBA's new connections. The default is the first.
    pub fn set_threads(&mut self, threads: BTreeMap<AdapterId, usize>) {
        self.threads.of_adapter = threads;
    }

    pub(super) fn hand_over(&mut self, link: LinkId, parcels: Vec<Parcel>, inbox: &Inbox) {
        let Some(connection) = self.connections.remove(&link) else { return };
        let mut waiting = inbox.connections.lock().unwrap_or_else(PoisonError::into_inner);
        if waiting.len() < MAX_CONNECTIONS && connection.wire.unwatch(&self.epoll).is_ok() {
            waiting.push((link, connection, parcels));
            inbox.wake.wake();
        }
    }

    pub(super) fn adopt_connections(&mut self, now: Nanos) {
        let Some(inbox) = &self.threads.own else { return };
        inbox.wake.clear();
        let waiting = std::mem::take(&mut *inbox.connections.lock().unwrap_or_else(PoisonError::into_inner));
        for (link, connection, parcels) in waiting {
            // This thread may have a newer table than the first one had.
            let is_known = self.servers.get(&connection.from) == Some(&connection.peer);
            if is_known && self.connections.len() < MAX_CONNECTIONS && connection.wire.watch(&self.epoll).is_ok() {
                self.connections.insert(link, connection);
                self.unsent.insert(link);
                parcels.into_iter().for_each(|it| self.received(link, it, now));
            } else {
                self.turn_away(connection.from, now);
            }
        }
    }
}
