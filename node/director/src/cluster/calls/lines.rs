//! The streams from this director to leaders, and the calls that wait for answers on them.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use std::sync::atomic::AtomicU64;

use parking_lot::Mutex;
use tokio::sync::{mpsc, oneshot};
use twinrail_proto::domain::Name;
use twinrail_proto::grpc::internal::v1::{CallAnswer, CallRequest};

/// The open streams, by leader.
#[derive(Default)]
pub struct Lines {
    pub(super) open: Mutex<BTreeMap<Name, Line>>,
    pub(super) last_number: AtomicU64,
}

#[derive(Clone)]
pub(super) struct Line {
    pub(super) queue: mpsc::Sender<CallRequest>,
    pub(super) waiting: Waiting,
}

/// The pending calls, by number. `None` once the stream has ended, so that no call can be added.
pub(super) type Waiting = Arc<Mutex<Option<HashMap<u64, oneshot::Sender<CallAnswer>>>>>;

pub(super) fn forget(waiting: &Waiting, number: u64) -> Option<oneshot::Sender<CallAnswer>> {
    waiting.lock().as_mut()?.remove(&number)
}
