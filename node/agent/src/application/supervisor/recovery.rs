//! The supervisor's answers to failures, and to an operator's stop, start and restart.
//!
//! | failure | `on_failure` is `nothing` | otherwise |
//! |---|---|---|
//! | a file system is dead or unmounted | stop, mount and start, within a limit | the same |
//! | the start fails, or the service exits at once | start again, with growing pauses | restart, within the limit |
//! | the service exits later, or fails its check | report | restart, within the limit |
//!
//! [`Attempts`] decides on limits and pauses. Nothing is repaired during an outage or in maintenance.

use std::time::Duration;

use tokio::time::Instant;
use twinrail_common::clock;
use twinrail_common::status::reason::problem;
use twinrail_failover::recovery::{Attempts, Condition, Next};
use twinrail_proto::grpc::v1::{Problem, Reason};

use super::{CHECK_EVERY, DEVICES_WITHIN, Halt, Situation, Supervisor};
use crate::application::monitor::{Health, Monitor};
use crate::application::mounts::probe_disks;
use crate::application::plan::{Devices, Plan};
use crate::application::progress::{MOUNTS, START};
use crate::system::System;

/// A file system that fails more often without an outage is probably corrupt.
const MAX_REMOUNTS: u32 = 3;
/// Without a limit on restarts, the pause after a failed start doubles up to this.
const LONGEST_PAUSE: Duration = Duration::from_secs(60);
/// The failures that another server may not have.
const LOCAL_FAILURES: [Reason; 11] = [
    Reason::DeviceNameTaken,
    Reason::DeviceFailed,
    Reason::LunExportFailed,
    Reason::AddressFailed,
    Reason::MountFailed,
    Reason::ApplicationUnknown,
    Reason::ApplicationInUse,
    Reason::UnitUnmanaged,
    Reason::StateDirUnwritable,
    Reason::ServiceFailed,
    Reason::CheckFailed,
];

#[derive(Default)]
pub struct Recovery {
    restarts: Attempts,
    remounts: Attempts,
    monitor: Option<Monitor>,
    failed_start: Option<Problem>,
    outage_since: Option<Instant>,
    /// An outage may have caused the failure that is being reported.
    is_excused: bool,
    exhausted: Option<Limit>,
}

#[derive(Clone, Copy, PartialEq)]
enum Limit {
    Restarts,
    Remounts,
}

impl Recovery {
    pub fn after(restarts: u32) -> Self {
        Self { restarts: Attempts::after(restarts), ..Self::default() }
    }

    /// The service is judged again. The counts stay.
    pub fn forget_observations(&mut self) {
        self.monitor = None;
        self.failed_start = None;
        self.exhausted = None;
    }

    pub fn excuse(&mut self) {
        self.restarts.on_outage();
        self.remounts.on_outage();
        self.is_excused = true;
        self.exhausted = None;
    }

    pub fn outage_lasts(&self, duration: Duration) -> bool {
        self.outage_since.is_some_and(|since| since.elapsed() >= duration)
    }

    pub async fn health_changed(&mut self) {
        match &mut self.monitor {
            Some(monitor) => monitor.changed().await,
            None => std::future::pending().await,
        }
    }

    /// Succeeds if a repair is due now.
    fn allow(&mut self, next: Next, limit: Limit) -> Result<(), Halt> {
        self.exhausted = (next == Next::GiveUp).then_some(limit);
        if next == Next::Repair { Ok(()) } else { Err(Halt::Failed) }
    }

    fn gave_up(&self) -> Option<Problem> {
        let (what, attempts, advice) = match self.exhausted? {
            Limit::Restarts => ("restart", self.restarts.used(), "fix the cause"),
            Limit::Remounts => ("remount", self.remounts.used(), "check the file system"),
        };
        let plural = if attempts == 1 { "" } else { "s" };
        let text = format!(
            "Twinrail has given up after {attempts} {what}{plural}; {advice}, and run `twinrail profile start`"
        );
        Some(problem(Reason::RecoveryExhausted, text))
    }
}

impl Supervisor {
    pub(super) fn note_outage(&mut self, devices: &Devices) {
        if devices.missing.is_none() {
            self.recovery.outage_since = None;
            return;
        }
        self.recovery.outage_since.get_or_insert_with(Instant::now);
        self.recovery.monitor = None;
        // The wait for the devices of a new profile excuses nothing. A diskless server waits for them at each boot.
        if self.setup.service.is_some() || self.setup.history().has_worked && !self.shared.is_diskless() {
            self.recovery.excuse();
        }
    }

