//! The NBD clients whose requests a vHBA's thread reads itself. See [`Loan`].

use std::collections::BTreeMap;
use std::io;
use std::ops::RangeFrom;

use twinrail_datapath_sys::Epoll;

use crate::nbd::Loan;

pub(super) struct Clients {
    /// By their tokens in the thread's epoll.
    loans: BTreeMap<u64, Loan>,
    free_tokens: RangeFrom<u64>,
    room: Box<[u8; Loan::BULK]>,
}

impl Clients {
    pub fn new(free_tokens: RangeFrom<u64>) -> Self {
        Self { loans: BTreeMap::new(), free_tokens, room: Box::new([0; Loan::BULK]) }
    }

    pub fn is_empty(&self) -> bool {
        self.loans.is_empty()
    }

    /// A client that the epoll does not take stays with its own thread.
    pub fn add(&mut self, loan: Loan, epoll: &Epoll) {
        if let Some(token) = self.free_tokens.next().filter(|&it| epoll.add(&loan, it).is_ok()) {
            self.loans.insert(token, loan);
        }
    }

    pub fn read(&mut self, token: u64, epoll: &Epoll) -> io::Result<()> {
        if let Some(loan) = self.loans.get(&token).filter(|it| !it.read(&mut self.room)) {
            epoll.remove(loan)?;
            self.loans.remove(&token);
        }
        Ok(())
    }
}
