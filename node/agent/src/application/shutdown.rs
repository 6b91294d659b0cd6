//! The end of the agent at a shutdown. Disks fail over only while the agent runs, so it stops the services and writes
//! out the disks before it exits. A restart of the agent stops nothing.
//!
//! The directors learn of a shutdown as early as possible: they stay for it, and hand protected profiles over. See
//! [`twinrail_failover::shutdown`].

use std::path::PathBuf;
use std::time::Duration;

use futures::future::join_all;
use tokio::sync::{Notify, watch};
use tokio::time::{sleep, timeout};
use twinrail_common::clock;
use twinrail_common::process::signals;
use twinrail_common::process::systemd::{self, Jobs};
use twinrail_failover::Moment;
use twinrail_failover::shutdown::STOPS_WITHIN;

use crate::vhba::usage;

/// The time for the last report to reach the directors.
const REPORTS_WITHIN: Duration = Duration::from_millis(200);
/// Between two questions to systemd, while a shutdown is suspected.
const ASK_EVERY: Duration = Duration::from_secs(1);

#[derive(Clone, Debug, Default, PartialEq)]
pub enum Phase {
    #[default]
    NotRequested,
    /// The machine is shutting down, and systemd stops other units first.
    Announced(Moment),
    /// The applications are to stop and unmount. The time is that of the announcement.
    Requested(Moment),
    /// Each has done so, or has failed to. These are the server's block devices.
    Departed { devices: Vec<PathBuf>, has_stopped_all: bool },
    /// No service runs, and all data is written. The directors may move the profiles once the server is silent.
    Complete,
}

#[derive(Default)]
pub struct Shutdown {
    pub(super) phase: watch::Sender<Phase>,
    /// Another machine is shutting down, or an application is in trouble, as when systemd has stopped its unit.
    pub(super) is_suspected: watch::Sender<bool>,
}

impl Shutdown {
    /// Returns the name of the signal when the agent is to exit. `news` is notified when the phase changes.
    pub async fn wait(&self, news: &Notify) -> &'static str {
        let announce = async {
            self.detect().await;
            self.phase.send_replace(Phase::Announced(clock::now()));
            news.notify_one();
            std::future::pending().await
        };
        let signal = tokio::select! {
            signal = signals::stop_requested() => signal,
            never = announce => never,
        };
        let jobs = Jobs::list().await;
        if jobs.shutdown().is_some() || jobs.stops("twinrail-server.service") {
            tracing::info!("stopping the applications and flushing the disks before the agent exits");
            systemd::stopping("stopping the applications", STOPS_WITHIN + Duration::from_secs(10));
            if timeout(STOPS_WITHIN, self.leave(news)).await.is_err() {
                tracing::error!("the applications have not stopped within {} s", STOPS_WITHIN.as_secs());
            }
        }
        signal
    }

    /// Returns when the machine is shutting down. The signal may come much later.
    async fn detect(&self) {
        let mut is_suspected = self.is_suspected.subscribe();
        loop {
            _ = is_suspected.wait_for(|is_suspected| *is_suspected).await.is_ok();
            if Jobs::list().await.shutdown().is_some() {
                return;
            }
            sleep(ASK_EVERY).await;
        }
    }

    async fn leave(&self, news: &Notify) {
        self.phase.send_modify(|phase| {
            *phase = Phase::Requested(if let Phase::Announced(at) = phase { *at } else { clock::now() });
        });
        news.notify_one();
        let mut phase = self.phase.subscribe();
        let departed = phase.wait_for(|phase| !matches!(phase, Phase::Requested(_))).await.map(|phase| phase.clone());
        let Ok(Phase::Departed { devices, has_stopped_all }) = departed else { return };
        // This covers raw disks, file systems that were mounted by hand, and those whose service did not stop.
        let flush = |device: PathBuf| {
            tokio::task::spawn_blocking(move || {
                let flushed = usage::flush_for_removal(&device);
                flushed.inspect_err(|error| tracing::error!(?device, %error, "cannot flush a disk")).is_ok()
            })
        };
        let flushed = join_all(devices.into_iter().map(flush)).await;
        if has_stopped_all && flushed.iter().all(|result| matches!(result, Ok(true))) {
            self.phase.send_replace(Phase::Complete);
            news.notify_one();
            sleep(REPORTS_WITHIN).await;
        }
    }
}
