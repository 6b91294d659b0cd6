//! One profile's task: it brings the [`Setup`] to what the newest [`Plan`] asks for.
//!
//! It is level-triggered. A move that is abandoned only restores the old plan, and the arrival then redoes whatever the
//! departure had undone.

mod recovery;

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::watch;
use tokio::time::{Instant, sleep};
use twinrail_common::status::reason::problem;
use twinrail_failover::permit::Permit;
use twinrail_proto::domain::Name;
use twinrail_proto::grpc::v1::{ApplicationState, Problem, Reason};

use super::plan::{Devices, Granted, Plan};
use super::probes::Probes;
use super::progress::{ADDRESSES, DEVICES, MOUNTS, Progress, START, STOP, UNMOUNT};
use super::service::Service;
use super::setup::Setup;
use super::{Shared, units, volumes, writers};
use recovery::Recovery;

/// Longer than a vHBA's takeover at a slow array.
const DEVICES_WITHIN: Duration = Duration::from_secs(30);
/// An outage that lasts longer is more than a failover, and the application does not count as running.
const OUTAGE_AFTER: Duration = Duration::from_secs(5);
/// The interval between checks of a running application, and the first pause before a failed step is retried.
const CHECK_EVERY: Duration = Duration::from_secs(2);
/// A permit or a claim takes milliseconds. A step that has waited this long for one has failed.
const DIRECTORS_WITHIN: Duration = Duration::from_secs(30);

#[derive(Clone, Debug, PartialEq)]
pub enum Wanted {
    /// This agent has had no assignment yet. Only the permit is enforced.
    Unknown,
    Here(Box<Situation>),
    /// The profile is not on this server any more.
    Gone,
}

#[derive(Clone, Debug, PartialEq)]
pub struct Situation {
    pub plan: Plan,
    pub devices: Devices,
    pub granted: Option<Granted>,
}

/// Why an arrival did not continue.
enum Halt {
    /// A step waits for an event, which wakes the supervisor.
    Waiting,
    /// A step failed, and is retried after a pause.
    Failed,
}

pub struct Supervisor {
    profile: Name,
    shared: Arc<Shared>,
    setup: Setup,
    probes: Probes,
    recovery: Recovery,
    progress: watch::Sender<Option<Progress>>,
    /// A failed step is not retried before this time.
    retry_at: Instant,
    pause: Duration,
    /// The service was stopped because its permit ended, and no new permit has come.
    is_fenced: bool,
}

impl Supervisor {
    pub fn new(profile: Name, shared: Arc<Shared>, progress: watch::Sender<Option<Progress>>) -> Self {
        let mut setup = Setup::load(&shared.records, &profile);
        if let Some(current) = setup.service.as_ref().and_then(|service| shared.application(&service.config.name).ok())
        {
            setup.adopt(current);
        }
        let recovery = Recovery::after(setup.history().restarts);
        match &setup.service {
            Some(service) => _ = shared.claim(&service.config, &profile),
            None => shared.permits.end_use(&profile),
        }
        shared.set_awaited_disks(&profile, setup.mount_sources().collect());
        let probes = Probes::default();
        Self {
            profile,
            shared,
            setup,
            probes,
            recovery,
            progress,
            retry_at: Instant::now(),
            pause: CHECK_EVERY,
            is_fenced: false,
        }
    }

    /// Returns when the profile has left and everything is undone.
    pub async fn run(mut self, mut wanted: watch::Receiver<Wanted>) {
        let shared = self.shared.clone();
        let profile = self.profile.clone();
        while *wanted.borrow() != Wanted::Gone {
            // The end of the permit interrupts any step, because a step can take minutes.
            tokio::select! {
                biased;
                permit = shared.permits.expired(&profile) => self.fence(permit).await,
                () = self.take_turn(&mut wanted) => {}
            }
        }
        self.remove().await;
        self.shared.awaited_disks.lock().remove(&self.profile);
        drop(wanted);
        self.shared.news.notify_one();
    }

