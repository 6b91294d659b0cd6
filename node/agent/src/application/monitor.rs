//! Observes a started service, in a task of its own: its processes and its check. It changes nothing.
//!
//! A failure is blamed on the service only if the profile's disks can be read, and its file systems take writes. The
//! directors notice a silent array later than a check does. While the check itself cannot run, the service is judged by its processes alone.

use std::net::IpAddr;
use std::path::PathBuf;
use std::sync::{Arc, OnceLock};
use std::time::{Duration, SystemTime};

use parking_lot::Mutex;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};
use twinrail_common::clock;
use twinrail_common::status::reason::problem;
use twinrail_failover::application::Health;
use twinrail_proto::grpc::v1::{Problem, Reason};

use super::cgroup::Cgroup;
use super::check::Failure;
use super::diagnosis::CheckResults;
use super::mounts::{Mounted, probe_disks};
use super::report::read_problem;
use super::service::{Processes, Service};
use super::{check, file_systems, listeners, survey};
use crate::state::system::System;

const WHILE_STARTING: Duration = Duration::from_millis(250);
/// The interval at which the processes are checked afterwards.
const WHILE_RUNNING: Duration = Duration::from_secs(2);
/// Without supervision, a script's processes that end this soon after its start are taken to be helpers.
const HELPERS_END_WITHIN: Duration = Duration::from_secs(30);

/// A service, and what is needed to judge it.
pub struct Subject {
    pub service: Service,
    pub logs: PathBuf,
    pub address: Option<IpAddr>,
    /// Reads the services of the server's other profiles.
    pub neighbours: Box<dyn Fn() -> Vec<Service> + Send + Sync>,
    pub mounts: Vec<Mounted>,
    pub start_time: Option<SystemTime>,
    /// It has not been seen working since its last start.
    pub is_starting: bool,
    /// Its script has left processes behind, so their end is a failure.
    pub had_processes: bool,
    /// The profile asks for a restart after a failure.
    pub is_supervised: bool,
    /// Set if the service is the operating system of a diskless server.
    pub system: Option<System>,
}

pub struct Monitor {
    health: watch::Receiver<Health>,
    uid: Arc<OnceLock<u32>>,
    cgroup: Arc<OnceLock<Option<Cgroup>>>,
    results: Arc<Mutex<CheckResults>>,
    _task: JoinSet<()>,
}

impl Monitor {
    pub fn start(subject: Subject) -> Self {
        Self::start_with(subject, Health::Pending(None))
    }

    /// The last verdict stands until there is a new one.
    pub fn restart(&mut self, subject: Subject) {
        *self = Self::start_with(subject, self.health());
    }

    fn start_with(subject: Subject, health: Health) -> Self {
        let (sender, health) = watch::channel(health);
        let now = Instant::now();
        let results = Arc::<Mutex<CheckResults>>::default();
        let cgroup = Arc::<OnceLock<_>>::default();
        let observer = Observer {
            cgroup: cgroup.clone(),
            subject,
            health: sender,
            results: results.clone(),
            since: now,
            check_at: now,
            failures: 0,
            invocation: None,
        };
        let uid = Arc::new(OnceLock::new());
        let mut task = JoinSet::new();
        task.spawn(observer.run(uid.clone()));
        Self { health, uid, cgroup, results, _task: task }
    }

    pub fn health(&mut self) -> Health {
        self.health.borrow_and_update().clone()
    }

    pub fn check_results(&self) -> CheckResults {
        *self.results.lock()
    }

    /// The service's control group, once that has had processes.
    pub fn cgroup(&self) -> Option<Cgroup> {
        self.cgroup.get()?.clone()
    }

    /// The user of the service, if that works.
    pub fn uid(&self) -> Option<u32> {
        self.uid.get().copied().filter(|_| matches!(*self.health.borrow(), Health::Working(_)))
    }

    /// Whether the service counts as working although none of its processes is known.
    pub fn finds_no_process(&self) -> bool {
        let reason = Reason::ServiceUnmonitored.as_str_name();
        matches!(&*self.health.borrow(), Health::Working(Some(warning)) if warning.reason == reason)
    }

    /// Never returns without a monitor.
    pub async fn changed(monitor: Option<&mut Self>) {
        match monitor {
            Some(monitor) => monitor.health.changed().await.expect("the observer runs until the monitor is dropped"),
            None => std::future::pending().await,
        }
    }
}

