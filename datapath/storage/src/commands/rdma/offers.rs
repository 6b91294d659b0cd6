use std::collections::VecDeque;
use std::io;
use std::sync::Arc;

use twinrail_datapath_sys::Pages;
use twinrail_datapath_sys::verbs::{Domain, Exposed, RemoteSegment};
use twinrail_proto::rail::command::Place;

use super::buffer_pool::{BufferPool, size_for};

/// Bytes that a peer may leave unread. It has commands and answers for no more than its credits, half as much; what
/// goes beyond is sent by the stream.
const MOST_LENT: usize = 64 << 20;

/// What the peer may read.
pub(super) struct Offers {
    domain: Arc<Domain>,
    /// In the order in which the peer reads them.
    lent: VecDeque<Exposed>,
    bytes: usize,
    free: BufferPool<Exposed>,
}

impl Offers {
    pub fn new(domain: &Arc<Domain>) -> Self {
        Self { domain: Arc::clone(domain), lent: VecDeque::new(), bytes: 0, free: BufferPool::default() }
    }

    /// Has the peer read a copy of these bytes.
    pub fn lend(&mut self, data: &[u8]) -> io::Result<Place> {
        let size = size_for(data.len());
        if self.bytes + size > MOST_LENT {
            return Err(io::Error::other("too much data is waiting for the peer to read it"));
        }
        let mut buffer = match self.free.take(size) {
            Some(buffer) => buffer,
            None => Exposed::new(&self.domain, Pages::allocate(1, size)?.remove(0))?,
        };
        buffer.fill(data);
        let RemoteSegment { address, key } = buffer.remote();
        self.bytes += size;
        self.lent.push_back(buffer);
        Ok(Place { address, key })
    }

    /// The peer has read the first of them.
    pub fn take_back(&mut self, places: u32) -> io::Result<()> {
        for _ in 0..places {
            let buffer = self.lent.pop_front();
            let buffer =
                buffer.ok_or_else(|| io::Error::other("the peer acknowledged a buffer that was not offered"))?;
            let size = buffer.room();
            self.bytes -= size;
            self.free.put(size, buffer);
        }
        Ok(())
    }
}