    /// Follows the plan once, and waits for a reason to do so again.
    async fn take_turn(&mut self, wanted: &mut watch::Receiver<Wanted>) {
        let Wanted::Here(situation) = wanted.borrow_and_update().clone() else {
            _ = wanted.wait_for(|wanted| *wanted != Wanted::Unknown).await.is_ok();
            return;
        };
        // Read before the turn, so that a permit that arrives during it is not missed.
        let lacks_permit = self.lacks_permit(&situation.plan);
        self.follow(&situation).await;
        tokio::select! {
            _ = wanted.changed() => {}
            () = self.shared.permits.granted(&self.profile, situation.plan.bound_since), if lacks_permit => {}
            () = self.recovery.health_changed() => self.retry_at = Instant::now(),
            () = sleep(CHECK_EVERY) => {}
        }
    }

    async fn follow(&mut self, situation: &Situation) {
        let plan = &situation.plan;
        let is_new = self.progress.borrow().as_ref().is_none_or(|it| it.plan != *plan);
        if is_new {
            (self.retry_at, self.pause) = (Instant::now(), CHECK_EVERY);
            self.progress.send_replace(Some(Progress::new(plan.clone())));
            self.recovery.forget_observations();
            if self.setup.service.is_none() && !plan.stopped {
                self.shared.release(&self.profile);
            }
        }
        // The profile has been on another server meanwhile, so these mounts and caches are stale.
        if self.setup.bound_since != plan.bound_since {
            self.remove().await;
            self.setup.bound_since = plan.bound_since;
        }
        if !plan.needs_permit {
            self.shared.permits.end_use(&self.profile);
        } else if self.setup.started {
            self.shared.permits.begin_use(&self.profile, plan.bound_since);
        }
        // A failure is reported by the arrival.
        _ = self.setup.keep_addresses();
        self.note_outage(&situation.devices);
        let done = match plan.stopping_since {
            0 if Instant::now() >= self.retry_at => self.arrive(situation).await,
            1.. if is_new || std::mem::take(&mut self.is_fenced) => self.depart(plan).await,
            _ => Err(Halt::Waiting),
        };
        if matches!(done, Err(Halt::Failed)) {
            self.retry_at = Instant::now() + self.pause;
        }
        let absent = plan.mounts.iter().filter(|(name, _)| !situation.devices.nodes.contains_key(*name));
        let awaited = self.setup.mount_sources().chain(absent.map(|(_, disk)| disk.source()));
        self.shared.set_awaited_disks(&self.profile, awaited.collect());
        self.report_condition();
    }

    async fn arrive(&mut self, situation: &Situation) -> Result<(), Halt> {
        let Situation { plan, devices, granted } = situation;
        if self.setup.is_outdated(plan, devices) {
            self.progress.send_replace(Some(Progress::new(plan.clone())));
            self.take_down(situation).await?;
            self.shared.release(&self.profile);
        }
        self.follow_requests(situation).await?;
        self.await_permit(plan)?;
        self.await_devices(plan, devices)?;
        self.repair_mounts(situation).await?;
        self.stop_unmanaged_unit(plan).await?;
        let (usable, refusal) = self.arrive_addresses(plan, granted.as_ref()).await?;
        let arrived = match self.arrive_mounts(situation).await {
            Ok(()) => self.arrive_service(&usable).await,
            halted => halted,
        };
        // Reported last, so that the directors can tell whether everything else works.
        if let Some(refusal) = refusal.filter(|_| !matches!(arrived, Err(Halt::Waiting))) {
            self.fail(ADDRESSES, refusal);
        }
        arrived
    }

    /// Stops the service, and drops the mounts that are outdated or have a fault. The arrival sets both up again.
    async fn take_down(&mut self, Situation { plan, devices, .. }: &Situation) -> Result<(), Halt> {
        let step = if plan.stopped { STOP } else { START };
        self.update(|it| it.begin(step));
        self.stop(plan).await.map_err(|problem| self.fail(step, problem))?;
        self.setup.drop_outdated_mounts(plan, devices).await;
        Ok(())
    }

    fn lacks_permit(&self, plan: &Plan) -> bool {
        let must_start = !plan.stopped && !self.setup.started;
        plan.needs_permit && must_start && !self.shared.permits.allows_start(&self.profile, plan.bound_since)
    }