    pub(super) async fn follow_requests(&mut self, situation: &Situation) -> Result<(), Halt> {
        let plan = &situation.plan;
        let wants_reboot = self.shared.system.as_ref().is_some_and(System::wants_reboot);
        if (plan.stopped || wants_reboot) && self.setup.service.is_some() {
            self.take_down(situation).await?;
        }
        let done = self.setup.history().started_at;
        if plan.started_at > done {
            if plan.restarted_at > done || self.has_failed().await {
                self.take_down(situation).await?;
            }
            self.recovery = Recovery::default();
            self.setup.note(|history| {
                history.started_at = plan.started_at;
                history.restarts = 0;
            });
        }
        Ok(())
    }

    async fn has_failed(&self) -> bool {
        self.setup.history().kill_after.is_some() || self.setup.mount_fault().await.is_some()
    }

    pub(super) async fn repair_mounts(&mut self, situation: &Situation) -> Result<(), Halt> {
        let Some(fault) = self.setup.mount_fault().await else {
            self.recovery.remounts.on_working(clock::now());
            return Ok(());
        };
        self.recovery.monitor = None;
        self.recovery.restarts.on_ignored_failure();
        self.update(|progress| {
            progress.end(MOUNTS, Err(fault));
            progress.reset(START);
        });
        if situation.plan.is_suspended() || !self.disks_answer().await {
            return Err(Halt::Failed);
        }
        let next = self.recovery.remounts.on_failure(MAX_REMOUNTS, clock::now());
        self.recovery.allow(next, Limit::Remounts)?;
        tracing::warn!(profile = %self.profile, "stopping the application to mount its file system again");
        self.take_down(situation).await
    }

    /// The health of the started service. The first call begins to monitor it.
    pub(super) fn observe(&mut self, plan: &Plan) -> Option<Health> {
        if self.recovery.monitor.is_none() {
            self.recovery.monitor = self.setup.subject(plan, self.shared.system.as_ref()).map(Monitor::start);
        }
        self.recovery.monitor.as_mut().map(Monitor::health)
    }

    /// False if the service works. A failed service that is to be restarted is stopped here.
    pub(super) async fn needs_start(&mut self, plan: &Plan) -> Result<bool, Halt> {
        let Some(health) = self.observe(plan).or(self.recovery.failed_start.clone().map(Health::Exited)) else {
            return Ok(true);
        };
        match health {
            Health::Working { uid, warning } => {
                if warning.as_ref().is_some_and(|warning| warning.reason() == Reason::ServiceUnmonitored) {
                    self.setup.forget_processes();
                }
                self.note_working();
                self.update(|progress| {
                    progress.findings.uid = uid;
                    progress.findings.warning = warning;
                });
                Ok(false)
            }
            Health::Pending(warning) => {
                // A service that was working keeps that state for the moment in which a new monitor first looks at it.
                if warning.is_some() || self.setup.history().is_starting {
                    self.update(|progress| progress.begin(START));
                }
                self.update(|progress| progress.findings.warning = warning);
                Err(Halt::Waiting)
            }
            Health::Unknown { problem, since } => {
                self.recovery.excuse();
                // A failed start would end a move, which a short outage should only delay.
                if self.setup.history().is_starting && since.elapsed() < DEVICES_WITHIN {
                    return Err(Halt::Waiting);
                }
                Err(self.fail(START, problem))
            }
            Health::Exited(problem) | Health::Unresponsive(problem) => {
                self.after_failure(plan, problem).await.map(|()| true)
            }
        }
    }

    /// Succeeds if the service is to be started now.
    async fn after_failure(&mut self, plan: &Plan, problem: Problem) -> Result<(), Halt> {
        self.recovery.is_excused = self.recovery.restarts.is_excused();
        self.update(|progress| progress.findings.warning = None);
        self.fail(START, problem.clone());
        let limit = plan.restart_limit.filter(|_| !plan.is_suspended());
        self.allow_kill(limit.is_some());
        let Some(limit) = limit else { return self.retry_start(plan, problem).await };
        let next = self.recovery.restarts.on_failure(limit, clock::now());
        self.recovery.allow(next, Limit::Restarts)?;
        self.report_condition();
        let restarts = self.recovery.restarts.used();
        tracing::warn!(profile = %self.profile, restarts, limit, "restarting the service");
        let stopped = self.stop(plan).await;
        self.recovery.failed_start = stopped.clone().err();
        stopped.map_err(|problem| self.fail(START, problem))
    }

