//! One profile's task. It observes the host, and performs the actions of [`twinrail_failover::application`], which
//! makes all decisions.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use tokio::sync::watch;
use tokio::time::sleep;
use twinrail_common::clock;
use twinrail_common::status::reason::problem;
use twinrail_failover::Moment;
use twinrail_failover::application::{self, Action, CHECK_EVERY, Goal, Host, Outcome, Progress, Record, Supervisor};
use twinrail_proto::domain::Name;
use twinrail_proto::grpc::internal::v1::ApplicationUsage;
use twinrail_proto::grpc::v1::{ApplicationStatus, Problem, Reason};

use super::boot_record::BootRecord;
use super::diagnosis::Diagnosis;
use super::formatting::{Unclaimed, format_blank_disks};
use super::growth::Growth;
use super::logbook::Logbook;
use super::monitor::Monitor;
use super::network::Network;
use super::plan::{Devices, Granted, Plan};
use super::probes::Probes;
use super::report::{Findings, Reported, read_problem};
use super::service::Service;
use super::setup::Setup;
use super::surroundings::Surroundings;
use super::{Shared, addresses, file_systems, units, volumes, writers};
use crate::state::system::System;

#[derive(Clone, Debug, PartialEq)]
pub enum Wanted {
    /// This agent has had no assignment yet.
    Unknown,
    Here(Box<Situation>),
    Gone,
}

#[derive(Clone, Debug, PartialEq)]
pub struct Situation {
    pub plan: Plan,
    pub devices: Devices,
    pub granted: Option<Granted>,
    /// The number of times that a device has become missing.
    pub outages: u64,
    /// The dependencies that are not running.
    pub awaited: Vec<Name>,
}

pub struct Performer {
    profile: Name,
    shared: Arc<Shared>,
    setup: Setup,
    boot_record: BootRecord,
    probes: Probes,
    monitor: Option<Monitor>,
    /// The last plan, and the number of plans before it.
    plan: Option<Plan>,
    version: u64,
    /// The addresses that the service gets: those of the plan that were not refused.
    addresses: Vec<String>,
    findings: Findings,
    diagnosis: Diagnosis,
    growth: Growth,
    logbook: Arc<Logbook>,
    reports: watch::Sender<Option<Reported>>,
}

impl Performer {
    pub fn new(profile: Name, shared: Arc<Shared>, reports: watch::Sender<Option<Reported>>) -> Self {
        let mut setup = Setup::load(&shared.records, &profile);
        let boot_record = BootRecord::load(&shared.state_dir, &profile);
        if setup.record == Record::default() {
            setup.record = boot_record.stored;
        }
        setup.adopt(|name| shared.catalog.get(name));
        let logbook = shared.logbooks.open(&profile, &shared.records);
        if let Some(service) = &setup.service {
            logbook.follow_unit(service.config.unit_for(&profile), setup.start_time.unwrap_or_else(SystemTime::now));
            logbook.note("the agent has restarted; its earlier steps are in its own log");
            _ = shared.claim(&service.config, &profile);
        }
        shared.set_awaited_disks(&profile, setup.mount_sources().collect());
        Self {
            profile,
            shared,
            setup,
            boot_record,
            probes: Probes::default(),
            monitor: None,
            plan: None,
            version: 0,
            addresses: Vec::new(),
            findings: Findings::default(),
            diagnosis: Diagnosis::default(),
            growth: Growth::default(),
            logbook,
            reports,
        }
    }

