//! The applications of the profiles on this server: their addresses, mounts and services.
//!
//! ```text
//!   assignment ──▶ Plan ─┐                    arrival:   devices ─▶ addresses ─▶ mounts ─▶ start
//!                        ├─▶ Performer ─▶ Setup
//!   devices' state ──────┘       │            departure: stop ─▶ unmount; the release then removes the rest
//!                                └─▶ Reported ──▶ report to the directors
//! ```
//!
//! * [`twinrail_failover::application`] decides each step, and a [`performer`] for each profile carries it out.
//! * A new agent adopts what the previous one set up. Until it has an assignment, it only enforces [`permits`].
//! * What is set up is observed, and repaired: see [`address_keeper`] and [`monitor`].
//! * A profile that is no longer assigned has been fenced. Its service is stopped and its mounts are dropped.
//! * A new address or a writable disk is used only after the directors have committed the profile's claim on it.
//! * A service is kept apart from its neighbours by its own [`network`], or else by [`steering`].
//! * The cluster supplies only names and numbers. Commands and paths come from this server's configuration.

mod address_keeper;
pub mod addresses;
mod backlog;
mod boot_record;
mod catalog;
mod cgroup;
mod check;
mod command;
mod contents;
mod continuity;
mod departure;
mod dependencies;
mod diagnosis;
mod digests;
mod drop_in;
mod exits;
mod file_systems;
mod foreign;
mod formatting;
mod freeze;
mod gateways;
mod growth;
mod guard;
mod http_get;
mod kernel_log;
mod listeners;
mod local;
mod logbook;
mod logs;
mod monitor;
mod mount_point;
mod mounts;
mod network;
mod notices;
mod performer;
mod permits;
mod plan;
mod probes;
mod raw_disk;
mod report;
mod root_disk;
mod service;
mod setup;
mod shutdown;
mod space;
mod start_script;
mod steering;
mod steering_keeper;
mod surroundings;
mod survey;
mod systemctl;
mod units;
mod usage;
mod volumes;
mod watchdog;
mod writers;

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use parking_lot::Mutex;
use tokio::sync::{Notify, watch};
use tokio::task::JoinSet;
use twinrail_common::clock;
use twinrail_common::config::{ApplicationConfig, ServerConfig};
use twinrail_common::status::reason::problem;
use twinrail_failover::Moment;
use twinrail_failover::spares::Defined;
use twinrail_proto::domain::{AdapterId, MountSource, Name};
use twinrail_proto::grpc::internal::v1::{
    ApplicationReport, DefinedApplication, DirectorMessage, FreezeResult, FreezeStep,
};
use twinrail_proto::grpc::v1::{Problem, Reason};
use twinrail_storage::commands::initiator::Timeouts;

use super::status::Status;
use super::vhba::{self, MountedLuns};
use crate::state::system::System;
use catalog::Catalog;
pub use continuity::Continuity;
use dependencies::Dependencies;
pub use guard::PermitGuard;
pub use local::{command_in, stop_all, unmanaged_units};
pub use network::Network;
use notices::Notices;
use performer::{Performer, Situation, Wanted};
use permits::Permits;
pub use plan::Assigned;
use report::Reported;
use setup::Setup;
use shutdown::Shutdown;
pub use steering_keeper::steer_own_group;

/// By profile.
pub type Plans = BTreeMap<Name, Assigned>;

pub struct Applications {
    pub shared: Arc<Shared>,
    dependencies: Dependencies,
    notices: Notices,
    /// When all applications had stopped for the shutdown.
    departed_at: Option<Moment>,
    /// Of vHBAs with mounts, and of the others. `None`: not configured.
    mount_timeouts: Option<Timeouts>,
    other_timeouts: Option<Timeouts>,
    plans: Plans,
    supervised: BTreeMap<Name, Supervised>,
    _tasks: JoinSet<()>,
}

struct Supervised {
    wanted: watch::Sender<Wanted>,
    reported: watch::Receiver<Option<Reported>>,
    _task: JoinSet<()>,
}

