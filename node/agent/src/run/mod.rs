//! The agent from start to stop.

mod assignments;
mod diskless;
mod grace;
pub mod leave;
mod paths;
mod reports;
mod vhbas;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use futures::future::{LocalBoxFuture, OptionFuture};
use tokio::sync::{Notify, mpsc, watch};
use tokio::task::JoinSet;
use twinrail_common::clock;
use twinrail_common::config::{DatapathSetting, ServerConfig, rail_kinds, rails_config};
use twinrail_common::link::{Identity, Links, PathTable};
use twinrail_common::process::{systemd, version};
use twinrail_common::rails::quality::RailMonitor;
use twinrail_common::rails::route_check;
use twinrail_common::rails::speed::RailSpeeds;
use twinrail_common::telemetry::error_text;
use twinrail_common::telemetry::problem_log::ProblemLog;
use twinrail_datapath::edge::Devices;
use twinrail_datapath::{Event, QosTable, ServerConfig as DatapathConfig, ServerDatapath};
use twinrail_failover::agent::{Agent, Effect, Refusal};
use twinrail_failover::ahead;
use twinrail_failover::grace::Consents;
use twinrail_failover::quality::{self, TcpPort};
use twinrail_proto::domain::{AdapterId, DirectorId, Memory, Name, Rail, RailAddresses, Revision};
use twinrail_proto::grpc::internal::v1::{AgentMessage, AttachRequest, DirectorMessage};
use twinrail_proto::grpc::v1::Problem;

use super::application::Applications;
use super::device_daemon::{DeviceDaemon, Launch};
use super::error::AgentError;
use super::vhba::{Assigned, Common};
use crate::directors::attach::{Attacher, LeaseRequest, stay_attached};
use crate::directors::inspector::Inspector;
use crate::directors::keys::Keys;
use crate::directors::timing::{AgentTiming, SHORTEST_REFRESH};
use crate::state::boot::boot;
use crate::state::clone_mark::CopyMark;
use crate::state::directory::{LINGERS, StateError, lock, machine_id};
use crate::state::memory::{self, Learnt};
use crate::state::writer::{Durable, MemoryWriter};
use crate::status;
use crate::vnic::avoided::Avoided;
use crate::vnic::datapaths::Datapaths;
use crate::vnic::device::Device;
use crate::vnic::problems;
use crate::vnic::table::server_table;
use crate::vnic::vms::{self, Arrivals};

/// Assignments that wait to be decided upon; directors wait when the agent is slow.
const HEARD: usize = 64;
/// News of the datapath's threads; more of them say nothing new.
const DATAPATH_NEWS: usize = 1024;

struct Runner {
    agent: Agent,
    consents: Consents,
    avoided: Avoided,
    /// The connections that test whether an unreachable director's machine is on.
    probes: BTreeMap<Name, Vec<std::net::TcpStream>>,
    memory_writer: MemoryWriter,
    keys: Keys,
    datapath: ServerDatapath,
    path_table: watch::Sender<Arc<PathTable>>,
    said: watch::Sender<Arc<Vec<AgentMessage>>>,
    attacher: Attacher,
    streams: BTreeMap<Name, JoinSet<()>>,
    directors: BTreeMap<Name, RailAddresses>,
    devices: BTreeMap<AdapterId, Device>,
    released: BTreeMap<Name, Revision>,
    learnt: Learnt,
    /// The vNICs of the last table, each with the reason why its device could not be created.
    reported: BTreeMap<AdapterId, Option<Problem>>,
    /// The vNICs whose devices were set down, were given another MAC, or cannot be repaired.
    disabled: BTreeMap<AdapterId, Problem>,
    /// The network devices that are not vNICs.
    own_devices: Vec<String>,
    reserved_memory: Memory,
    datapaths: Datapaths,
    qos: Option<QosTable>,
    rail_speeds: RailSpeeds,
    problems: ProblemLog,
    timing: AgentTiming,
    /// Problems of the rails' addresses and routes.
    rails: Vec<Problem>,
    low_mtus: Vec<Problem>,
    logged_network: ProblemLog,
    /// Why its memory is not on the disk.
    unwritten: Option<String>,
    up: BTreeSet<(Name, Rail)>,
    /// See [`status::Facts::without_lan`].
    without_lan: BTreeMap<String, Vec<u32>>,
    /// The paths that have been up since the start.
    met: BTreeSet<(Name, Rail)>,
    daemon: DeviceDaemon,
    director_ids: BTreeMap<DirectorId, Name>,
    /// The vHBAs of the newest assignment; None: there was none since the start, and what is remembered stays.
    assigned_vhbas: Option<BTreeMap<AdapterId, Assigned>>,
    /// Profiles to be released whose vHBAs or protected services have not gone yet.
    releasing: BTreeMap<Name, Revision>,
    applications: Applications,
    arrivals: Arrivals,
    own_rails: RailAddresses,
}