    /// Returns when the profile has left and everything is undone.
    pub async fn run(mut self, mut receiver: watch::Receiver<Wanted>) {
        let shared = self.shared.clone();
        let profile = self.profile.clone();
        let mut supervisor = Supervisor::new(self.setup.record);
        let mut outcome = Outcome::Done;
        // What was wanted when the round began. A change since then must end the rest at once.
        let mut at_round_start = None;
        loop {
            let wanted = receiver.borrow_and_update().clone();
            let (goal, situation) = match &wanted {
                Wanted::Unknown => (application::Wanted::Unknown, None),
                Wanted::Here(situation) => (application::Wanted::Here(self.goal(&situation.plan)), Some(&**situation)),
                Wanted::Gone => (application::Wanted::Gone, None),
            };
            self.follow_definition(situation);
            let host = self.observe(situation);
            let action = supervisor.next(outcome, goal, &host, clock::now());
            self.setup.keep_record(supervisor.record());
            self.boot_record.keep(supervisor.record());
            self.monitor.take_if(|_| !supervisor.is_monitoring());
            self.publish(&supervisor, action, situation);
            self.logbook.note_action(action, host.service.is_some());
            let has_changed = *at_round_start.get_or_insert_with(|| wanted.clone()) != wanted;
            let work = async {
                match action {
                    Action::Rest(_) if has_changed => {}
                    Action::Rest(until) => self.rest(until, &mut receiver, situation, &host).await,
                    _ => return self.perform(action, situation).await.unwrap_or_else(failed),
                }
                at_round_start = None;
                Outcome::Done
            };
            outcome = tokio::select! {
                biased;
                () = shared.permits.expired(&profile), if action.is_interruptible() => {
                    tracing::error!(%profile, "no director with a quorum has renewed the permit; stopping the service");
                    Outcome::Interrupted
                }
                outcome = work => outcome,
            };
            if action == Action::Leave {
                break;
            }
        }
        self.remove_own_network();
        shared.awaited_disks.lock().remove(&profile);
        shared.usages.remove(&profile);
        drop(receiver);
        shared.news.notify_one();
    }

    fn goal(&mut self, plan: &Plan) -> Goal {
        if self.plan.as_ref() != Some(plan) {
            self.plan = Some(plan.clone());
            self.version += 1;
            self.findings = Findings::default();
            if self.setup.service.is_none() && !plan.stopped {
                self.shared.release(&self.profile);
            }
        }
        self.setup.note_plan(plan);
        plan.goal(self.version)
    }

    fn remove_own_network(&self) {
        let network = &Network::own(&self.shared.records, &self.profile);
        Surroundings { network, mount_dir: &self.shared.mount_dir, profile: &self.profile, original: None }.remove();
    }

    /// A changed check applies to a service that is already running.
    fn follow_definition(&mut self, situation: Option<&Situation>) {
        if let Some(Situation { plan, .. }) = situation
            && self.setup.adopt(|name| self.shared.catalog.get(name))
            && let Some(monitor) = &mut self.monitor
            && let Some(subject) = self.setup.subject(plan, self.shared.system.as_ref())
        {
            monitor.restart(subject);
        }
    }

    fn observe(&mut self, situation: Option<&Situation>) -> Host {
        let system = self.shared.system.as_ref();
        let health = self.monitor.as_mut().map(Monitor::health);
        if self.monitor.as_ref().is_some_and(Monitor::finds_no_process) {
            self.setup.forget_processes();
        }
        self.findings.uid = self.monitor.as_ref().and_then(Monitor::uid).or(self.findings.uid);
        let host = Host {
            service: self.setup.service.as_ref().map(Service::timeouts),
            health,
            permit_is_held: self.shared.permits.in_use(&self.profile).is_some(),
            is_diskless: system.is_some(),
            wants_reboot: system.is_some_and(System::wants_reboot),
            ..Host::default()
        };
        let Some(Situation { plan, devices, granted: _, outages, awaited }) = situation else { return host };
        Host {
            outage: devices.missing.clone().map(read_problem),
            outages: *outages,
            disk_errors: devices.errors,
            awaited: awaited.clone(),
            has_addresses: self.setup.has_addresses(plan),
            has_mounts: self.setup.has_mounts(plan),
            is_outdated: self.setup.is_outdated(plan, devices),
            permit_allows_start: self.shared.permits.allows_start(&self.profile, plan.bound_since),
            ..host
        }
    }

