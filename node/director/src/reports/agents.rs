//! The streams of the attached agents, and the state of their devices.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use parking_lot::Mutex;
use tokio::sync::{Notify, mpsc, oneshot};
use tonic::Status;
use twinrail_common::clock;
use twinrail_common::status::reason::reason_of;
use twinrail_common::upgrade::has_own_networks;
use twinrail_control::ServerPath;
use twinrail_failover::Moment;
use twinrail_failover::spares::{Defined, Offer};
use twinrail_proto::domain::{
    AdapterId, CaStep, Digests, Epoch, Grade, MAX_DIGEST_NAME, MAX_DIGESTS, Name, Prepared, Rail, Revision,
};
use twinrail_proto::grpc::convert::read_path_grades;
use twinrail_proto::grpc::internal::v1::device_report::Device;
use twinrail_proto::grpc::internal::v1::inspect_server_response::Contact;
use twinrail_proto::grpc::internal::v1::{
    Activity, ApplicationReport, CaProgress, DefinedApplication, DeviceReport, DirectorMessage, Inspection,
    InspectionResult, Lun, PathReport, PreparedReport, QosReport,
};
use twinrail_proto::grpc::v1::{Carrier, PathQuality, Problem, Reason};
use twinrail_security::Seconds;
use twinrail_status::luns::VhbaReport;
use twinrail_status::observed::Cause;
use twinrail_status::verdict;

/// The stream to an agent. It does not keep the stream open.
type Outgoing = mpsc::WeakSender<Result<DirectorMessage, Status>>;

const LONGEST_VERSION: usize = 64;

#[derive(Default)]
pub struct AgentHub {
    agents: Mutex<BTreeMap<Name, Attached>>,
    sessions: AtomicU64,
    inspections: AtomicU64,
    /// When each server reported a shutdown, until an agent of it attaches again.
    shutdowns: Mutex<BTreeMap<Name, Moment>>,
    /// The dependencies that were running at the last check. Assignments use this, so that no change goes unsent.
    pub(crate) running_dependencies: Mutex<BTreeSet<Name>>,
    /// Likewise: the LANs whose port on this director is down.
    pub(crate) lost_lans: Mutex<BTreeSet<Name>>,
}

/// One agent's stream, and its last reports.
#[derive(Default)]
struct Attached {
    session: u64,
    wake: Arc<Notify>,
    followed: (Revision, Epoch),
    devices: BTreeMap<AdapterId, verdict::Device>,
    vhbas: BTreeMap<AdapterId, VhbaReport>,
    carriers: BTreeMap<AdapterId, Carrier>,
    qos: QosReport,
    paths: Vec<ServerPath>,
    /// Of the paths that are up, by director.
    qualities: BTreeMap<Name, [Option<PathQuality>; 2]>,
    problems: Vec<Problem>,
    version: String,
    watchdog: String,
    rail_mbps: Option<u32>,
    offer: Offer,
    activity: Activity,
    applications: Vec<ApplicationReport>,
    prepared: Vec<PreparedReport>,
    outgoing: Option<Outgoing>,
    /// By the number of the inspection.
    awaited: BTreeMap<u64, oneshot::Sender<InspectionResult>>,
    /// None: the agent has no certificate.
    certificate_ends: Option<Seconds>,
    ca_progress: Option<CaProgress>,
}

impl Attached {
    fn ca_step(&self, fingerprint: &str) -> Option<CaStep> {
        CaStep::from_number(self.ca_progress.as_ref().filter(|progress| progress.fingerprint == fingerprint)?.step)
    }
}

impl AgentHub {
    /// Makes the agents of these servers hear the newest assignment; `None`: of all servers.
    pub fn notify(&self, servers: Option<&BTreeSet<Name>>) {
        for (name, agent) in self.agents.lock().iter() {
            if servers.is_none_or(|servers| servers.contains(name)) {
                agent.wake.notify_one();
            }
        }
    }

    pub fn set_lost_lans(&self, lans: BTreeSet<Name>) {
        if std::mem::replace(&mut *self.lost_lans.lock(), lans.clone()) != lans {
            self.notify(None);
        }
    }