/// Runs until a signal asks to stop. Devices and disks stay for the next agent. `text` is that of the configuration.
pub fn run(config: ServerConfig, text: String) -> LocalBoxFuture<'static, Result<(), AgentError>> {
    let launch = Launch::new(config.clone(), text);
    Box::pin(run_until_told(config, None, Some(launch)))
}

/// The same on other devices than the kernel's, and without a daemon.
pub fn run_on(config: ServerConfig, devices: Box<dyn Devices>) -> LocalBoxFuture<'static, Result<(), AgentError>> {
    Box::pin(run_until_told(ServerConfig { carrier: DatapathSetting::User, ..config }, Some(devices), None))
}

async fn run_until_told(
    config: ServerConfig,
    devices: Option<Box<dyn Devices>>,
    launch: Option<Launch>,
) -> Result<(), AgentError> {
    // A server that has not joined leaves no state behind, so its disk can still be cloned.
    Keys::check_joined(&config)?;
    let machine_id = machine_id(&config.state_dir)?;
    let _lock = lock(&config.state_dir, LINGERS).await?;
    let launch = OptionFuture::from(launch.map(|launch| launch.settle(&machine_id))).await;
    let config = launch.as_ref().map_or(config, |launch| launch.config.clone());
    let keys = Keys::read(&config)?;
    let (news, mut events) = mpsc::channel(DATAPATH_NEWS);
    let (heard_sender, mut heard) = mpsc::channel(HEARD);
    let (request_sender, mut lease_requests) = mpsc::channel(HEARD);
    let (memory, learnt) = memory::read(&config.state_dir)?;
    let (_status_socket, mut status_requests) = status::serve(launch.is_some());
    let (memory_writer, mut durable) = MemoryWriter::start(config.state_dir.clone());
    let vhba_news = Arc::new(Notify::new());
    let daemon = DeviceDaemon::start(Common::open(&config, machine_id.clone())?, launch, vhba_news.clone()).await;
    let uses_kernel_devices = devices.is_none();
    let devices = devices.unwrap_or_else(|| Box::new(daemon.tap_devices()));
    let mut runner = Runner::start(
        &config,
        devices,
        (Agent::new(memory), learnt, memory_writer, daemon, keys),
        machine_id,
        news,
        heard_sender,
        request_sender,
    )?;
    runner.publish();
    tracing::info!(server = %config.name, cluster = %config.cluster, "running");
    let mut refresh = clock::every(SHORTEST_REFRESH);
    let mut watch_guests = clock::every(vms::WATCH_EVERY);
    let mut look_at_ways = clock::every(route_check::CHECK_INTERVAL);
    let mut grade_paths = clock::every(quality::TICK);
    let mut rail_monitor = RailMonitor::new(config.rails.addresses(), &[TcpPort::Control, TcpPort::Disks]);
    let applications = runner.applications.shared.clone();
    let mut stopped = Box::pin(applications.shutdown.wait(&applications.news));
    let mut watchdog = systemd::Watchdog::from_environment();
    systemd::ready();
    loop {
        let deadline = runner.agent.next_deadline();
        tokio::select! {
            Some(message) = heard.recv() => runner.hear(message, config.vm_user),
            Some(request) = lease_requests.recv() => {
                runner.grant_server_leases(request);
                continue;
            }
            _ = watch_guests.tick(), if runner.arrivals.is_watching() => {
                watch_guests.reset();
                runner.look_for_guests();
                continue;
            }
            _ = grade_paths.tick() => {
                if rail_monitor.tick(&runner.datapath.peer_paths(), runner.timing.lease(), clock::now()) {
                    runner.look_at_paths();
                    runner.follow_vhbas();
                }
                if runner.avoided.update(&runner.agent, &runner.consents) {
                    runner.publish();
                }
                grade_paths.reset();
                continue;
            }
            Some(written) = durable.recv() => runner.wrote(written),
            event = events.recv() => match event.ok_or(AgentError::Closed)? {
                Event::Stalled { for_ns } => tracing::warn!(stalled_ms = for_ns / 1_000_000, "the datapath stalled"),
                Event::PathUp { .. } | Event::PathDown { .. } => runner.look_at_paths(),
                Event::Steered => runner.look_at_datapaths(),
                Event::OtherCluster { from, rail } => {
                    tracing::warn!(
                        %from, %rail,
                        "ignoring rail traffic from a machine of another cluster; check `cluster` in its configuration"
                    );
                }
                Event::DeviceFailed { adapter } => {
                    tracing::warn!(adapter = adapter.0, "a vNIC's device was removed externally; recreating it");
                    runner.publish();
                }
                _ => {}
            },
            _ = refresh.tick() => {
                runner.look_at_paths();
                runner.timing.keep(&runner.datapath);
                refresh.reset_after(runner.timing.refresh_interval());
                runner.change_consents(|consents| consents.tick(clock::now()));
                runner.disabled = problems::disabled(&runner.devices);
                runner.disabled.extend(problems::failed(runner.datapath.repair()));
                runner.look_at_datapaths();
                // What had the name of a device may be gone.
                if runner.reported.values().any(Option::is_some) || problems::is_any_lost(&runner.devices) {
                    runner.publish();
                }
            }
            _ = look_at_ways.tick(), if uses_kernel_devices => {
                runner.rails = route_check::check(config.rails.addresses(), &runner.directors);
                runner.rail_speeds.update(RailSpeeds::read(config.rails.addresses()));
                runner.own_devices = problems::own_devices(&runner.learnt.has);
                runner.report_network();
            }
            Some(reply) = status_requests.recv() => drop(reply.send(runner.status(&config))),
            () = watchdog.feed() => {}
            () = applications.news.notified() => {
                runner.follow_vhbas();
                runner.look_at_vhbas();
            }
            () = vhba_news.notified() => runner.look_at_vhbas(),
            () = clock::sleep_until(deadline) => {
                let effects = runner.agent.tick(clock::now());
                runner.act(effects);
            }
            signal = &mut stopped => {
                tracing::info!(signal, "stopping");
                return Ok(());
            }
        }
        runner.follow_applications(&config);
    }
}