    fn publish(&mut self, supervisor: &Supervisor, action: Action, situation: Option<&Situation>) {
        if let Some(Situation { plan, devices, .. }) = situation {
            let absent = plan.mounts.iter().filter(|(name, _)| !devices.nodes.contains_key(*name));
            let awaited = self.setup.mount_sources().chain(absent.map(|(_, disk)| disk.source()));
            self.shared.set_awaited_disks(&self.profile, awaited.collect());
        }
        let Some((plan, report)) = self.plan.clone().zip(supervisor.report()) else { return };
        let diagnosis = self.diagnose(&plan, &report.progress);
        let reported = Reported { plan, report, findings: self.findings.clone(), diagnosis };
        let before = self.reports.borrow().clone();
        reported.log(&self.profile, before.as_ref(), action);
        if before.as_ref() != Some(&reported) {
            let logged = before.as_ref().map(Reported::lines).unwrap_or_default();
            reported.lines().into_iter().filter(|line| !logged.contains(line)).for_each(|line| self.logbook.note(line));
            self.reports.send_replace(Some(reported));
            self.shared.news.notify_one();
        }
    }

    fn diagnose(&mut self, plan: &Plan, progress: &Progress) -> ApplicationStatus {
        let goal = plan.goal(self.version);
        self.diagnosis.note_state(&goal, progress.state(), progress.failure());
        let results = self.monitor.as_ref().map(Monitor::check_results).unwrap_or_default();
        let usage = ApplicationUsage {
            checks: results.runs,
            check_us: results.duration.as_micros() as u64,
            file_systems: self.diagnosis.file_systems.sizes().collect(),
            ..ApplicationUsage::default()
        };
        self.shared.usages.set(&self.profile, self.monitor.as_ref().and_then(Monitor::cgroup), usage);
        let config = plan.service.as_ref().and_then(|name| self.shared.application(name).ok());
        let check =
            config.map(|config| self.diagnosis.check(config.check.as_ref().map(|check| check.interval_s), results));
        let mut status = ApplicationStatus { check, ..self.diagnosis.status(&goal) };
        status.warnings.extend(self.growth.problems(plan, self.setup.mounts()));
        status
    }

    async fn rest(
        &mut self,
        until: Moment,
        receiver: &mut watch::Receiver<Wanted>,
        situation: Option<&Situation>,
        host: &Host,
    ) {
        let plan = situation.map(|situation| &situation.plan);
        if plan.is_some() {
            // A failure is reported by the next arrival.
            _ = self.setup.keep_addresses();
        }
        // An outage of the vNICs explains any silence.
        let is_connected = situation.is_some_and(|it| it.devices.missing.is_none() && !it.devices.lacks_lan);
        self.diagnosis.gateways.watch(if is_connected { self.setup.configured_nics() } else { Vec::new() });
        let is_in_use = self.setup.service.as_ref().is_some_and(|service| service.network.is_own());
        if plan.is_some_and(|plan| !plan.network.is_own()) && !is_in_use {
            self.remove_own_network();
        }
        self.logbook.collect_output();
        let lacks_permit = plan.is_some_and(|plan| plan.needs_permit && !host.permit_allows_start);
        let bound_since = plan.map_or(0, |plan| plan.bound_since);
        tokio::select! {
            Ok(()) = receiver.changed() => {}
            () = self.shared.permits.granted(&self.profile, bound_since), if lacks_permit => {}
            () = Monitor::changed(self.monitor.as_mut()) => {}
            () = clock::sleep_until(Some(until)) => {}
        }
    }

