//! Observes a started service, in a task of its own: its processes and its check. It changes nothing.
//!
//! A failure is blamed on the service only if the profile's disks can be read. The directors notice a silent array
//! later than a check does.

use std::net::IpAddr;
use std::path::PathBuf;
use std::time::{Duration, SystemTime};

use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};
use twinrail_common::status::reason::problem;
use twinrail_proto::grpc::v1::{Problem, Reason};

use super::mounts::{await_disks, probe_disks};
use super::service::{Processes, Service};
use super::{check, survey};
use crate::system::System;

const WHILE_STARTING: Duration = Duration::from_millis(250);
/// The interval at which the processes are checked afterwards.
const WHILE_RUNNING: Duration = Duration::from_secs(2);
/// Without supervision, a script's processes that end this soon after its start are taken to be helpers.
const HELPERS_END_WITHIN: Duration = Duration::from_secs(30);

#[derive(Clone, Debug, PartialEq)]
pub enum Health {
    /// There is no verdict yet. The problem is that of the last check.
    Pending(Option<Problem>),
    Working {
        uid: Option<u32>,
        warning: Option<Problem>,
    },
    Exited(Problem),
    Unresponsive(Problem),
    /// The service cannot be judged, because a disk or systemd does not answer.
    Unknown {
        problem: Problem,
        since: Instant,
    },
}

/// A service, and what is needed to judge it.
pub struct Subject {
    pub service: Service,
    pub logs: PathBuf,
    pub address: Option<IpAddr>,
    pub disks: Vec<PathBuf>,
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
    _task: JoinSet<()>,
}

impl Monitor {
    pub fn start(subject: Subject) -> Self {
        let (sender, health) = watch::channel(Health::Pending(None));
        let now = Instant::now();
        let observer =
            Observer { subject, health: sender, since: now, check_at: now, failures: 0, invocation: None, uid: None };
        let mut task = JoinSet::new();
        task.spawn(observer.run());
        Self { health, _task: task }
    }

    pub fn health(&mut self) -> Health {
        self.health.borrow_and_update().clone()
    }

    pub async fn changed(&mut self) {
        self.health.changed().await.expect("the observer runs until the monitor is dropped");
    }
}

impl Subject {
    /// Whether the service fails its check as often as it may, without pauses, while its disks answer.
    pub async fn is_unresponsive(&self) -> bool {
        let Some(config) = &self.service.config.check else { return false };
        for _ in 0..config.failures {
            if self.check().await.is_ok() || probe_disks(&self.disks).await.is_err() {
                return false;
            }
        }
        true
    }

    /// Whether the script's processes, which have ended, were only helpers of a service that runs elsewhere.
    async fn had_only_helpers(&self) -> bool {
        if self.service.config.check.is_some() {
            return self.check().await.is_ok();
        }
        let age = self.start_time.and_then(|start| start.elapsed().ok());
        !self.is_supervised && (self.is_starting || age.is_some_and(|age| age < HELPERS_END_WITHIN))
    }

    async fn check(&self) -> Result<(), Problem> {
        let config = &self.service.config;
        let Some(check) = &config.check else { return Ok(()) };
        let failed =
            |cause| problem(Reason::CheckFailed, format!("service '{}' fails its check: {cause}", config.name));
        check::run(check, self.address, &self.service.variables()).await.map_err(failed)
    }
}

struct Observer {
    subject: Subject,
    health: watch::Sender<Health>,
    /// The beginning of the wait for a starting service.
    since: Instant,
    check_at: Instant,
    /// The number of consecutive checks that have failed.
    failures: u64,
    /// systemd's ID of the run that is starting.
    invocation: Option<String>,
    uid: Option<u32>,
}

impl Observer {
    async fn run(mut self) {
        self.uid = survey::examine(&self.subject.service.config).await.uid;
        loop {
            match self.observe().await {
                Ok(None) => {}
                Ok(Some(health)) => self.publish(health),
                Err(problem) => {
                    if !matches!(*self.health.borrow(), Health::Unknown { .. }) {
                        self.publish(Health::Unknown { problem, since: Instant::now() });
                    }
                    await_disks(&self.subject.disks).await;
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
        self.subject.is_starting &= !matches!(health, Health::Working { .. });
        self.health.send_if_modified(|last| std::mem::replace(last, health) != *last);
    }

    /// `None`: the last verdict stands.
    async fn observe(&mut self) -> Result<Option<Health>, Problem> {
        let processes = self.subject.service.processes(&self.subject.logs).await?;
        if let Some(how) = self.how_it_ended(&processes).await {
            return self.exited(&how).await;
        }
        // A check notices the failure of a unit without processes, but a kill would still miss them.
        let config = &self.subject.service.config;
        let is_hidden = processes == Processes::None && (config.check.is_none() || config.unit.is_some());
        let warning = is_hidden.then(|| self.subject.service.unmonitored());
        if config.check.is_some() {
            return self.check(warning).await;
        }
        let is_young = self.subject.is_starting && self.since.elapsed() < Duration::from_secs(config.min_uptime_s);
        Ok(Some(if is_young && warning.is_none() {
            Health::Pending(None)
        } else {
            Health::Working { uid: self.uid, warning }
        }))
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
        if matches!(*self.health.borrow(), Health::Exited(_)) {
            return Ok(None);
        }
        let Subject { service, logs, disks, start_time, .. } = &self.subject;
        probe_disks(disks).await?;
        let output = service.last_output(logs, *start_time).await;
        let text = format!("service '{}' has exited: {how}{output}", service.config.name);
        Ok(Some(Health::Exited(problem(Reason::ServiceFailed, text))))
    }

    async fn check(&mut self, warning: Option<Problem>) -> Result<Option<Health>, Problem> {
        let config = &self.subject.service.config;
        let may_still_start = self.subject.is_starting && self.since.elapsed() < Duration::from_secs(config.timeout_s);
        let Some(check) = config.check.as_ref().filter(|_| Instant::now() >= self.check_at) else {
            return Ok(None);
        };
        self.check_at = Instant::now() + Duration::from_secs(check.interval_s);
        let Err(problem) = self.subject.check().await else {
            self.failures = 0;
            return Ok(Some(Health::Working { uid: self.uid, warning }));
        };
        probe_disks(&self.subject.disks).await?;
        self.failures += 1;
        if may_still_start {
            self.check_at = Instant::now();
        }
        Ok(Some(match *self.health.borrow() {
            _ if self.failures >= check.failures && !may_still_start => Health::Unresponsive(problem),
            Health::Working { uid, .. } => Health::Working { uid, warning: Some(problem) },
            _ => Health::Pending(Some(problem)),
        }))
    }
}