    fn await_permit(&mut self, plan: &Plan) -> Result<(), Halt> {
        if !self.lacks_permit(plan) {
            if std::mem::take(&mut self.is_fenced) {
                self.update(|it| it.reset(START));
            }
            self.shared.set_problems(self.profile.as_str(), Vec::new());
            if !self.setup.started {
                self.update(|it| it.postpone(START));
            }
            return Ok(());
        }
        let (text, timeout) = match self.is_fenced {
            true => ("the service was stopped, because no director with a quorum renewed its permit", Duration::ZERO),
            false => ("no director with a quorum has permitted the service to run", DIRECTORS_WITHIN),
        };
        let text = format!("{text}; it starts when one does. Check the rails and `twinrail cluster show`");
        self.update(|it| it.wait(START, problem(Reason::NoPermit, text), timeout));
        Err(Halt::Waiting)
    }

    /// An application that is completely set up is left alone during an outage, and is not judged.
    fn await_devices(&mut self, plan: &Plan, devices: &Devices) -> Result<(), Halt> {
        let Some(outage) = devices.missing.clone() else { return self.end(DEVICES, Ok(())) };
        let has_come_up = self.setup.started && !self.setup.history().is_starting;
        let is_started = plan.service.is_none() || plan.stopped || has_come_up;
        if !(self.setup.has_addresses(plan) && self.setup.has_mounts(plan) && is_started) {
            self.update(|it| it.wait(DEVICES, outage, DEVICES_WITHIN));
        } else if self.recovery.outage_lasts(OUTAGE_AFTER) {
            self.fail(DEVICES, outage);
            self.update(|it| it.reset(START));
        }
        Err(Halt::Waiting)
    }

    /// Runs before clients can reach the unit at the profile's addresses, and before it can reach the profile's data.
    async fn stop_unmanaged_unit(&mut self, plan: &Plan) -> Result<(), Halt> {
        let application = plan.service.as_ref().and_then(|name| self.shared.application(name).ok());
        let is_due = self.setup.service.is_none() && !(plan.mounts.is_empty() && plan.nics.is_empty());
        // In maintenance, an operator may run the unit of a stopped profile by hand.
        let is_due = is_due && !(plan.stopped && plan.maintenance && self.setup.has_mounts(plan));
        // A unit that another profile uses is reported by the start.
        let Some(application) = application.filter(|it| is_due && self.shared.claim(it, &self.profile).is_ok()) else {
            return Ok(());
        };
        units::stop_unmanaged(application, &self.profile).await.or_else(|problem| self.end(START, Err(problem)))
    }

    /// Returns the plan without the refused addresses, and the refusal. While any address is left, the arrival
    /// continues: one mistake must not keep the service from starting on a spare.
    async fn arrive_addresses(
        &mut self,
        plan: &Plan,
        granted: Option<&Granted>,
    ) -> Result<(Plan, Option<Problem>), Halt> {
        let (usable, refusal) = match granted {
            Some(granted) => self.probe_addresses(plan, granted).await?,
            None => (plan.clone(), None),
        };
        let mut configured = Ok(());
        if !self.setup.has_addresses(&usable) {
            self.update(|it| it.begin(ADDRESSES));
            let rails = self.shared.rails.lock().clone();
            configured = self.setup.configure_addresses(&usable, &rails).await;
        }
        let configured = configured.and(self.setup.keep_addresses());
        match refusal {
            Some(refusal) if configured.is_ok() && !usable.nics.is_empty() => Ok((usable, Some(refusal))),
            Some(refusal) => Err(self.fail(ADDRESSES, refusal)),
            None => self.end(ADDRESSES, configured).map(|()| (usable, None)),
        }
    }

    async fn probe_addresses(&mut self, plan: &Plan, granted: &Granted) -> Result<(Plan, Option<Problem>), Halt> {
        if self.probes.are_due(plan, &granted.claims, &self.setup) {
            self.update(|it| it.begin(ADDRESSES));
        }
        let probed = self.probes.sort(plan, &granted.claims, &self.setup).await;
        self.update(|it| it.addresses = Some(probed.free));
        if probed.awaits_claim {
            return Err(self.await_claim(ADDRESSES));
        }
        Ok((probed.plan, probed.refusal))
    }