    async fn perform(&mut self, action: Action, situation: Option<&Situation>) -> Result<Outcome, Problem> {
        let here = || situation.expect("only a profile that is here needs this action");
        if action.changes_application() {
            self.shared.freezes.interrupt(&self.profile);
        }
        match action {
            Action::Rest(_) | Action::Leave => {}
            Action::Pause => sleep(CHECK_EVERY).await,
            Action::HoldPermit => self.shared.permits.begin_use(&self.profile, here().plan.bound_since),
            Action::ReleasePermit => {
                self.shared.permits.end_use(&self.profile);
                self.shared.set_problems(self.profile.as_str(), Vec::new());
                self.shared.news.notify_one();
            }
            Action::Fence => self.fence().await?,
            Action::RemoveAddresses => self.setup.remove_addresses().await,
            Action::Remove { kill_after } => self.remove(kill_after).await,
            Action::CheckMounts => {
                self.setup.mount_fault().await.map_or(Ok(()), Err)?;
                self.diagnosis.file_systems.check(self.setup.mounts()).await;
            }
            Action::CheckDisks => {
                file_systems::probe(&self.setup.mounts().values().cloned().collect::<Vec<_>>()).await?
            }
            Action::CheckService => {
                if let Some(subject) = self.setup.subject(&here().plan, self.shared.system.as_ref()) {
                    subject.responds().await?;
                }
            }
            Action::StopUnmanaged => self.stop_unmanaged_unit(&here().plan).await?,
            Action::ConfigureAddresses => return self.configure_addresses(here()).await,
            Action::Mount => return self.mount(here()).await,
            Action::Start => self.start(&here().plan).await?,
            Action::Monitor => {
                let subject = self.setup.subject(&here().plan, self.shared.system.as_ref());
                self.monitor = Some(Monitor::start(subject.expect("only a started service is monitored")));
            }
            Action::Stop { kill_after } => {
                let name = self.setup.service.as_ref().map(|service| service.config.name.clone());
                self.setup.stop(kill_after).await?;
                if name != here().plan.service {
                    self.shared.release(&self.profile);
                }
            }
            Action::DropMounts => self.setup.drop_outdated_mounts(&here().plan, &here().devices).await,
            Action::Unmount => self.setup.unmount().await?,
        }
        Ok(Outcome::Done)
    }

    async fn fence(&mut self) -> Result<(), Problem> {
        let Some(permit) = self.shared.permits.in_use(&self.profile) else { return Ok(()) };
        self.setup.stop_or_kill(permit.kill_at()).await.inspect_err(|cause| {
            let text = format!(
                "profile {} may be running without a permit: {}; fix its stop, or reboot",
                self.profile, cause.text
            );
            self.shared.set_problems(self.profile.as_str(), vec![problem(Reason::StopFailed, text)]);
            self.shared.news.notify_one();
        })
    }

    async fn remove(&mut self, kill_after: Option<Duration>) {
        if self.setup.service.is_some() {
            tracing::warn!(profile = %self.profile, "stopping the service of a profile that has left this server");
        }
        if let Err(problem) = self.setup.remove(kill_after).await {
            tracing::error!(profile = %self.profile, "{}; end its processes by hand", problem.text);
        }
        self.shared.release(&self.profile);
    }

    /// A unit that another profile uses is reported by the start.
    async fn stop_unmanaged_unit(&self, plan: &Plan) -> Result<(), Problem> {
        let application = plan.service.as_ref().and_then(|name| self.shared.application(name).ok());
        match application.filter(|application| self.shared.claim(application, &self.profile).is_ok()) {
            Some(application) => units::stop_unmanaged(&application, &self.profile).await,
            None => Ok(()),
        }
    }

