//! The end of the agent at a shutdown. Disks fail over only while the agent runs, so it stops the services and writes
//! out the disks before it exits. A restart of the agent stops nothing.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use tokio::time::{sleep, timeout};
use twinrail_common::process::signals;
use twinrail_common::process::systemd;

use super::Shared;
use super::command::query;
use crate::vhba::usage;

/// As for `twinrail-devices.service`, which does the rest afterwards.
const TIMEOUT: Duration = Duration::from_secs(600);
/// The time for the last report to reach the directors.
const REPORTS_WITHIN: Duration = Duration::from_millis(200);

#[derive(Clone, Debug, Default, PartialEq)]
pub enum Shutdown {
    #[default]
    NotRequested,
    /// The applications are to stop and unmount.
    Requested,
    /// Each has done so, or has failed to. These are the server's block devices.
    Departed { devices: Vec<PathBuf>, has_stopped_all: bool },
    /// No service runs, and all data is written. The directors may move the profiles once the server is silent.
    Complete,
}

/// Returns the name of the signal when the agent is to exit.
pub async fn wait(shared: Arc<Shared>) -> &'static str {
    let signal = signals::stop_requested().await;
    if systemd::is_supervised()
        && is_final(&query("systemctl", &["list-jobs", "--no-legend"]).await.unwrap_or_default())
    {
        tracing::info!("stopping the applications and flushing the disks before the agent exits");
        systemd::stopping(TIMEOUT + Duration::from_secs(10));
        if timeout(TIMEOUT, leave(&shared)).await.is_err() {
            tracing::error!("the applications have not stopped within {} s", TIMEOUT.as_secs());
        }
    }
    signal
}

async fn leave(shared: &Shared) {
    shared.shutdown.send_replace(Shutdown::Requested);
    shared.news.notify_one();
    let mut shutdown = shared.shutdown.subscribe();
    let departed = shutdown.wait_for(|state| *state != Shutdown::Requested).await.map(|state| state.clone());
    let Ok(Shutdown::Departed { devices, has_stopped_all }) = departed else { return };
    // This covers raw disks, file systems that were mounted by hand, and those whose service did not stop.
    let flush = |device: PathBuf| {
        tokio::task::spawn_blocking(move || {
            let flushed = usage::flush_for_removal(&device);
            flushed.inspect_err(|error| tracing::error!(?device, %error, "cannot flush a disk")).is_ok()
        })
    };
    let flushed = join_all(devices.into_iter().map(flush)).await;
    if has_stopped_all && flushed.iter().all(|result| matches!(result, Ok(true))) {
        shared.shutdown.send_replace(Shutdown::Complete);
        shared.news.notify_one();
        sleep(REPORTS_WITHIN).await;
    }
}

/// Whether systemd's jobs show a shutdown, or a stop of the agent's unit, after which the disks are removed.
fn is_final(jobs: &str) -> bool {
    jobs.lines().any(|line| {
        let words: Vec<&str> = line.split_whitespace().collect();
        matches!(words[..], [_, "shutdown.target", "start", ..] | [_, "twinrail-server.service", "stop", ..])
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_restart_is_not_final() {
        assert!(!is_final("91 twinrail-server.service restart running\n92 nginx.service stop running\n"));
        assert!(!is_final(""));
        assert!(is_final("91 twinrail-server.service stop running\n"));
        assert!(is_final("97  agent.service stop running\n104 shutdown.target start waiting\n"));
    }
}
