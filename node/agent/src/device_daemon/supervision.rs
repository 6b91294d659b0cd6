//! Watches the device daemon, and kills one that hangs or is outdated if its disks survive that.

use std::os::unix::fs::MetadataExt;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};

use rustix::process::{Pid, Signal, kill_process};
use tokio::sync::{Notify, watch};
use tokio::time::sleep;
use twinrail_proto::grpc::internal::v1::{HolderOrder, HolderReport};

use super::channels::Channels;
use super::replacement::{Condition, Crashes, should_replace};
use super::socket::{Address, Connection, greet};
use crate::vhba::{Common, keeper, usage};

/// The interval between liveness checks of the device daemon.
const ASK_EVERY: Duration = Duration::from_secs(2);

pub(super) struct Supervisor {
    condition: watch::Sender<Condition>,
    crashes: Crashes,
    orders: watch::Receiver<HolderOrder>,
    reports: watch::Receiver<HolderReport>,
    news: Arc<Notify>,
}

impl Supervisor {
    pub fn new(channels: &Channels, condition: watch::Sender<Condition>) -> Self {
        Self {
            condition,
            crashes: Crashes::default(),
            orders: channels.orders.clone(),
            reports: channels.reports.subscribe(),
            news: Arc::clone(&channels.news),
        }
    }

    /// Adds what is known of crashes to the observation.
    pub fn note(&self, observed: Condition) {
        let (now, hangs) = (Instant::now(), observed.hangs);
        let (keeps_crashing, has_just_crashed) = (self.crashes.are_repeated(now), self.crashes.is_recent(now));
        let condition = Condition { keeps_crashing, has_just_crashed, ..observed };
        let before = self.condition.send_replace(condition.clone());
        if before.hangs != hangs {
            tracing::warn!("the device daemon {}", if hangs { "does not answer" } else { "answers again" });
        }
        if before != condition {
            self.news.notify_one();
        }
    }

    pub fn note_crash(&mut self) {
        self.crashes.add(Instant::now());
        self.note(Condition::default());
    }

    /// The agent runs without a daemon from now on.
    pub fn retire(mut self) {
        self.crashes = Crashes::default();
        self.note(Condition::default());
    }

    /// Returns when it has killed the daemon. `pid` is None if that is in another PID namespace.
    pub async fn supervise(&mut self, address: &Address, pid: Option<Pid>) {
        loop {
            sleep(ASK_EVERY).await;
            // A daemon that has its agent answers that it is busy.
            let hangs = greet(address).await.is_err();
            let is_outdated = pid.is_some_and(runs_another_program);
            let mut condition = Condition { hangs, is_outdated, ..Condition::default() };
            if self.may_kill(&mut condition, address).await
                && pid.is_some_and(|pid| kill_process(pid, Signal::KILL).is_ok())
            {
                tracing::warn!(hangs, is_outdated, "replacing the device daemon");
                if hangs {
                    self.note_crash();
                }
                return;
            }
            self.note(condition);
        }
    }

    /// Whether the devices of the daemon's latest report wait for a successor.
    pub fn devices_are_kept(&self, address: &Address) -> bool {
        let report = self.reports.borrow();
        let has_devices = report.vhbas.iter().flat_map(|vhba| &vhba.luns).any(|lun| !lun.device.is_empty());
        report.survives && (!has_devices || keeper::keeper_runs(&address.of_keeper()))
    }

    async fn may_kill(&self, condition: &mut Condition, address: &Address) -> bool {
        if !should_replace(condition, &self.orders.borrow(), &self.reports.borrow()) {
            return false;
        }
        let report = self.reports.borrow().clone();
        let luns = report.vhbas.into_iter().flat_map(|vhba| vhba.luns);
        let exports = luns.filter(|lun| !lun.export.is_empty()).map(|lun| lun.export.into()).collect();
        condition.needed_export = find_needed(exports).await;
        condition.needed_export.is_none() && self.devices_are_kept(address)
    }

    /// Kills a daemon that has hung since before this agent started. Only its keeper shows that its disks survive.
    pub async fn replace_unknown(&mut self, address: &Address, common: &Common) {
        let order = self.orders.borrow().clone();
        let report = HolderReport { survives: keeper::keeper_runs(&address.of_keeper()), ..HolderReport::default() };
        let may_kill = order.number != 0
            && should_replace(&Condition { hangs: true, ..Condition::default() }, &order, &report)
            && find_needed(common.remembered_exports()).await.is_none();
        if may_kill
            && let Ok(Some(stream)) = address.connect().await
            && Connection::new(stream).peer().is_some_and(|pid| kill_process(pid, Signal::KILL).is_ok())
        {
            tracing::warn!(hangs = true, "replacing the device daemon");
            self.note_crash();
        }
    }
}

/// The first NBD socket whose client might see an error if the daemon were killed.
async fn find_needed(exports: Vec<PathBuf>) -> Option<PathBuf> {
    let probe = move || exports.into_iter().find(|export| usage::needs_its_connection(export));
    tokio::task::spawn_blocking(probe).await.expect("a probe does not panic")
}

/// A package replaces the program's file, while a process keeps the one that it started with.
fn runs_another_program(pid: Pid) -> bool {
    let program =
        |process: &str| std::fs::metadata(format!("/proc/{process}/exe")).map(|file| (file.dev(), file.ino()));
    matches!((program(&pid.to_string()), program("self")), (Ok(theirs), Ok(ours)) if theirs != ours)
}