    async fn arrive_mounts(&mut self, Situation { plan, devices, granted }: &Situation) -> Result<(), Halt> {
        if self.shared.is_diskless() && plan.mounts.values().any(|disk| !disk.is_root) {
            let text = "a diskless server mounts nothing; remove the profile's mounts, and use the system's /etc/fstab";
            return Err(self.fail(MOUNTS, problem(Reason::MountFailed, text.to_owned())));
        }
        if !self.setup.has_mounts(plan) {
            self.update(|it| it.begin(MOUNTS));
        }
        let recorded = granted.as_ref().and_then(|granted| granted.volumes.as_deref());
        volumes::check_luns(plan, devices, recorded.unwrap_or_default())
            .await
            .map_err(|problem| self.fail(MOUNTS, problem))?;
        let mounts = match self.setup.examine(plan, devices, &self.mount_directory()).await {
            Ok(mounts) => mounts,
            Err(problem) => return Err(self.fail(MOUNTS, problem)),
        };
        if let Some(granted) = granted {
            let is_complete = mounts.len() == plan.mounts.len();
            let new = recorded.map(|recorded| volumes::unrecorded(&mounts, recorded)).transpose();
            let new = new.map_err(|problem| self.fail(MOUNTS, problem))?.unwrap_or_default();
            self.update(|progress| {
                progress.disks = is_complete.then(|| writers::claims(&mounts));
                progress.findings.new_volumes = new.values().cloned().collect();
            });
            writers::check(&mounts, granted).map_err(|problem| self.fail(MOUNTS, problem))?;
            if writers::unclaimed(&mounts, granted).chain(new.keys()).any(|name| !self.setup.has_mount(name)) {
                return Err(self.await_claim(MOUNTS));
            }
        }
        let mounted = self.setup.mount(&mounts).await;
        self.shared.set_awaited_disks(&self.profile, self.setup.mount_sources().collect());
        self.end(MOUNTS, mounted)
    }

    fn await_claim(&self, step: &str) -> Halt {
        let text = format!("waiting for the directors to record the profile's {step}");
        self.update(|it| it.wait(step, problem(Reason::ClaimPending, text), DIRECTORS_WITHIN));
        Halt::Waiting
    }

    async fn arrive_service(&mut self, plan: &Plan) -> Result<(), Halt> {
        let Some(name) = plan.service.as_ref().filter(|_| !plan.stopped) else {
            self.note_working();
            return self.end(STOP, Ok(()));
        };
        if self.needs_start(plan).await? {
            // The earlier steps may have taken longer than the permit.
            self.await_permit(plan)?;
            self.update(|it| it.begin(START));
            if let Err(problem) = self.start(name, plan).await {
                return Err(self.note_failed_start(plan, problem).await);
            }
            self.observe(plan);
            return Err(Halt::Waiting);
        }
        self.end(START, Ok(()))
    }

    async fn start(&mut self, name: &Name, plan: &Plan) -> Result<(), Problem> {
        if plan.prepared_elsewhere {
            let text = "the guest may be paused on the target of a live move; resume it there, or cancel the move";
            return Err(problem(Reason::LiveMovePrepared, text));
        }
        let config = self.shared.application(name)?.clone();
        self.shared.claim(&config, &self.profile)?;
        let addresses: Vec<String> =
            plan.nics.iter().flat_map(|it| &it.addresses).map(|it| it.ip().to_string()).collect();
        let (profile, mount_directory) = (self.profile.clone(), self.mount_directory());
        if plan.needs_permit {
            self.shared.permits.begin_use(&self.profile, plan.bound_since);
        }
        self.setup
            .start(Service { config, profile, mount_directory, addresses: addresses.join(" "), cgroup: None })
            .await
    }