impl Runner {
    fn start(
        config: &ServerConfig,
        devices: Box<dyn Devices>,
        (agent, learnt, memory_writer, daemon, keys): (Agent, Learnt, MemoryWriter, DeviceDaemon, Keys),
        machine_id: String,
        news: mpsc::Sender<Event>,
        heard: mpsc::Sender<DirectorMessage>,
        lease_requests: mpsc::Sender<LeaseRequest>,
    ) -> Result<Self, AgentError> {
        let (rails, kinds) = (config.rails.addresses(), rail_kinds(config.rail, &config.verbs));
        let datapath_config = DatapathConfig {
            rails: twinrail_datapath::RailsConfig {
                keyring: keys.keyring.clone(),
                ..rails_config(&config.cluster, rails, kinds, config.carrier, &config.timing.values())
            },
            choose: ahead::choose,
            recorder: config.trial.flight_recorder.clone(),
        };
        let events = Box::new(move |event| _ = news.try_send(event));
        let datapath = ServerDatapath::start(datapath_config, devices, events)?;
        let (path_table, paths) = watch::channel(Arc::new(PathTable::default()));
        let (said, hears) = watch::channel(Arc::new(Vec::new()));
        let links = Links::new(paths, Rail::A, keys.dial.clone());
        let identity = Identity::agent(&config.cluster).ok_or(AgentError::ClusterName)?;
        let applications = Applications::new(config, &machine_id);
        let request = AttachRequest {
            server: config.name.to_string(),
            boot: boot(&config.vhba.run_dir, &machine_id),
            machine_id,
            rail_a: rails.a.to_string(),
            rail_b: rails.b.to_string(),
            inspects: true,
            applications: applications.shared.defined(),
            version: version().to_owned(),
            ..AttachRequest::default()
        };
        let configured = config.directors.iter().map(|it| (it.name.clone(), it.rails())).collect();
        let attacher = Attacher {
            identity,
            links,
            request,
            bound_to: Arc::new(agent.memory().bound_to().into()),
            remembers: Arc::new(agent.memory().founded.into()),
            has: Arc::new(learnt.has.clone().into()),
            sessions: Arc::default(),
            inspector: Arc::new(Inspector::new(hears.clone(), applications.shared.clone())),
            applications: applications.shared.clone(),
            followed: Arc::default(),
            refusals: Arc::default(),
            copy: Arc::new(CopyMark::open(config.state_dir.clone(), rails)),
            said: hears,
            heard,
            lease_requests,
        };
        Ok(Self {
            agent,
            consents: Consents::default(),
            avoided: Avoided::default(),
            probes: BTreeMap::new(),
            memory_writer,
            keys,
            datapath,
            path_table,
            said,
            attacher,
            streams: BTreeMap::new(),
            directors: learnt.directors_to_call(&configured),
            learnt: Learnt { configured, directors: BTreeMap::new(), ..learnt },
            disabled: BTreeMap::new(),
            devices: BTreeMap::new(),
            released: BTreeMap::new(),
            reported: BTreeMap::new(),
            own_devices: Vec::new(),
            reserved_memory: config.reserved_memory,
            datapaths: Datapaths::default(),
            qos: None,
            rail_speeds: RailSpeeds::default(),
            problems: ProblemLog::default(),
            timing: AgentTiming::new(config.timing),
            low_mtus: Vec::new(),
            logged_network: ProblemLog::default(),
            rails: Vec::new(),
            unwritten: None,
            up: BTreeSet::new(),
            without_lan: BTreeMap::new(),
            met: BTreeSet::new(),
            daemon,
            director_ids: BTreeMap::new(),
            assigned_vhbas: None,
            releasing: BTreeMap::new(),
            applications,
            arrivals: Arrivals::default(),
            own_rails: rails,
        })
    }

