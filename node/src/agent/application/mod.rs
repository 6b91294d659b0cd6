//! The applications of the profiles on this server: their addresses, mounts and services.
//!
//! ```text
//!   assignment ──▶ Plan ─┐                     arrival:   devices ─▶ addresses ─▶ mounts ─▶ start
//!                        ├─▶ Supervisor ─▶ Setup
//!   devices' state ──────┘        │            departure: stop ─▶ unmount; the release then removes the rest
//!                                 └─▶ Progress ──▶ report to the directors
//! ```
//!
//! * A new agent adopts what the previous one set up, and changes nothing until it has an assignment.
//! * A profile that is no longer assigned has been fenced. Its service is stopped and its mounts are dropped.
//! * The cluster supplies only names and numbers. Commands and paths come from this server's configuration.

pub mod addresses;
mod command;
mod mounts;
mod plan;
mod progress;
mod service;
mod setup;
mod supervisor;

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use parking_lot::Mutex;
use tokio::sync::{Notify, watch};
use tokio::task::JoinSet;
use twinrail_proto::domain::Name;
use twinrail_proto::grpc::internal::v1::{ApplicationReport, DefinedApplication};
use twinrail_proto::grpc::v1::{ApplicationStatus, Problem, Reason};

use super::AgentError;
use super::state_dir::{LINGERS, lock, machine_id};
use super::status::Status;
use crate::config::{ApplicationConfig, ServerConfig};
use crate::reason::problem;
pub use plan::Plan;
use progress::Progress;
use setup::Setup;
use supervisor::{Supervisor, Wanted};

/// Each profile's plan, with the profile's revision.
pub type Plans = BTreeMap<Name, (u64, Plan)>;

pub struct Applications {
    pub shared: Arc<Shared>,
    plans: Plans,
    supervised: BTreeMap<Name, Supervised>,
    /// Profiles that a previous agent set up, until the first assignment says what becomes of them.
    inherited: Vec<Name>,
}

struct Supervised {
    wanted: watch::Sender<Wanted>,
    progress: watch::Receiver<Option<Progress>>,
    _task: JoinSet<()>,
}

/// What all supervisors and the inspector share.
pub struct Shared {
    defined: Vec<ApplicationConfig>,
    mount_dir: PathBuf,
    records: PathBuf,
    /// The rail addresses of this server and its directors.
    rails: Mutex<Vec<IpAddr>>,
    /// The profile that uses each exclusive application.
    users: Mutex<BTreeMap<Name, Name>>,
    /// Notified when a report changes.
    pub news: Notify,
}

impl Applications {
    pub fn new(config: &ServerConfig, machine_id: &str) -> Self {
        let (defined, mount_dir, records) =
            (config.applications.clone(), config.mount_dir.clone(), records(config, machine_id));
        let (inherited, (rails, users, news)) = (Setup::profiles(&records), Default::default());
        let shared = Arc::new(Shared { defined, mount_dir, records, rails, users, news });
        Self { shared, plans: Plans::new(), supervised: BTreeMap::new(), inherited }
    }

    pub fn defined(&self) -> Vec<DefinedApplication> {
        let write =
            |it: &ApplicationConfig| DefinedApplication { name: it.name.to_string(), exclusive: it.is_exclusive() };
        self.shared.defined.iter().map(write).collect()
    }

    pub fn assign(&mut self, plans: Plans, rails: Vec<IpAddr>) {
        (self.plans, *self.shared.rails.lock()) = (plans, rails);
    }

    /// Adds each vNIC's addresses and routes.
    pub fn with_addresses(&self, mut status: Status) -> Status {
        let nics: BTreeMap<_, _> = self.plans.values().flat_map(|it| &it.1.nics).map(|it| (it.adapter, it)).collect();
        for adapter in &mut status.adapters {
            if let Some(nic) = nics.get(&adapter.id) {
                (adapter.addresses, adapter.routes) = (nic.addresses.clone(), nic.routes.clone());
            }
        }
        status
    }

    pub fn is_idle(&self) -> bool {
        self.plans.is_empty() && self.supervised.is_empty() && self.inherited.is_empty()
    }