    /// Runs once for each departure. After a failure, the directors abandon the move or force it.
    async fn depart(&mut self, plan: &Plan) -> Result<(), Halt> {
        self.update(|it| it.begin(STOP));
        let stopped = self.stop(plan).await;
        self.end(STOP, stopped)?;
        self.update(|it| it.begin(UNMOUNT));
        let unmounted = self.setup.unmount().await;
        self.end(UNMOUNT, unmounted)
    }

    /// Ends the service and removes the addresses, because a spare may soon have both. The mounts stay: the directors
    /// fence the disks, and the profile may still be this server's when contact returns.
    async fn fence(&mut self, permit: Permit) {
        tracing::error!(profile = %self.profile, "no director with a quorum has renewed the permit; stopping the service");
        self.is_fenced = true;
        self.recovery.forget_observations();
        self.recovery.excuse();
        self.retry_at = Instant::now();
        let plan = self.progress.borrow().as_ref().map(|progress| progress.plan.clone());
        self.progress.send_replace(plan.map(Progress::new));
        self.shared.news.notify_one();
        let ended = self.end_service(permit).await;
        self.setup.remove_addresses().await;
        if !ended {
            sleep(CHECK_EVERY).await;
        }
    }

    /// If even the kill fails, the permit stays in use: the agent tries again, and the watchdog stays armed.
    async fn end_service(&mut self, permit: Permit) -> bool {
        let result = self.setup.stop_or_kill(permit.kill_at()).await;
        let failure = result.err().map(|cause| {
            let text = format!(
                "profile {} may be running without a permit: {}; fix its stop, or reboot",
                self.profile, cause.text
            );
            problem(Reason::StopFailed, text)
        });
        let has_ended = failure.is_none();
        if has_ended {
            self.shared.permits.end_use(&self.profile);
        }
        self.shared.set_problems(self.profile.as_str(), Vec::from_iter(failure));
        self.shared.news.notify_one();
        has_ended
    }

    async fn remove(&mut self) {
        self.recovery = Recovery::default();
        if self.setup.service.is_some() {
            tracing::warn!(profile = %self.profile, "stopping the service of a profile that has left this server");
        }
        while let Some(permit) = self.shared.permits.in_use(&self.profile) {
            if !self.end_service(permit).await {
                sleep(CHECK_EVERY).await;
            }
        }
        if let Err(problem) = self.setup.remove().await {
            tracing::error!(profile = %self.profile, "{}; end its processes by hand", problem.text);
        }
        self.shared.set_problems(self.profile.as_str(), Vec::new());
        self.shared.release(&self.profile);
    }

    fn mount_directory(&self) -> PathBuf {
        self.shared.mount_dir.join(self.profile.as_str())
    }

    fn end(&self, step: &str, result: Result<(), Problem>) -> Result<(), Halt> {
        result.map_err(|problem| self.fail(step, problem))?;
        self.update(|it| it.end(step, Ok(())));
        Ok(())
    }

    fn fail(&self, step: &str, problem: Problem) -> Halt {
        self.update(|it| it.end(step, Err(problem)));
        Halt::Failed
    }

    /// Reports a change of the progress, and logs its end.
    fn update(&self, change: impl FnOnce(&mut Progress)) {
        let mut is_new_step = false;
        let is_changed = self.progress.send_if_modified(|progress| {
            let Some(progress) = progress else { return false };
            let before = progress.clone();
            change(progress);
            is_new_step = before.steps != progress.steps;
            is_new_step
                || before.disks != progress.disks
                || before.addresses != progress.addresses
                || before.findings != progress.findings
        });
        if is_changed {
            self.shared.news.notify_one();
        }
        let Some(progress) = self.progress.borrow().clone().filter(|_| is_new_step) else { return };
        let profile = &self.profile;
        match (progress.state(), progress.steps.iter().find_map(|it| it.problem.as_ref())) {
            (ApplicationState::Running, _) => tracing::info!(%profile, "application running"),
            (ApplicationState::Stopped, _) => tracing::info!(%profile, "application stopped"),
            (ApplicationState::Failed, Some(problem)) => {
                tracing::warn!(%profile, "application failed: {}", problem.text)
            }
            _ => {}
        }
    }
}
