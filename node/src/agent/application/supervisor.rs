//! One profile's task: it brings the [`Setup`] to what the newest [`Plan`] asks for.
//!
//! It is level-triggered. A move that is abandoned only restores the old plan, and the arrival then redoes whatever the
//! departure had undone.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::watch;
use tokio::time::{Instant, sleep};
use twinrail_proto::domain::Name;
use twinrail_proto::grpc::v1::{ApplicationState, Problem, Reason};

use super::Shared;
use super::plan::{Devices, Plan};
use super::progress::{ADDRESSES, DEVICES, MOUNTS, Progress, START, STOP, UNMOUNT};
use super::service::Service;
use super::setup::Setup;
use crate::reason::problem;

/// Longer than a vHBA's takeover at a slow array.
const DEVICES_WITHIN: Duration = Duration::from_secs(30);
/// The interval between checks of a running application, and the first pause before a failed step is retried.
const CHECK_EVERY: Duration = Duration::from_secs(2);
/// The pause after a failed start doubles up to this.
const LONGEST_PAUSE: Duration = Duration::from_secs(60);

/// `None`: the profile is not on this server any more.
pub type Wanted = Option<(Plan, Devices)>;

pub struct Supervisor {
    profile: Name,
    shared: Arc<Shared>,
    setup: Setup,
    progress: watch::Sender<Option<Progress>>,
    /// A failed step is not retried before this time.
    retry_at: Instant,
    pause: Duration,
}

impl Supervisor {
    pub fn new(profile: Name, shared: Arc<Shared>, progress: watch::Sender<Option<Progress>>) -> Self {
        let setup = Setup::load(&shared.records, &profile);
        if let Some(service) = &setup.service {
            _ = shared.claim(&service.config, &profile);
        }
        Self { profile, shared, setup, progress, retry_at: Instant::now(), pause: CHECK_EVERY }
    }

    /// Returns when the profile has left and everything is undone.
    pub async fn run(mut self, mut wanted: watch::Receiver<Wanted>) {
        loop {
            let Some((plan, devices)) = wanted.borrow_and_update().clone() else { break };
            self.follow(&plan, &devices).await;
            tokio::select! {
                _ = wanted.changed() => {}
                () = sleep(CHECK_EVERY) => {}
            }
        }
        self.remove().await;
        drop(wanted);
        self.shared.news.notify_one();
    }

    async fn follow(&mut self, plan: &Plan, devices: &Devices) {
        let is_new = self.progress.borrow().as_ref().is_none_or(|it| it.plan != *plan);
        if is_new {
            (self.retry_at, self.pause) = (Instant::now(), CHECK_EVERY);
            self.progress.send_replace(Some(Progress::new(plan.clone())));
        }
        // The profile has been on another server meanwhile, so these mounts and caches are stale.
        if self.setup.bound_since != plan.bound_since {
            self.remove().await;
            self.setup.bound_since = plan.bound_since;
        }
        let done = match plan.stopping_since {
            0 if Instant::now() >= self.retry_at => self.arrive(plan, devices, is_new).await,
            1.. if is_new => self.depart().await,
            _ => return,
        };
        if done.is_none() {
            self.retry_at = Instant::now() + self.pause;
        }
    }

    /// `None`: a step failed. A file system that was unmounted by hand is mounted again only for a new plan or agent.
    async fn arrive(&mut self, plan: &Plan, devices: &Devices, is_new: bool) -> Option<()> {
        if self.setup.is_outdated(plan, devices) || is_new && self.setup.lost_mount().is_some() {
            self.progress.send_replace(Some(Progress::new(plan.clone())));
            if let Err(problem) = self.setup.stop().await {
                return self.end(START, Err(problem));
            }
            self.shared.release(&self.profile);
            self.setup.drop_outdated_mounts(plan, devices).await;
        }
        let (has_addresses, has_mounts) = (self.setup.has_addresses(plan), self.setup.has_mounts(plan));
        let is_started = plan.service.is_none() || self.setup.started;
        if let Some(missing) = devices.missing.clone() {
            if missing.reason() == Reason::LinkDown {
                self.setup.forget_addresses();
            }
            if !(has_addresses && has_mounts && is_started) {
                self.update(|it| it.wait(DEVICES, missing, DEVICES_WITHIN));
                return Some(());
            }
        }
        self.end(DEVICES, Ok(()));
        self.arrive_addresses(plan, has_addresses).await?;
        self.arrive_mounts(plan, devices, has_mounts).await?;
        self.arrive_service(plan).await
    }

    async fn arrive_addresses(&mut self, plan: &Plan, is_done: bool) -> Option<()> {
        if is_done {
            return self.end(ADDRESSES, Ok(()));
        }
        self.update(|it| it.begin(ADDRESSES));
        let rails = self.shared.rails.lock().clone();
        let done = self.setup.configure_addresses(plan, &rails).await;
        self.end(ADDRESSES, done)
    }

    async fn arrive_mounts(&mut self, plan: &Plan, devices: &Devices, is_done: bool) -> Option<()> {
        if is_done {
            let text = |path: &Path| format!("{} was unmounted; restart the agent to mount it again", path.display());
            let lost = self.setup.lost_mount().map(|it| problem(Reason::MountFailed, text(it)));
            return self.end(MOUNTS, lost.map_or(Ok(()), Err));
        }
        self.update(|it| it.begin(MOUNTS));
        let directory = self.mount_directory();
        let done = self.setup.mount(plan, devices, &directory).await;
        self.end(MOUNTS, done)
    }

    async fn arrive_service(&mut self, plan: &Plan) -> Option<()> {
        let Some(name) = &plan.service else { return Some(()) };
        if let Some(service) = self.setup.service.as_ref().filter(|_| self.setup.started) {
            let checked = service.check().await;
            return self.end(START, checked);
        }
        self.update(|it| it.begin(START));
        let done = self.start(name, plan).await;
        self.pause = if done.is_ok() { CHECK_EVERY } else { LONGEST_PAUSE.min(self.pause * 2) };
        self.end(START, done)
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
        self.setup.start(Service { config, profile, mount_directory, addresses: addresses.join(" ") }).await
    }

    /// Runs once for each departure. After a failure, the directors abandon the move or force it.
    async fn depart(&mut self) -> Option<()> {
        self.update(|it| it.begin(STOP));
        let stopped = self.setup.stop().await;
        self.end(STOP, stopped)?;
        self.update(|it| it.begin(UNMOUNT));
        let unmounted = self.setup.unmount().await;
        self.end(UNMOUNT, unmounted)
    }

    async fn remove(&mut self) {
        if self.setup.service.is_some() {
            tracing::warn!(profile = %self.profile, "stopping the service of a profile that has left this server");
        }
        if let Err(problem) = self.setup.remove().await {
            tracing::error!(profile = %self.profile, "{}; end its processes by hand", problem.text);
        }
        self.shared.release(&self.profile);
    }

    fn mount_directory(&self) -> PathBuf {
        self.shared.mount_dir.join(self.profile.as_str())
    }

    fn end(&self, step: &str, result: Result<(), Problem>) -> Option<()> {
        let outcome = result.as_ref().ok().copied();
        self.update(|it| it.end(step, result));
        outcome
    }

    /// Reports a change of the progress, and logs its end.
    fn update(&self, change: impl FnOnce(&mut Progress)) {
        let is_changed = self.progress.send_if_modified(|progress| {
            let Some(progress) = progress else { return false };
            let before = progress.steps.clone();
            change(progress);
            before != progress.steps
        });
        let Some(progress) = self.progress.borrow().clone().filter(|_| is_changed) else { return };
        self.shared.news.notify_one();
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