    /// Passes the plans and the state of their devices on to the supervisors. Call it whenever either may have changed.
    pub fn follow(&mut self, status: &Status) {
        if !status.assigned {
            return;
        }
        self.supervised.retain(|_, it| !it.wanted.is_closed());
        let wanted =
            |profile: &Name| self.plans.get(profile).map(|(_, plan)| (plan.clone(), plan.devices(profile, status)));
        // All inherited claims exist before any supervisor runs.
        let new = std::mem::take(&mut self.inherited).into_iter().chain(self.plans.keys().cloned());
        let new: BTreeMap<Name, _> = new
            .filter(|it| !self.supervised.contains_key(it))
            .map(|profile| {
                let (reports, progress) = watch::channel(None);
                (profile.clone(), (Supervisor::new(profile, self.shared.clone(), reports), progress))
            })
            .collect();
        for (profile, (supervisor, progress)) in new {
            let ((sender, receiver), mut task) = (watch::channel(wanted(&profile)), JoinSet::new());
            task.spawn(supervisor.run(receiver));
            self.supervised.insert(profile, Supervised { wanted: sender, progress, _task: task });
        }
        for (profile, supervised) in &self.supervised {
            supervised.wanted.send_if_modified(|last| std::mem::replace(last, wanted(profile)) != *last);
        }
    }

    /// A supervisor that is still busy with an older plan has done nothing of the newest one.
    pub fn reports(&self) -> Vec<ApplicationReport> {
        let report = |(profile, (revision, plan)): (&Name, &(u64, Plan))| {
            let progress = self.supervised.get(profile).and_then(|it| it.progress.borrow().clone());
            let progress = progress.filter(|it| it.plan == *plan).unwrap_or_else(|| Progress::new(plan.clone()));
            let mount_directory = self.shared.mount_dir.join(profile.as_str()).display().to_string();
            let status = ApplicationStatus { state: progress.state().into(), steps: progress.steps, mount_directory };
            ApplicationReport { profile: profile.to_string(), revision: *revision, status: Some(status) }
        };
        self.plans.iter().map(report).collect()
    }
}

impl Shared {
    /// Why a profile with this service could not run here.
    pub fn check_arrival(&self, service: &Name) -> Result<(), Problem> {
        self.application(service)?;
        self.users.lock().get(service).map_or(Ok(()), |user| Err(in_use(service, user)))
    }

    /// Whether the path is where the agent mounts file systems.
    pub fn is_own_mount(&self, path: &Path) -> bool {
        let directory = self.mount_dir.canonicalize().ok();
        path.ancestors().nth(2).is_some_and(|it| Some(it) == directory.as_deref())
    }

    fn application(&self, name: &Name) -> Result<&ApplicationConfig, Problem> {
        self.defined.iter().find(|it| it.name == *name).ok_or_else(|| {
            let text = format!("the server has no application '{name}'; add it to [[applications]] in its configuration, and restart its agent");
            problem(Reason::ApplicationUnknown, text)
        })
    }

    fn claim(&self, application: &ApplicationConfig, profile: &Name) -> Result<(), Problem> {
        if !application.is_exclusive() {
            return Ok(());
        }
        let mut users = self.users.lock();
        let user = users.entry(application.name.clone()).or_insert_with(|| profile.clone());
        if user == profile { Ok(()) } else { Err(in_use(&application.name, user)) }
    }

    fn release(&self, profile: &Name) {
        self.users.lock().retain(|_, user| user != profile);
    }
}

fn in_use(application: &Name, user: &Name) -> Problem {
    let text = format!(
        "profile {user} already uses the unit of application '{application}'; use a template unit, such as web@.service, or another server"
    );
    problem(Reason::ApplicationInUse, text)
}

/// No profile's name begins with a dot. Several agents may share `run_dir`.
fn records(config: &ServerConfig, machine_id: &str) -> PathBuf {
    config.vhba.run_dir.join(format!(".applications-{machine_id}"))
}

/// Stops all services and unmounts their file systems, while no agent runs. Returns what failed.
pub async fn stop_applications(config: &ServerConfig) -> Result<Vec<String>, AgentError> {
    if !config.state_dir.exists() {
        return Ok(Vec::new());
    }
    let _lock = lock(&config.state_dir, LINGERS).await?;
    let machine_id = machine_id(&config.state_dir)?;
    if config.vhba.scsi_disks {
        super::holder::remove_abandoned_disks(config, &machine_id).await;
    }
    let records = records(config, &machine_id);
    let stop = async |profile: Name| {
        let mut setup = Setup::load(&records, &profile);
        let departed = match setup.stop().await {
            Ok(()) => setup.unmount().await,
            failed => failed,
        };
        setup.service = None;
        _ = setup.remove().await;
        departed.err().map(|problem| format!("profile {profile}: {}", problem.text))
    };
    Ok(futures::future::join_all(Setup::profiles(&records).into_iter().map(stop)).await.into_iter().flatten().collect())
}
