use std::sync::Arc;

use bytes::Bytes;

use super::{Errno, Request};
use crate::nbd::{Connection, Loan, Tag};

/// What stands behind an export.
pub trait BlockDevice: Send + Sync {
    /// Takes a request over. Never waits: the ticket is completed at once or later, by any thread, in any order. Requests
    /// of one client come in their order; those of several clients come from several threads.
    fn submit(&self, request: Request, ticket: Ticket);

    /// A device that has a thread may keep the loan, and read that client's requests there.
    fn offer(&self, _loan: Loan) {}
}

/// The duty to answer a request. Dropped without a word, it answers [`Errno::Io`].
#[must_use]
pub struct Ticket {
    to: Option<To>,
}

/// Who waits for the answer.
enum To {
    Client(Arc<Connection>, Tag),
    Caller(Box<dyn FnOnce(Result<Bytes, Errno>) + Send>),
}

impl Ticket {
    pub(crate) fn new(connection: Arc<Connection>, tag: Tag) -> Self {
        Self { to: Some(To::Client(connection, tag)) }
    }

    /// For requests that come by another way than NBD. `answer` is called once, by any thread, and must not wait.
    pub fn answering(answer: impl FnOnce(Result<Bytes, Errno>) + Send + 'static) -> Self {
        Self { to: Some(To::Caller(Box::new(answer))) }
    }

    /// A READ is answered with exactly the bytes that it asked for, other requests without data. Never waits. When the
    /// client is gone, nothing happens.
    pub fn complete(self, result: Result<Bytes, Errno>) {
        Replies::default().add(self, result);
    }
}

impl Drop for Ticket {
    fn drop(&mut self) {
        if let Some(to) = self.to.take() {
            Replies::default().answer(to, Err(Errno::Io));
        }
    }
}

/// Completes several tickets. Each client's replies go out together when this is dropped, which wakes the client once.
#[derive(Default)]
pub struct Replies {
    clients: Vec<Arc<Connection>>,
}

impl Replies {
    /// See [`Ticket::complete`].
    pub fn add(&mut self, mut ticket: Ticket, result: Result<Bytes, Errno>) {
        if let Some(to) = ticket.to.take() {
            self.answer(to, result);
        }
    }

    fn answer(&mut self, to: To, result: Result<Bytes, Errno>) {
        match to {
            To::Caller(answer) => answer(result),
            To::Client(client, tag) => {
                client.complete(tag, result);
                if !self.clients.iter().any(|it| Arc::ptr_eq(it, &client)) {
                    self.clients.push(client);
                }
            }
        }
    }
}

impl Drop for Replies {
    fn drop(&mut self) {
        self.clients.iter().for_each(|it| it.send_replies());
    }
}