    pub fn servers(&self) -> Vec<Name> {
        self.agents.lock().keys().cloned().collect()
    }

    /// Drops the message if the agent is not attached, or has not read the previous ones.
    pub fn try_send(&self, server: &Name, message: DirectorMessage) {
        let sender = self.agents.lock().get(server).and_then(|agent| agent.outgoing.as_ref()?.upgrade());
        if let Some(sender) = sender {
            _ = sender.try_send(Ok(message));
        }
    }

    pub fn attached(&self, server: &Name) -> bool {
        self.agents.lock().contains_key(server)
    }

    pub fn shut_down_at(&self, server: &Name) -> Option<Moment> {
        self.shutdowns.lock().get(server).copied()
    }

    /// `None`: its agent is not attached.
    pub fn activity(&self, server: &Name) -> Option<Activity> {
        self.agents.lock().get(server).map(|agent| agent.activity)
    }

    pub fn shutting_down(&self) -> BTreeSet<Name> {
        let agents = self.agents.lock();
        agents
            .iter()
            .filter(|(_, agent)| agent.activity == Activity::ShuttingDown)
            .map(|(name, _)| name.clone())
            .collect()
    }

    /// Whether the server has begun or completed a shutdown.
    pub fn is_leaving(&self, server: &Name) -> bool {
        self.activity(server) == Some(Activity::ShuttingDown) || self.shut_down_at(server).is_some()
    }

    /// Whether the server's agent is attached without a certificate.
    pub fn is_open(&self, server: &Name) -> bool {
        self.agents.lock().get(server).is_some_and(|it| it.certificate_ends.is_none())
    }

    /// When the certificate of each attached server ends.
    pub fn certificates(&self) -> Vec<(Name, Seconds)> {
        self.agents.lock().iter().filter_map(|(server, it)| Some((server.clone(), it.certificate_ends?))).collect()
    }

    /// Empty if the agent is not attached.
    pub fn version(&self, server: &Name) -> String {
        self.agents.lock().get(server).map(|agent| agent.version.clone()).unwrap_or_default()
    }

    pub fn watchdog(&self, server: &Name) -> String {
        self.agents.lock().get(server).map(|agent| agent.watchdog.clone()).unwrap_or_default()
    }

    /// A server is not trusted to write to the operator's terminal, so only printable characters are kept.
    pub(crate) fn on_version(&self, server: &Name, session: u64, version: &str) {
        let printable = version.chars().filter(char::is_ascii_graphic).take(LONGEST_VERSION);
        self.update(server, session, |agent| {
            agent.version = printable.collect();
            agent.offer.lacks_own_networks = !has_own_networks(version);
        });
    }

    pub(crate) fn on_defined(&self, server: &Name, session: u64, defined: &[DefinedApplication]) {
        self.update(server, session, |agent| agent.offer.applications = read_defined(defined));
    }

    /// The server's applications and devices. None: it is not attached.
    pub fn offer(&self, server: &Name) -> Option<Offer> {
        self.agents.lock().get(server).map(|agent| agent.offer.clone())
    }

    /// `None`: they are not known.
    pub fn digests(&self, server: &Name, application: &Name) -> Option<Digests> {
        Some(self.agents.lock().get(server)?.offer.applications.get(application)?.digests.clone())
            .filter(|found| !found.is_empty())
    }

    pub fn memory(&self, server: &Name) -> Option<u64> {
        self.agents.lock().get(server)?.offer.memory
    }

    /// The agent's last report on the application of the profile, by the name that the server knows.
    pub fn application(&self, server: &Name, profile: &Name) -> Option<ApplicationReport> {
        self.agents.lock().get(server)?.applications.iter().find(|it| it.profile == profile.as_str()).cloned()
    }

    /// The last report of a live move's target.
    pub fn prepared(&self, Prepared { server, since }: &Prepared) -> Option<PreparedReport> {
        self.agents.lock().get(server)?.prepared.iter().find(|it| it.bound_since == since.0).cloned()
    }