    fn look_for_guests(&mut self) {
        if self.arrivals.watch(&self.daemon.reports(), |id| self.reported.get(&id) == Some(&None)) {
            self.say();
            self.follow_vhbas();
        }
    }

    fn follow_applications(&mut self, config: &ServerConfig) {
        if !self.applications.is_idle() {
            self.applications.follow(&self.status(config));
            self.say();
        }
    }

    fn look_at_datapaths(&mut self) {
        self.datapaths.update(self.datapath.carried());
        self.say();
    }

    /// Does what was decided, in its order: the table is published once, before anything that relies on it.
    fn act(&mut self, effects: Vec<Effect>) {
        let moves = |it: &Effect| matches!(it, Effect::Switch { .. } | Effect::Create { .. } | Effect::Remove { .. });
        if effects.iter().any(moves) {
            self.publish();
        }
        for effect in effects {
            match effect {
                Effect::Switch { adapter, route } => {
                    tracing::info!(
                        adapter = adapter.0, home = ?route.home, epoch = route.epoch.0,
                        "adapter switched to a new home or epoch"
                    );
                }
                Effect::Create { adapter, .. } => tracing::info!(adapter = adapter.0, "adapter created"),
                Effect::Remove { adapter } => tracing::info!(adapter = adapter.0, "adapter removed"),
                Effect::Persist => self.memory_writer.persist(self.agent.memory(), &self.learnt),
                Effect::AcknowledgeRelease { profile, revision } => self.acknowledge_release(profile, revision),
                Effect::Refuse(Refusal::OldRevision { .. }) => {}
                Effect::Refuse(refusal) => tracing::warn!(%refusal, "rejected an assignment"),
            }
        }
    }

    /// Handles the result of saving the agent's state. After a failure, adapters keep working but releases wait.
    fn wrote(&mut self, written: Result<Durable, StateError>) {
        let problem = written
            .as_ref()
            .err()
            .map(|error| format!("cannot save the agent's state in `state_dir`: {}", error_text(error)));
        if self.unwritten != problem {
            match &problem {
                Some(problem) => tracing::error!("{problem}"),
                None => tracing::info!("the agent's state can be saved again"),
            }
            self.unwritten = problem;
            self.say();
        }
        if let Ok(released) = written {
            self.acknowledge(released);
        }
    }

    /// Gives the datapath the table that fits what is known now.
    fn publish(&mut self) {
        let table = server_table(
            &self.agent,
            &self.directors,
            &self.devices,
            &self.avoided,
            self.qos.clone(),
            self.assigned_vhbas.is_some(),
        );
        let mut devices: BTreeMap<_, _> = table.adapters.iter().map(|it| (it.id, None)).collect();
        self.keys.set_directors(&self.directors);
        let report = self.datapath.publish(table);
        self.follow_vhbas();
        self.problems.tell(&report.problems, "the assignment");
        devices.extend(problems::failed(report).map(|(id, problem)| (id, Some(problem))));
        if devices != self.reported {
            self.reported = devices;
            self.look_at_datapaths();
        }
        self.attacher.links.set_peers(self.directors.iter().map(|(name, &rails)| (name.clone(), rails)));
        self.streams.retain(|name, _| self.directors.contains_key(name));
        for name in self.directors.keys() {
            self.streams.entry(name.clone()).or_insert_with(|| {
                let mut stream = JoinSet::new();
                stream.spawn(stay_attached(self.attacher.clone(), name.clone()));
                stream
            });
        }
    }
}