/// What all supervisors, the inspector and the directors' streams share.
pub struct Shared {
    /// Set on a diskless server.
    pub system: Option<System>,
    catalog: Catalog,
    /// The last [`survey`] of each application.
    surveyed: Mutex<BTreeMap<Name, Defined>>,
    mount_dir: PathBuf,
    state_dir: PathBuf,
    pub records: PathBuf,
    pub usages: usage::Usages,
    /// The rail addresses of this server and its directors.
    rails: Mutex<Vec<IpAddr>>,
    /// The profile that uses each exclusive application.
    users: Mutex<BTreeMap<Name, Name>>,
    /// By profile: see [`volumes::mounted_luns`].
    awaited_disks: Mutex<BTreeMap<Name, Vec<MountSource>>>,
    pub permits: Permits,
    freezes: freeze::Freezes,
    pub logbooks: logbook::Logbooks,
    /// The driver of the watchdog. Empty if there is none.
    pub watchdog: Mutex<String>,
    pub shutdown: Shutdown,
    /// The problems that are reported for the server, by their source.
    problems: Mutex<BTreeMap<String, Vec<Problem>>>,
    /// Notified when a report changes.
    pub news: Notify,
}

impl Applications {
    pub fn new(config: &ServerConfig, machine_id: &str) -> Self {
        let records = records(config, machine_id);
        let inherited = Setup::profiles(&records);
        mount_point::remove_stale_links(&config.mount_dir, &inherited);
        let shared = Arc::new(Shared {
            system: config.diskless.then(|| System::new(&config.state_dir)),
            catalog: Catalog::new(config),
            surveyed: Mutex::default(),
            logbooks: Default::default(),
            freezes: Default::default(),
            mount_dir: config.mount_dir.clone(),
            permits: Permits::load(&records, &inherited, clock::now()),
            state_dir: config.state_dir.clone(),
            records,
            usages: Default::default(),
            watchdog: Mutex::default(),
            rails: Mutex::default(),
            users: Mutex::default(),
            awaited_disks: Mutex::default(),
            shutdown: Shutdown::default(),
            problems: Mutex::default(),
            news: Notify::new(),
        });
        // All inherited units are claimed before any supervisor runs.
        let supervisors: Vec<_> = inherited.into_iter().map(|profile| supervisor(profile, &shared)).collect();
        let supervised = supervisors.into_iter().map(|start| start(Wanted::Unknown)).collect();
        let mut tasks = JoinSet::new();
        let asking = shared.clone();
        tasks.spawn(async move { match asking.permits.keep_asking().await {} });
        tasks.spawn(freeze::thaw_inherited(shared.records.clone()));
        tasks.spawn(units::keep_checking(shared.clone()));
        tasks.spawn(survey::keep_surveying(shared.clone()));
        tasks.spawn(steering_keeper::keep_steering(shared.clone()));
        let trimming = shared.clone();
        tasks.spawn(async move {
            trimming.catalog.wait_for_script().await;
            logs::keep_trimming_all(trimming.records.clone()).await
        });
        if let Some(path) = &config.watchdog {
            tasks.spawn(watchdog::run(path.clone(), shared.clone()));
        }
        Self {
            shared,
            dependencies: Dependencies::default(),
            notices: Notices::default(),
            departed_at: None,
            mount_timeouts: config.mount_timeout_s.map(|seconds| Timeouts::from_seconds(seconds, seconds)),
            other_timeouts: vhba::configured_timeouts(&config.vhba),
            plans: Plans::new(),
            supervised,
            _tasks: tasks,
        }
    }

    /// I/O waits without a limit unless one is configured, but an outage must not block a shutdown.
    pub fn disk_timeouts(&self, has_mounts: bool) -> Timeouts {
        if self.is_shutting_down() {
            return self.other_timeouts.unwrap_or(Timeouts::BRIEF);
        }
        let configured = if has_mounts { self.mount_timeouts } else { self.other_timeouts };
        configured.unwrap_or(Timeouts::NONE)
    }

    pub fn mounted_luns(&self, adapter: AdapterId, vhba: &vhba::Assigned) -> MountedLuns {
        let Some(assigned) = self.plans.get(&vhba.profile) else { return MountedLuns::default() };
        let awaited = self.shared.awaited_disks.lock().get(&vhba.profile).cloned().unwrap_or_default();
        volumes::mounted_luns(assigned, &awaited, adapter, vhba.lun_rules.as_ref())
    }

    /// Takes the parts of an assignment that are not replicated.
    pub fn on_observations(&mut self, message: &DirectorMessage) {
        self.dependencies.on_assignment(&message.director, &message.profiles);
        self.notices.on_assignment(message);
    }