    pub(crate) fn on_certificate(&self, server: &Name, session: u64, ends: Seconds) {
        self.update(server, session, |agent| agent.certificate_ends = Some(ends));
    }

    /// The step that the server has completed in the rotation to this CA.
    pub fn ca_step(&self, server: &Name, fingerprint: &str) -> Option<CaStep> {
        self.agents.lock().get(server)?.ca_step(fingerprint)
    }

    /// Sends their assignments to the agents that have not completed this step, if those have changed.
    pub fn wake_lagging(&self, fingerprint: &str, step: CaStep) {
        let agents = self.agents.lock();
        agents
            .values()
            .filter(|agent| agent.ca_step(fingerprint) < Some(step))
            .for_each(|agent| agent.wake.notify_one());
    }

    /// The highest revision and epoch that servers have followed, among those that refuse their assignments as too old.
    pub fn followed(&self) -> Option<(Revision, Epoch)> {
        let agents = self.agents.lock();
        let followed = agents.values().map(|it| it.followed);
        followed.reduce(|one, other| (one.0.max(other.0), one.1.max(other.1))).filter(|(revision, _)| revision.0 > 0)
    }

    pub fn device(&self, server: &Name, adapter: AdapterId) -> verdict::Device {
        self.agents.lock().get(server).and_then(|agent| agent.devices.get(&adapter).cloned()).unwrap_or_default()
    }

    /// The problems that the server's agent reported.
    pub fn problems(&self, server: &Name) -> Vec<Problem> {
        self.agents.lock().get(server).map(|agent| agent.problems.clone()).unwrap_or_default()
    }

    /// The server's queues. The texts of the problems name the server.
    pub fn qos(&self, server: &Name) -> QosReport {
        let mut report = self.agents.lock().get(server).map(|agent| agent.qos.clone()).unwrap_or_default();
        for problem in &mut report.not_enforced {
            problem.text = format!("server {server}: {}", problem.text.replace(char::is_control, "?"));
        }
        report
    }

    /// The speed of the server's slower rail, as its agent reported it.
    pub fn rail_mbps(&self, server: &Name) -> Option<u32> {
        self.agents.lock().get(server)?.rail_mbps
    }

    /// The paths that the server's agent reported.
    pub fn paths(&self, server: &Name) -> Vec<ServerPath> {
        self.agents.lock().get(server).map(|agent| agent.paths.clone()).unwrap_or_default()
    }

    pub fn path_quality(&self, server: &Name, director: &Name, rail: Rail) -> Option<PathQuality> {
        self.agents.lock().get(server)?.qualities.get(director)?[rail.index()]
    }

    /// Each server and director between which the port for disks is blocked on all paths that are up.
    pub fn blocked_disk_ports(&self) -> Vec<(Name, Name)> {
        let is_blocked = |quality: &PathQuality| read_path_grades(quality).disk_port == Grade::Blocked;
        let mut pairs = Vec::new();
        for (server, agent) in self.agents.lock().iter() {
            let blocked = agent.qualities.iter().filter(|(_, rails)| rails.iter().flatten().all(is_blocked));
            pairs.extend(blocked.map(|(director, _)| (server.clone(), director.clone())));
        }
        pairs
    }

    /// Sends an inspection to the server's agent and waits for the result. The caller sets the timeout.
    pub async fn inspect(&self, server: &Name, inspection: Inspection) -> Result<InspectionResult, Contact> {
        let (number, (sender, result)) = (self.inspections.fetch_add(1, Ordering::Relaxed), oneshot::channel());
        let outgoing = {
            let mut agents = self.agents.lock();
            let agent = agents.get_mut(server).ok_or(Contact::Recent)?;
            let outgoing = agent.outgoing.as_ref().and_then(Outgoing::upgrade).ok_or(Contact::Recent)?;
            agent.awaited.retain(|_, it| !it.is_closed());
            agent.awaited.insert(number, sender);
            outgoing
        };
        let inspection = Some(Inspection { number, ..inspection });
        outgoing.send(Ok(DirectorMessage { inspection, ..Default::default() })).await.map_err(|_| Contact::Recent)?;
        drop(outgoing);
        result.await.map_err(|_| Contact::Recent)
    }