    /// A service that is still running is left alone: it may only be slow.
    async fn retry_start(&mut self, plan: &Plan, problem: Problem) -> Result<(), Halt> {
        let has_exited_at_once = self.setup.history().is_starting && problem.reason() == Reason::ServiceFailed;
        self.recovery.restarts.on_ignored_failure();
        match self.setup.started {
            _ if plan.is_suspended() || !has_exited_at_once => Err(Halt::Failed),
            false => Ok(()),
            true => {
                // The exit is the failure to report, whatever the script thinks of stopping a dead service.
                _ = self.stop(plan).await;
                Err(self.note_failed_start(plan, problem).await)
            }
        }
    }

    pub(super) async fn note_failed_start(&mut self, plan: &Plan, problem: Problem) -> Halt {
        // Other reasons mean that the start was not even tried.
        self.recovery.failed_start = Some(problem.clone()).filter(|problem| problem.reason() == Reason::ServiceFailed);
        self.recovery.is_excused = !self.disks_answer().await || self.recovery.restarts.is_excused();
        if plan.restart_limit.is_none() {
            self.pause = LONGEST_PAUSE.min(self.pause * 2);
        }
        self.fail(START, problem)
    }

    pub(super) fn note_working(&mut self) {
        self.pause = CHECK_EVERY;
        self.recovery.restarts.on_working(clock::now());
        self.recovery.failed_start = None;
        self.recovery.exhausted = None;
        self.setup.note(|history| {
            history.has_worked = true;
            history.is_starting = false;
            history.kill_after = None;
        });
    }

    /// A service that hangs, or whose file system is dead, may never stop. The monitor may not have noticed that yet,
    /// and it can also happen during the stop.
    pub(super) async fn stop(&mut self, plan: &Plan) -> Result<(), Problem> {
        self.recovery.forget_observations();
        if self.is_broken(plan).await {
            self.allow_kill(true);
        }
        let timeout_s = self.setup.service.as_ref().map_or(0, |service| service.config.timeout_s);
        let began = Instant::now();
        let mut stopped = self.setup.stop().await;
        if stopped.is_err() {
            let has_timed_out = began.elapsed().as_secs() >= timeout_s;
            let hangs = has_timed_out && plan.restart_limit.is_some() && !plan.is_suspended();
            if self.setup.mount_fault().await.is_some() || hangs && self.disks_answer().await {
                self.setup.note(|history| history.kill_after = Some(Duration::ZERO));
                stopped = self.setup.stop().await;
            }
        }
        stopped.inspect(|()| self.shared.permits.end_use(&self.profile))
    }

    /// The check runs only for a service that seemed to work, and that may be restarted.
    async fn is_broken(&self, plan: &Plan) -> bool {
        let is_unjudged = plan.restart_limit.is_some() && self.setup.history().kill_after.is_none();
        match self.setup.subject(plan, self.shared.system.as_ref()) {
            _ if self.setup.mount_fault().await.is_some() => true,
            Some(subject) if is_unjudged && !subject.is_starting => subject.is_unresponsive().await,
            _ => false,
        }
    }

    /// Marks the service as failed. Unless its stop `is_urgent`, that still gets its whole timeout.
    fn allow_kill(&mut self, is_urgent: bool) {
        let config = self.setup.service.as_ref().map(|service| &service.config);
        let seconds = config.map(|config| if is_urgent { config.kill_after_s } else { config.timeout_s });
        self.setup.note(|history| history.kill_after = seconds.map(Duration::from_secs));
    }

    /// If they do not, that is an outage.
    async fn disks_answer(&mut self) -> bool {
        probe_disks(&self.setup.disks()).await.inspect_err(|_| self.recovery.excuse()).is_ok()
    }

    pub(super) fn report_condition(&mut self) {
        let recovery = &self.recovery;
        self.setup.note(|history| history.restarts = recovery.restarts.used());
        let is_unproven = !self.setup.history().has_worked && !recovery.is_excused;
        let gave_up = recovery.gave_up();
        self.update(|progress| {
            if gave_up.is_some() && progress.findings.gave_up.is_none() {
                tracing::error!(profile = %self.profile, "the application has used up its repairs on this server");
            }
            let failure = progress.failure().map(Problem::reason);
            progress.findings.condition = Condition {
                is_stable: recovery.restarts.is_stable(clock::now()),
                never_started: is_unproven && failure.is_some_and(|reason| LOCAL_FAILURES.contains(&reason)),
                is_exhausted: recovery.exhausted == Some(Limit::Restarts),
            };
            progress.findings.restarts = recovery.restarts.used();
            progress.findings.gave_up = gave_up;
        });
    }
}
