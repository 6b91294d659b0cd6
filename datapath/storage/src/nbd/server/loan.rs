//! The loan of a client's socket to the thread behind its device.
//!
//! A client that waits for each reply pays for every wake-up on the way. So the device's thread may read its requests
//! itself. The client's own thread takes over again for a deep queue, for bulk data, and for the connection's end.

use std::os::fd::{AsFd, BorrowedFd};
use std::sync::Arc;

use super::Connection;
use crate::block::BlockDevice;

/// The duty to read a client's requests. Dropping it gives that back to the client's thread.
pub struct Loan {
    pub(super) connection: Arc<Connection>,
    pub(super) device: Arc<dyn BlockDevice>,
}

impl Loan {
    /// A read of so many bytes shows bulk data.
    pub const BULK: usize = 32 << 10;

    /// Reads once, and submits the requests to the device. Never waits. False: the loan must be dropped.
    pub fn read(&self, room: &mut [u8; Self::BULK]) -> bool {
        let is_open = self.connection.receive(room).unwrap_or(false);
        self.connection.hand_over(&*self.device);
        self.connection.send_replies();
        is_open && self.connection.is_light()
    }
}

/// Readable when [`Loan::read`] has something to do.
impl AsFd for Loan {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.connection.stream.as_fd()
    }
}

impl Drop for Loan {
    fn drop(&mut self) {
        self.connection.end_loan();
    }
}