    async fn configure_addresses(&mut self, Situation { plan, granted, .. }: &Situation) -> Result<Outcome, Problem> {
        let mut usable = plan.clone();
        let mut refusal = None;
        if let Some(granted) = granted {
            let probed = self.probes.sort(plan, &granted.claims, &self.setup).await;
            self.findings.addresses = Some(probed.free);
            if probed.awaits_claim {
                return Ok(Outcome::AwaitsClaim);
            }
            usable = probed.plan;
            refusal = probed.refusal;
        }
        // This also repairs its loopback device.
        plan.network.create().map_err(|cause| problem(Reason::AddressFailed, cause))?;
        let mut configured = Ok(());
        if !self.setup.has_addresses(&usable) {
            let rails = self.shared.rails.lock().clone();
            configured = self.setup.configure_addresses(&usable, &rails).await;
        }
        let configured = configured.and(self.setup.keep_addresses());
        let addresses = usable.nics.iter().flat_map(|nic| &nic.addresses);
        self.addresses = addresses.map(|address| address.ip().to_string()).collect();
        let has_some =
            || if configured.is_ok() { !usable.nics.is_empty() } else { usable.nics.iter().any(addresses::has_any) };
        match refusal.or(configured.clone().err()) {
            Some(failure) if has_some() => Ok(Outcome::Partly(read_problem(failure))),
            Some(failure) => Err(failure),
            None => Ok(Outcome::Done),
        }
    }

    async fn mount(&mut self, Situation { plan, devices, granted, .. }: &Situation) -> Result<Outcome, Problem> {
        if self.shared.is_diskless() && plan.mounts.values().any(|disk| !disk.is_root) {
            let text = "a diskless server mounts nothing; remove the profile's mounts, and use the system's /etc/fstab";
            return Err(problem(Reason::MountFailed, text.to_owned()));
        }
        let recorded = granted.as_ref().and_then(|granted| granted.volumes.as_deref());
        volumes::check_luns(plan, devices, recorded.unwrap_or_default()).await?;
        if let Some(granted) = granted
            && let Some(Unclaimed { disks, refusal }) =
                format_blank_disks(plan, devices, granted, &self.logbook, |mount| self.setup.has_mount(mount)).await?
        {
            self.findings.disks = Some(disks);
            return refusal.map_or(Ok(Outcome::AwaitsClaim), Err);
        }
        let mounts = self.setup.examine(plan, devices, recorded.unwrap_or_default(), &self.mount_directory()).await?;
        if let Some(granted) = granted {
            let new = recorded.map(|recorded| volumes::unrecorded(&mounts, recorded)).transpose()?.unwrap_or_default();
            self.findings.disks = (mounts.len() == plan.mounts.len()).then(|| writers::claims(&mounts));
            self.findings.new_volumes = new.values().cloned().collect();
            writers::check(&mounts, granted)?;
            if writers::unclaimed(&mounts, granted).chain(new.keys()).any(|name| !self.setup.has_mount(name)) {
                return Ok(Outcome::AwaitsClaim);
            }
        }
        self.setup.mount(&mounts).await?;
        self.growth.follow(plan, self.setup.mounts(), &self.logbook).await;
        Ok(Outcome::Done)
    }

    async fn start(&mut self, plan: &Plan) -> Result<(), Problem> {
        let name = plan.service.as_ref().expect("only a profile with a service is started");
        self.shared.catalog.reload().await;
        let config = self.shared.application(name)?;
        self.shared.claim(&config, &self.profile)?;
        self.logbook.follow_unit(config.unit_for(&self.profile), SystemTime::now());
        let service = Service {
            config,
            profile: self.profile.clone(),
            mount_directory: self.mount_directory(),
            addresses: self.addresses.join(" "),
            original: plan.original.clone(),
            cgroup: None,
            network: plan.network.clone(),
            network_id: None,
            memory_limit: plan.memory_limit,
            is_steered: !plan.network.is_own() && !self.shared.is_diskless(),
        };
        self.setup.start(service).await
    }

    fn mount_directory(&self) -> PathBuf {
        self.shared.mount_dir.join(self.profile.as_str())
    }
}

fn failed(problem: Problem) -> Outcome {
    Outcome::Failed(read_problem(problem))
}