    pub(crate) fn on_inspected(&self, server: &Name, session: u64, result: InspectionResult) {
        self.update(server, session, |agent| {
            if let Some(waiter) = agent.awaited.remove(&result.number) {
                _ = waiter.send(result);
            }
        });
    }

    /// The vHBAs whose commands wait on their servers, for a director or for a LUN.
    pub fn held_vhbas(&self) -> BTreeSet<AdapterId> {
        let agents = self.agents.lock();
        let vhbas = agents.values().flat_map(|agent| &agent.vhbas);
        vhbas.filter(|(_, report)| report.path.held > 0).map(|(id, _)| *id).collect()
    }

    /// What the server's agent said of this vHBA.
    pub fn vhba(&self, server: &Name, adapter: AdapterId) -> Option<VhbaReport> {
        self.agents.lock().get(server)?.vhbas.get(&adapter).cloned()
    }

    /// The LUNs with the same designator and size, each with its server and vHBA.
    pub fn vhbas_with(&self, lun: &Lun) -> Vec<(Name, AdapterId, Lun)> {
        let is_same = |other: &&Lun| other.identity == lun.identity && other.octets == lun.octets;
        let mut found = Vec::new();
        for (server, agent) in self.agents.lock().iter() {
            for (&adapter, report) in &agent.vhbas {
                found.extend(report.luns.iter().find(is_same).map(|other| (server.clone(), adapter, other.clone())));
            }
        }
        found
    }

    /// What carries this vNIC's frames, as the server's agent said.
    pub fn carrier(&self, server: &Name, adapter: AdapterId) -> Option<Carrier> {
        self.agents.lock().get(server)?.carriers.get(&adapter).cloned()
    }

    /// Returns the number of the new session, and what wakes its stream.
    pub(crate) fn attach(&self, server: &Name, outgoing: Outgoing) -> (u64, Arc<Notify>) {
        let mut agents = self.agents.lock();
        let (session, wake) = (self.sessions.fetch_add(1, Ordering::Relaxed), Arc::new(Notify::new()));
        wake.notify_one();
        self.shutdowns.lock().remove(server);
        agents.insert(
            server.clone(),
            Attached { session, wake: wake.clone(), outgoing: Some(outgoing), ..Attached::default() },
        );
        (session, wake)
    }

    /// Does nothing if a newer session has taken the place of this one.
    pub(crate) fn detach(&self, server: &Name, session: u64) {
        let mut agents = self.agents.lock();
        if agents.get(server).is_some_and(|agent| agent.session == session) {
            agents.remove(server);
        }
    }

    pub(crate) fn on_paths(&self, server: &Name, session: u64, report: &PathReport) {
        let followed = (Revision(report.followed_revision), Epoch(report.followed_epoch));
        self.update(server, session, |agent| {
            agent.followed = followed;
            agent.paths = server_paths(report);
            agent.qualities.clear();
            for path in report.paths.iter().filter(|path| path.quality.is_some() && path.rail < 2) {
                let Ok(director) = path.director.parse() else { continue };
                agent.qualities.entry(director).or_default()[path.rail as usize] = path.quality;
            }
        });
    }