    pub fn assign(&mut self, plans: Plans, rails: Vec<IpAddr>) {
        let protected = plans.iter().filter(|(_, assigned)| assigned.plan.needs_permit);
        let protected: Vec<_> = protected.map(|(profile, assigned)| (profile, assigned.plan.bound_since)).collect();
        self.shared.permits.need(&protected);
        *self.shared.rails.lock() = rails;
        self.plans = plans;
    }

    /// Adds each vNIC's addresses and routes.
    pub fn with_addresses(&self, mut status: Status) -> Status {
        let nics: BTreeMap<_, _> =
            self.plans.values().flat_map(|it| &it.plan.nics).map(|it| (it.adapter, it)).collect();
        for adapter in &mut status.adapters {
            if let Some(nic) = nics.get(&adapter.id) {
                (adapter.addresses, adapter.routes) = (nic.addresses.clone(), nic.routes.clone());
            }
        }
        status
    }

    pub fn is_idle(&self) -> bool {
        self.plans.is_empty() && self.supervised.is_empty() && !self.is_shutting_down() && !self.notices.sees_shutdown
    }

    /// Whether a release of the profile must not be acknowledged yet, because its protected service may be running.
    /// In a live move, the hypervisor has already paused the guest.
    pub fn delays_release(&self, profile: &Name) -> bool {
        let reported = self.supervised.get(profile).map(|supervised| supervised.reported.borrow());
        let is_live = reported.is_some_and(|it| it.as_ref().is_some_and(|reported| reported.plan.prepared_elsewhere));
        !is_live && self.shared.permits.in_use(profile).is_some()
    }

    /// Passes the plans and the state of their devices on to the supervisors. Call it whenever either may have changed.
    pub fn follow(&mut self, status: &Status) {
        self.begin_departure(status);
        if status.assigned {
            self.supervise(status);
        }
        self.follow_departure(status);
    }

    fn supervise(&mut self, status: &Status) {
        self.supervised.retain(|_, it| !it.wanted.is_closed());
        for profile in self.plans.keys() {
            if !self.supervised.contains_key(profile) {
                let wanted = self.wanted(profile, &Wanted::Unknown, status);
                self.supervised.extend([supervisor(profile.clone(), &self.shared)(wanted)]);
            }
        }
        for (profile, supervised) in &self.supervised {
            supervised.wanted.send_if_modified(|last| {
                let wanted = self.wanted(profile, last, status);
                std::mem::replace(last, wanted) != *last
            });
        }
    }

    fn wanted(&self, profile: &Name, last: &Wanted, status: &Status) -> Wanted {
        let Some(Assigned { plan, granted, revision: _ }) = self.plans.get(profile).cloned() else {
            return Wanted::Gone;
        };
        let devices = plan.devices(profile, status);
        let outages = match last {
            Wanted::Here(last) => last.outages + u64::from(last.devices.missing.is_none() && devices.missing.is_some()),
            Wanted::Unknown | Wanted::Gone => 0,
        };
        let awaited = self.dependencies.awaited(&plan.after, status);
        Wanted::Here(Box::new(Situation { plan, devices, granted, outages, awaited }))
    }

    /// A supervisor that is still busy with an older plan has done nothing of the newest one.
    fn reported(&self, profile: &Name, Assigned { plan, .. }: &Assigned) -> Reported {
        let reported = self.supervised.get(profile).and_then(|supervised| supervised.reported.borrow().clone());
        reported.filter(|reported| reported.plan == *plan).unwrap_or_else(|| Reported::new(plan.clone()))
    }

    pub fn reports(&self) -> Vec<ApplicationReport> {
        let report = |(profile, assigned): (&Name, &Assigned)| {
            let mount_directory = self.shared.mount_dir.join(profile.as_str()).display().to_string();
            self.reported(profile, assigned).write(profile, assigned.revision, mount_directory)
        };
        self.plans.iter().map(report).collect()
    }

    pub fn problems(&self) -> Vec<Problem> {
        self.shared.problems.lock().values().flatten().cloned().collect()
    }
}

/// Creates a profile's supervisor, and returns the function that starts it.
fn supervisor(profile: Name, shared: &Arc<Shared>) -> impl FnOnce(Wanted) -> (Name, Supervised) + use<> {
    let (reports, reported) = watch::channel(None);
    let performer = Performer::new(profile.clone(), shared.clone(), reports);
    move |wanted| {
        let (wanted, receiver) = watch::channel(wanted);
        let mut task = JoinSet::new();
        task.spawn(performer.run(receiver));
        (profile, Supervised { wanted, reported, _task: task })
    }
}