impl Subject {
    /// Fails if the service fails its check as often as it may, without pauses, while its disks answer.
    pub async fn responds(&self) -> Result<(), Problem> {
        let mut result = Ok(());
        for _ in 0..self.service.config.check.as_ref().map_or(0, |check| check.failures) {
            match self.check().await {
                Err(failure @ Failure::Service(_)) if file_systems::probe(&self.mounts).await.is_ok() => {
                    result = Err(self.describe(&failure));
                }
                _ => return Ok(()),
            }
        }
        result
    }

    /// Whether the script's processes, which have ended, were only helpers of a service that runs elsewhere.
    async fn had_only_helpers(&self) -> bool {
        if self.service.config.check.is_some() {
            return matches!(self.check().await, Ok(()) | Err(Failure::Starting(_)));
        }
        let age = self.start_time.and_then(|start| start.elapsed().ok());
        !self.is_supervised && (self.is_starting || age.is_some_and(|age| age < HELPERS_END_WITHIN))
    }

    async fn check(&self) -> Result<(), Failure> {
        let Some(check) = &self.service.config.check else { return Ok(()) };
        let answered = check::run(check, self.address, &self.service.variables(), &self.service.surroundings())
            .await
            .map_err(|failure| match failure {
                // Nothing else shows that an operating system has booted.
                Failure::Checker(cause) if self.system.is_some() => Failure::Service(cause),
                failure => failure,
            });
        let Some(socket) = answered?.filter(|_| !self.service.network.is_own()) else { return Ok(()) };
        let mut neighbours = (self.neighbours)();
        // The record of a profile that is leaving may still name the same unit.
        neighbours.retain(|other| other.cgroup_name(&self.logs) != self.service.cgroup_name(&self.logs));
        match listeners::neighbour_at(socket, &neighbours, &self.logs).await {
            Some(other) => Err(Failure::Service(format!(
                "the service of profile {other} answers at {socket}; let each service listen only on its profile's addresses"
            ))),
            None => Ok(()),
        }
    }

    fn describe(&self, failure: &Failure) -> Problem {
        let name = &self.service.config.name;
        match failure {
            Failure::Service(cause) => {
                problem(Reason::CheckFailed, format!("service '{name}' fails its check: {cause}"))
            }
            Failure::Starting(cause) => {
                problem(Reason::CheckFailed, format!("service '{name}' is still starting: {cause}"))
            }
            Failure::Checker(cause) => problem(
                Reason::CheckUnusable,
                format!("cannot check service '{name}', so a hang would not be noticed: {cause}"),
            ),
        }
    }
}

struct Observer {
    subject: Subject,
    health: watch::Sender<Health>,
    results: Arc<Mutex<CheckResults>>,
    cgroup: Arc<OnceLock<Option<Cgroup>>>,
    /// The beginning of the wait for a starting service.
    since: Instant,
    check_at: Instant,
    /// The number of consecutive checks that have failed.
    failures: u64,
    /// systemd's ID of the run that is starting.
    invocation: Option<String>,
}

impl Observer {
    async fn run(mut self, uid: Arc<OnceLock<u32>>) {
        if let Some(found) = survey::examine(&self.subject.service.config).await.uid {
            uid.get_or_init(|| found);
        }
        loop {
            match self.observe().await {
                Ok(None) => {}
                Ok(Some(health)) => self.publish(health),
                Err(problem) => {
                    self.results.lock().has_latest_passed = None;
                    if !matches!(*self.health.borrow(), Health::Unknown { .. }) {
                        self.publish(Health::Unknown { problem: read_problem(problem), since: clock::now() });
                    }
                    file_systems::await_answers(&self.subject.mounts).await;
                    self.since = Instant::now();
                    self.failures = 0;
                }
            }
            sleep(self.pause()).await;
        }
    }

    fn pause(&self) -> Duration {
        if self.subject.is_starting && matches!(*self.health.borrow(), Health::Pending(_)) {
            return WHILE_STARTING;
        }
        self.check_at.checked_duration_since(Instant::now()).map_or(WHILE_RUNNING, |left| left.min(WHILE_RUNNING))
    }

    fn publish(&mut self, health: Health) {
        self.subject.is_starting &= !matches!(health, Health::Working(_));
        self.health.send_if_modified(|last| std::mem::replace(last, health) != *last);
    }

