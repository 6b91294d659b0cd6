//! The threads or tasks that do the store's blocking work.
//!
//! A real disk blocks, so a thread of its own flushes the log, and the runtime's blocking threads read and write files.
//! A simulated disk is in memory and has no time of its own: there the same work is done on the spot by tasks, which
//! then wait for as long as the simulation says that the disk took. What is written becomes durable *during* that wait,
//! and is acknowledged after it: a power cut in between may leave any prefix of it.

use std::sync::Arc;

use futures::future::BoxFuture;

use super::StoreError;

#[derive(Clone)]
pub enum Workers {
    Threads,
    /// The store must be opened within a runtime.
    OnTheSpot(Settle),
}

/// Is over when everything that was written before the call is durable.
pub type Settle = Arc<dyn Fn() -> BoxFuture<'static, ()> + Send + Sync>;

impl Workers {
    pub(super) async fn run<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> Result<T, StoreError> + Send + 'static,
    ) -> Result<T, StoreError> {
        match self {
            Self::Threads => tokio::task::spawn_blocking(work).await.map_err(|_| StoreError::Closed)?,
            Self::OnTheSpot(settle) => {
                let done = work();
                settle().await;
                done
            }
        }
    }
}
