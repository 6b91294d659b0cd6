//! The state that the log's handles, its readers and the flusher share.

use std::sync::Arc;

use parking_lot::Mutex;
use tokio::sync::watch;

use super::disk::Disk;
use super::log_view::LogView;
use super::queue::Queue;
use super::{Counters, StoreError, Workers};
use crate::types::{Entry, Vote};

pub struct Shared {
    pub view: Mutex<LogView>,
    pub queue: Queue,
    pub disk: Arc<dyn Disk>,
    pub counters: Arc<Counters>,
    pub workers: Workers,
    /// The first one.
    pub failure: watch::Sender<Option<String>>,
}

impl Shared {
    pub fn new(view: LogView, disk: Arc<dyn Disk>, counters: Arc<Counters>, workers: Workers) -> Self {
        Self { view: Mutex::new(view), queue: Queue::new(), disk, counters, workers, failure: watch::Sender::new(None) }
    }

    pub fn refuse_after_failure(&self) -> Result<(), StoreError> {
        self.failure.borrow().clone().map_or(Ok(()), |first| Err(StoreError::Stopped { first }))
    }

    pub fn fail(&self, error: &StoreError) {
        if self.failure.borrow().is_none() {
            self.failure.send_replace(Some(error.to_string()));
            tracing::error!(%error, path = %self.disk.location().display(), "the store stopped");
        }
    }

    pub fn set_durable(&self, entries: &[(Arc<Entry>, usize)], vote: Option<Vote>) {
        let mut view = self.view.lock();
        view.set_durable(entries);
        view.vote = vote.or(view.vote);
    }
}
