use std::io;
use std::mem::{forget, take};
use std::ptr::NonNull;
use std::sync::Arc;

use super::domain::Domain;
use super::{check_object, is_destroyed};
use crate::pages::Buffer;

/// A buffer that peers may read by RDMA, as long as it is there: any peer of the same domain that knows its key. None writes it.
#[derive(Debug)]
pub struct Exposed {
    raw: NonNull<ffi::ibv_mr>,
    buffer: Buffer,
    _domain: Arc<Domain>,
}

/// A stretch of a peer's memory, as the peer told it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RemoteSegment {
    pub address: u64,
    pub key: u32,
}

// SAFETY: verbs may be called by any thread; the buffer may be sent and shared, and is changed through `&mut self` only.
unsafe impl Send for Exposed {}
// SAFETY: as above.
unsafe impl Sync for Exposed {}

impl Exposed {
    pub fn new(domain: &Arc<Domain>, buffer: Buffer) -> io::Result<Self> {
        use ffi::ibv_access_flags as flags;
        let start = buffer.start().as_ptr().cast();
        // Without the right to write here, which nobody uses, the kernel may take a page of zeros that was never touched for good.
        let access = flags::IBV_ACCESS_REMOTE_READ | flags::IBV_ACCESS_LOCAL_WRITE;
        // SAFETY: the stretch is mapped for as long as the buffer, which this object owns. As no work of ours can name it, the
        // hardware only reads it.
        let raw = unsafe { ffi::ibv_reg_mr(domain.raw.as_ptr(), start, buffer.len(), access.0 as i32) };
        Ok(Self { raw: check_object(raw)?, buffer, _domain: Arc::clone(domain) })
    }

    /// What a peer needs to know.
    pub fn remote(&self) -> RemoteSegment {
        // SAFETY: the region is registered as long as `self`.
        let key = unsafe { self.raw.as_ref() }.rkey;
        RemoteSegment { address: self.buffer.start().as_ptr() as u64, key }
    }

    /// How many bytes it has room for.
    pub fn room(&self) -> usize {
        self.buffer.len()
    }

    /// Puts bytes at its beginning. Whoever reads it meanwhile gets some of these and some of the former ones. Panics
    /// when there is less room.
    pub fn fill(&mut self, bytes: &[u8]) {
        self.buffer[..bytes.len()].copy_from_slice(bytes);
    }
}

/// No peer reaches it any more afterwards: work that names it breaks the queue pair of who tries.
impl Drop for Exposed {
    fn drop(&mut self) {
        // SAFETY: it was registered once.
        if !is_destroyed(unsafe { ffi::ibv_dereg_mr(self.raw.as_ptr()) }) {
            // The hardware may still read it: the memory is given up, so that nobody else's is shown.
            forget(take(&mut self.buffer));
        }
    }
}