    /// `None`: the last verdict stands.
    async fn observe(&mut self) -> Result<Option<Health>, Problem> {
        let processes = self.subject.service.processes(&self.subject.logs).await?;
        if let Some(how) = self.how_it_ended(&processes).await {
            self.results.lock().has_latest_passed = None;
            return self.exited(&how).await;
        }
        if processes != Processes::None && self.cgroup.get().is_none() {
            _ = self.cgroup.set(self.subject.service.present_cgroup(&self.subject.logs).await);
        }
        // A check notices the failure of a unit without processes, but a kill would still miss them.
        let config = &self.subject.service.config;
        let is_hidden = processes == Processes::None && (config.check.is_none() || config.unit.is_some());
        let warning = is_hidden.then(|| self.subject.service.unmonitored());
        if config.check.is_some() {
            return self.check(warning).await;
        }
        Ok(Some(if self.is_young() && warning.is_none() {
            Health::Pending(None)
        } else {
            Health::Working(warning.map(read_problem))
        }))
    }

    fn is_young(&self) -> bool {
        self.subject.is_starting && self.since.elapsed() < Duration::from_secs(self.subject.service.config.min_uptime_s)
    }

    async fn how_it_ended(&mut self, processes: &Processes) -> Option<String> {
        match processes {
            _ if self.subject.system.as_ref().is_some_and(|system| !system.is_running()) => {
                Some("the system has shut down".to_owned())
            }
            Processes::Ended(how) => Some(how.clone()),
            Processes::Running { invocation } => {
                let is_another = self.invocation.get_or_insert_with(|| invocation.clone()) != invocation;
                (is_another && self.subject.is_starting).then(|| "systemd had to restart it".to_owned())
            }
            Processes::None if self.subject.had_processes => {
                self.subject.had_processes = !self.subject.had_only_helpers().await;
                self.subject.had_processes.then(|| "none of its processes is left".to_owned())
            }
            Processes::None => None,
        }
    }

    async fn exited(&self, how: &str) -> Result<Option<Health>, Problem> {
        let reason = Reason::ServiceFailed;
        if matches!(&*self.health.borrow(), Health::Failed(known) if known.reason == reason.as_str_name()) {
            return Ok(None);
        }
        let Subject { service, logs, mounts, start_time, .. } = &self.subject;
        file_systems::probe(mounts).await?;
        let output = service.last_output(logs, *start_time).await;
        let text = format!("service '{}' has exited: {how}{output}", service.config.name);
        Ok(Some(Health::Failed(read_problem(problem(reason, text)))))
    }

    async fn check(&mut self, warning: Option<Problem>) -> Result<Option<Health>, Problem> {
        let config = &self.subject.service.config;
        let may_still_start = self.subject.is_starting && self.since.elapsed() < Duration::from_secs(config.timeout_s);
        let Some(check) = config.check.as_ref().filter(|_| Instant::now() >= self.check_at) else {
            return Ok(None);
        };
        self.check_at = Instant::now() + Duration::from_secs(check.interval_s);
        let began = Instant::now();
        let result = self.subject.check().await;
        self.results.lock().note_run(result.is_ok(), began.elapsed());
        let Err(failure) = result else {
            self.failures = 0;
            return Ok(Some(Health::Working(warning.map(read_problem))));
        };
        let problem = read_problem(self.subject.describe(&failure));
        if may_still_start {
            self.check_at = Instant::now();
        }
        match failure {
            Failure::Checker(_) if self.is_young() => return Ok(Some(Health::Pending(None))),
            Failure::Checker(_) => return Ok(Some(Health::Working(Some(problem)))),
            Failure::Starting(_) => {
                // The timeout of a start counts from the last such answer.
                self.since = Instant::now();
                self.failures = 0;
                return Ok(Some(Health::Pending(Some(problem))));
            }
            Failure::Service(_) => {}
        }
        self.failures += 1;
        let has_failed = self.failures >= check.failures && !may_still_start;
        // A write would slow a start down, whose check fails several times a second.
        if has_failed {
            file_systems::probe(&self.subject.mounts).await?;
        } else {
            probe_disks(&file_systems::devices(&self.subject.mounts)).await?;
        }
        Ok(Some(match *self.health.borrow() {
            _ if has_failed => Health::Failed(problem),
            Health::Working(_) => Health::Working(Some(problem)),
            _ => Health::Pending(Some(problem)),
        }))
    }
}
