//! A thread for periodic work that is too slow for the threads that forward frames.

use std::io;
use std::sync::mpsc::{RecvTimeoutError, SyncSender, sync_channel};
use std::thread::JoinHandle;
use std::time::Duration;

/// Dropping it stops and joins the thread.
pub(crate) struct Periodic {
    stop: SyncSender<()>,
    thread: Option<JoinHandle<()>>,
}

impl Periodic {
    /// Calls `work` at once and then after each interval, with the number of the round.
    pub fn start(name: &str, interval: Duration, mut work: impl FnMut(u64) + Send + 'static) -> io::Result<Self> {
        Self::with_own_pace(name, move |round| {
            work(round);
            interval
        })
    }

    /// Like [`Self::start`], but `work` returns the interval until its next round.
    pub fn with_own_pace(name: &str, mut work: impl FnMut(u64) -> Duration + Send + 'static) -> io::Result<Self> {
        let (stop, stopped) = sync_channel(1);
        let thread = std::thread::Builder::new().name(name.into()).spawn(move || {
            for round in 0.. {
                if stopped.recv_timeout(work(round)) != Err(RecvTimeoutError::Timeout) {
                    return;
                }
            }
        })?;
        Ok(Self { stop, thread: Some(thread) })
    }
}

impl Drop for Periodic {
    fn drop(&mut self) {
        _ = self.stop.send(());
        if self.thread.take().is_some_and(|it| it.join().is_err()) {
            tracing::error!("a maintenance thread panicked");
        }
    }
}