impl Shared {
    pub fn is_diskless(&self) -> bool {
        self.system.is_some()
    }

    pub fn defined(&self) -> Vec<DefinedApplication> {
        let surveyed = self.surveyed.lock();
        let write = |config: &ApplicationConfig| {
            let Defined { defect, uid, digests, .. } = surveyed.get(&config.name).cloned().unwrap_or_default();
            DefinedApplication {
                name: config.name.to_string(),
                exclusive: config.is_exclusive() || self.is_diskless(),
                boots: self.is_diskless(),
                defect: defect.unwrap_or_default(),
                uid,
                // The script of a diskless server is part of its boot image.
                digests: if self.is_diskless() { Default::default() } else { digests },
            }
        };
        self.catalog.current().iter().map(write).collect()
    }

    /// Reads the definitions, and examines one of them, ahead of the next survey.
    pub async fn survey_now(&self, service: &str) {
        self.catalog.reload().await;
        if let Some(application) = service.parse().ok().and_then(|name| self.catalog.get(&name)) {
            let found = survey::examine(&application).await;
            self.surveyed.lock().insert(application.name, found);
        }
    }

    pub async fn freeze(&self, step: &FreezeStep) -> FreezeResult {
        self.freezes.step(step, &self.records, &self.catalog).await
    }

    /// Whether the path is where the agent mounts file systems.
    #[expect(clippy::disallowed_methods, reason = "the agent's directory of mount points")]
    pub fn is_own_mount(&self, path: &Path) -> bool {
        let directory = self.mount_dir.canonicalize().ok();
        path.ancestors().nth(2).is_some_and(|it| Some(it) == directory.as_deref())
    }

    /// Whether a profile has the block device, or a partition of it, as a raw mount.
    pub fn is_raw_disk(&self, device: &Path) -> bool {
        mount_point::has_link(&self.mount_dir, device)
    }

    /// Replaces the problems of one source, and logs the new ones. A source is a profile, or begins with a dot.
    fn set_problems(&self, source: &str, problems: Vec<Problem>) {
        let before = self.problems.lock().insert(source.to_owned(), problems.clone()).unwrap_or_default();
        problems.iter().filter(|problem| !before.contains(problem)).for_each(|new| tracing::warn!("{}", new.text));
        if before != problems {
            self.news.notify_one();
        }
    }

    fn set_awaited_disks(&self, profile: &Name, sources: Vec<MountSource>) {
        if self.awaited_disks.lock().insert(profile.clone(), sources.clone()) != Some(sources) {
            self.news.notify_one();
        }
    }

    fn application(&self, name: &Name) -> Result<ApplicationConfig, Problem> {
        self.catalog.get(name).ok_or_else(|| {
            let advice = match self.is_diskless() {
                true => "it is diskless, and runs only the service `os`",
                false => "define it in a file in /etc/twinrail/applications.d",
            };
            problem(Reason::ApplicationUnknown, format!("the server has no application '{name}'; {advice}"))
        })
    }

    fn claim(&self, application: &ApplicationConfig, profile: &Name) -> Result<(), Problem> {
        if !application.is_exclusive() && !self.is_diskless() {
            return Ok(());
        }
        let mut users = self.users.lock();
        // A kernel belongs to the profile from whose LUN it was loaded.
        let owner = || self.system.as_ref().and_then(System::booted).map_or(profile.clone(), |stay| stay.profile);
        let user = users.entry(application.name.clone()).or_insert_with(owner);
        if user == profile { Ok(()) } else { Err(self.in_use(&application.name, user)) }
    }

    fn in_use(&self, application: &Name, user: &Name) -> Problem {
        let text = match self.is_diskless() {
            true => format!("the server runs the operating system of profile {user}; use another server"),
            false => format!(
                "profile {user} already uses the unit of application '{application}'; use a template unit, such as web@.service, or another server"
            ),
        };
        problem(Reason::ApplicationInUse, text)
    }

    fn release(&self, profile: &Name) {
        self.users.lock().retain(|_, user| user != profile);
    }
}

/// No profile's name begins with a dot. Several agents may share `run_dir`.
fn records(config: &ServerConfig, machine_id: &str) -> PathBuf {
    config.vhba.run_dir.join(format!(".applications-{machine_id}"))
}
