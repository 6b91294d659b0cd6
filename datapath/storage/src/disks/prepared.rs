//! Requests on the target of a live move, before the guest has resumed there.
//!
//! The vHBA has no home, so requests wait. But QEMU makes two of its own, and would hang. At its start, it reads the first
//! block to guess the geometry, and tolerates an error. After a cancelled migration, it may flush.

use std::collections::VecDeque;

use bytes::Bytes;
use twinrail_datapath::Nanos;

use crate::block::{Errno, Request};

/// A read of the first block may also be the guest's. Its first frame or write is then noticed within this time.
const PROBE_WAIT: Nanos = 1_000_000_000;
/// The largest block.
const PROBE_LENGTH: u32 = 1 << 16;

/// What clients have requested since the vHBA began.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Requested {
    pub write: bool,
    /// Other than a read of the first block.
    pub read: bool,
}

impl Requested {
    /// Returns whether this is the first request of its kind.
    pub(super) fn note(&mut self, request: &Request) -> bool {
        let seen = match request {
            Request::Write { .. } | Request::Trim { .. } | Request::WriteZeroes { .. } => &mut self.write,
            Request::Read { .. } if !is_probe(request) => &mut self.read,
            Request::Read { .. } | Request::Flush | Request::Cache { .. } => return false,
        };
        !std::mem::replace(seen, true)
    }
}

pub(super) fn is_probe(request: &Request) -> bool {
    matches!(request, Request::Read { offset: 0, length: ..=PROBE_LENGTH } | Request::Flush)
}

pub(super) struct Probe<T> {
    pub lun: u16,
    pub generation: u64,
    pub request: Request,
    pub token: T,
    pub came: Nanos,
}

/// The requests that may be QEMU's own, oldest first.
pub(super) struct Probes<T>(pub VecDeque<Probe<T>>);

impl<T> Probes<T> {
    pub fn deadline(&self) -> Option<Nanos> {
        Some(self.0.front()?.came + PROBE_WAIT)
    }

    /// A flush succeeds, because nothing has been written.
    pub fn next_finished(&mut self, now: Nanos) -> Option<(T, Result<Bytes, Errno>)> {
        let Probe { request, token, .. } = self.deadline().filter(|it| now >= *it).and_then(|_| self.0.pop_front())?;
        Some((token, if request == Request::Flush { Ok(Bytes::new()) } else { Err(Errno::Io) }))
    }
}
