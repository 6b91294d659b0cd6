//! A thread that wakes a `flush` which waits for a write that has failed.
//!
//! sled 0.34 writes a buffer in its pool when the last reservation leaves it (`Log::exit_reservation`). If that write
//! fails, sled records the error and wakes nobody. Any later `flush` finds the error and wakes all who wait.

use std::io;
use std::sync::mpsc::{RecvTimeoutError, SyncSender, sync_channel};
use std::thread::JoinHandle;
use std::time::Duration;

use super::flush::flush;

const LOOK_EVERY: Duration = Duration::from_millis(500);

/// Dropping it ends the thread.
pub struct ErrorWatch(Option<(SyncSender<()>, JoinHandle<()>)>);

impl ErrorWatch {
    /// `config` is the one that opened the database: it has the error.
    pub fn start(config: sled::Config, database: sled::Db) -> io::Result<Self> {
        let (alive, dropped) = sync_channel(0);
        let watch = move || {
            while dropped.recv_timeout(LOOK_EVERY) == Err(RecvTimeoutError::Timeout) {
                if config.global_error().is_err() {
                    // The woken writer reports the error.
                    _ = flush(&database);
                }
            }
        };
        Ok(Self(Some((alive, std::thread::Builder::new().name("store-errors".into()).spawn(watch)?))))
    }
}

impl Drop for ErrorWatch {
    fn drop(&mut self) {
        if let Some((alive, thread)) = self.0.take() {
            drop(alive);
            _ = thread.join();
        }
    }
}