    /// Each report is complete: a device that it does not name is not there.
    pub(crate) fn on_devices(&self, server: &Name, session: u64, report: DeviceReport) {
        self.update(server, session, |agent| {
            if report.has_shut_down {
                self.shutdowns.lock().insert(server.clone(), clock::now());
            }
            (agent.devices, agent.vhbas, agent.carriers) = Default::default();
            agent.activity = report.activity();
            agent.applications = report.applications;
            // An agent that reports its memory always lists its applications, even after the last one was removed.
            if !report.defined.is_empty() || report.memory_bytes.is_some() {
                agent.offer.applications = read_defined(&report.defined);
            }
            agent.offer.own_devices = report.own_devices.iter().filter_map(|name| name.parse().ok()).collect();
            agent.offer.memory = report.memory_bytes;
            agent.offer.lacks_ipv6 = report.lacks_ipv6;
            agent.watchdog =
                report.watchdog.chars().filter(|letter| !letter.is_control()).take(LONGEST_VERSION).collect();
            agent.prepared = report.prepared;
            agent.ca_progress = report.ca_progress;
            agent.rail_mbps = report.rail_mbps.filter(|it| *it > 0);
            agent.problems = report.problems;
            agent.qos = report.qos.unwrap_or_default();
            for Device { adapter, problem: text, luns, vhba, carrier, reason } in report.devices {
                agent.carriers.extend(carrier.map(|it| (AdapterId(adapter), it)));
                let state = match reason_of(reason, &text) {
                    Reason::Unspecified => verdict::Device::Up,
                    reason => verdict::Device::Failed(Cause::new(reason, text)),
                };
                agent.devices.insert(AdapterId(adapter), state);
                agent.vhbas.extend(vhba.map(|path| (AdapterId(adapter), VhbaReport { luns, path })));
            }
        });
    }

    /// A session that was replaced changes nothing: its last reports may arrive after the first of the new one.
    fn update(&self, server: &Name, session: u64, change: impl FnOnce(&mut Attached)) {
        if let Some(agent) = self.agents.lock().get_mut(server).filter(|agent| agent.session == session) {
            change(agent);
        }
    }
}

pub fn read_defined(defined: &[DefinedApplication]) -> BTreeMap<Name, Defined> {
    let read = |DefinedApplication { name, exclusive, defect, uid, boots, digests }: &DefinedApplication| {
        let digests = digests.iter().filter(|(file, _)| file.len() <= MAX_DIGEST_NAME).take(MAX_DIGESTS);
        let digests = digests.map(|(file, digest)| (file.replace(char::is_control, "?"), *digest)).collect();
        let defect = (!defect.is_empty()).then(|| defect.replace(char::is_control, "?"));
        Some((name.parse().ok()?, Defined { is_exclusive: *exclusive, defect, uid: *uid, boots: *boots, digests }))
    };
    defined.iter().filter_map(read).collect()
}

pub fn server_paths(report: &PathReport) -> Vec<ServerPath> {
    let paths = report.paths.iter();
    paths.filter_map(|it| Some((Name::new(&it.director).ok()?, *Rail::ALL.get(it.rail as usize)?, it.up))).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_device_is_what_its_agent_said_last() {
        let (hub, server) = (AgentHub::default(), Name::new("s1").unwrap());
        let device = |adapter| hub.device(&server, AdapterId(adapter));
        let say = |session, said: &[(u32, &str)]| {
            let devices = said.iter().map(|&(adapter, it)| Device { adapter, problem: it.into(), ..Device::default() });
            hub.on_devices(&server, session, DeviceReport { devices: devices.collect(), ..DeviceReport::default() });
        };
        assert_eq!(device(1), verdict::Device::Unreported);
        let (session, _) = hub.attach(&server, tokio::sync::mpsc::channel(1).0.downgrade());
        assert_eq!(device(1), verdict::Device::Unreported);
        say(session, &[(1, ""), (2, "the name is taken")]);
        assert_eq!(
            (device(1), device(2)),
            (verdict::Device::Up, verdict::Device::Failed(Cause::new(Reason::Unknown, "the name is taken")))
        );
        say(session, &[(2, "")]);
        assert_eq!((device(1), device(2)), (verdict::Device::Unreported, verdict::Device::Up));
        let (newer, _) = hub.attach(&server, tokio::sync::mpsc::channel(1).0.downgrade());
        say(session, &[(1, "")]);
        assert_eq!(device(1), verdict::Device::Unreported, "a session that was replaced says nothing any more");
        hub.detach(&server, session);
        assert_eq!(device(1), verdict::Device::Unreported, "its end changes nothing");
        hub.detach(&server, newer);
        assert_eq!(device(1), verdict::Device::Unreported);
    }
}
