//! Flushes that directors have requested. A flush can take minutes, so it continues in the background between inspections.

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::watch;
use tokio::time::{Instant, timeout};
use twinrail_proto::grpc::v1::Reason;

use crate::vhba::usage;

/// How long an inspection waits for a flush.
const WAIT: Duration = Duration::from_secs(1);
/// A flush during which the vHBA completes no command for this long has failed. A takeover is much shorter.
const STALLED_AFTER: Duration = Duration::from_secs(5);
/// A flush that ended longer ago is repeated. Directors ask about a pending release more often.
const VALID_FOR: Duration = Duration::from_secs(2);

#[derive(Default)]
pub struct Flushes(Mutex<BTreeMap<PathBuf, Flush>>);

/// When a flush ended, and how.
type Ended = Option<(Instant, Result<(), String>)>;

struct Flush {
    ended: watch::Receiver<Ended>,
    commands: u64,
    progressed: Instant,
}

impl Flushes {
    /// Starts a flush of the device or joins the one in progress. `commands`: how many its vHBA has completed.
    pub async fn flush(&self, device: &Path, is_in_use: bool, commands: u64) -> Result<(), (Reason, String)> {
        // An idle disk with a clean cache needs no I/O, so it can be released while its array is down.
        let flush = if is_in_use { usage::flush } else { usage::write_back };
        let path = device.to_owned();
        self.run(device, move || flush(&path), commands).await
    }

    async fn run(
        &self,
        device: &Path,
        flush: impl FnOnce() -> io::Result<()> + Send + 'static,
        commands: u64,
    ) -> Result<(), (Reason, String)> {
        let (mut ended, progressed) = {
            let mut flushes = self.0.lock();
            flushes.retain(|_, it| it.ended.borrow().as_ref().is_none_or(|(at, _)| at.elapsed() < VALID_FOR));
            let flush = flushes.entry(device.to_owned()).or_insert_with(|| Flush::start(flush, commands));
            if std::mem::replace(&mut flush.commands, commands) != commands {
                flush.progressed = Instant::now();
            }
            (flush.ended.clone(), flush.progressed)
        };
        let result = timeout(WAIT, ended.wait_for(Option::is_some)).await.map(|it| it.ok().and_then(|it| it.clone()));
        let failed = |cause: &str| {
            (Reason::DiskFlushFailed, format!("cannot be flushed, so unwritten data would be lost: {cause}"))
        };
        match result {
            Ok(ended) => {
                self.0.lock().remove(device);
                ended.map_or(Err(failed("no thread is available")), |(_, result)| result.map_err(|it| failed(&it)))
            }
            Err(_) if progressed.elapsed() < STALLED_AFTER => {
                Err((Reason::DiskFlushing, "is still being flushed".to_owned()))
            }
            Err(_) => Err(failed("the array does not answer")),
        }
    }
}

impl Flush {
    /// On a thread of its own: the runtime would wait for a blocking task when the agent stops.
    fn start(flush: impl FnOnce() -> io::Result<()> + Send + 'static, commands: u64) -> Self {
        let (sender, ended) = watch::channel(None);
        _ = std::thread::Builder::new().name("flush".into()).spawn(move || {
            let result = flush().map_err(|it| it.to_string());
            sender.send_replace(Some((Instant::now(), result)));
        });
        Self { ended, commands, progressed: Instant::now() }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_slow_flush_is_awaited_only_while_commands_complete() {
        let (flushes, device) = (Flushes::default(), Path::new("/dev/loop7"));
        let (_keeps_it_running, blocked) = std::sync::mpsc::channel::<()>();
        let reason = |result: Result<(), (Reason, String)>| result.unwrap_err().0;
        let slow = move || blocked.recv().map_err(io::Error::other);
        assert_eq!(reason(flushes.run(device, slow, 0).await), Reason::DiskFlushing);
        let second = || panic!("the first flush is still running");
        for commands in 1..20 {
            assert_eq!(reason(flushes.run(device, second, commands).await), Reason::DiskFlushing);
        }
        tokio::time::sleep(STALLED_AFTER).await;
        assert_eq!(reason(flushes.run(device, second, 19).await), Reason::DiskFlushFailed);
    }
}
