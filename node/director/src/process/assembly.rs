//! The assembly of a director from its store, its frame path and its connections. All its tasks start here, the same way
//! on a machine and in a simulation.

use std::future::Future;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use axum::routing::MethodRouter;
use futures::Stream;
use futures::future::LocalBoxFuture;
use parking_lot::Mutex;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::runtime::Handle;
use tokio::sync::{mpsc, watch};
use tokio::task::JoinSet;
use tonic::service::interceptor::InterceptedService;
use tonic::transport::Server;
use tonic::transport::server::Connected;
use twinrail_common::clock;
use twinrail_common::config::DirectorConfig;
use twinrail_common::link::{Dial, Identity, Links, PathTable};
use twinrail_common::process::version;
use twinrail_common::rails::quality::RailMonitor;
use twinrail_common::telemetry::metrics;
use twinrail_control::{Control, Event as ControlEvent};
use twinrail_datapath::{DownCause, Event, Machine};
use twinrail_failover::quality::{self, TcpPort};
use twinrail_proto::domain::Rail;
use twinrail_proto::grpc::internal::v1::agent_service_server::AgentServiceServer;
use twinrail_proto::grpc::internal::v1::backup_service_server::BackupServiceServer;
use twinrail_proto::grpc::internal::v1::ca_service_server::CaServiceServer;
use twinrail_proto::grpc::internal::v1::home_service_server::HomeServiceServer;
use twinrail_proto::grpc::internal::v1::inspection_service_server::InspectionServiceServer;
use twinrail_proto::grpc::internal::v1::join_service_server::JoinServiceServer;
use twinrail_proto::grpc::internal::v1::leader_service_server::LeaderServiceServer;
use twinrail_proto::grpc::internal::v1::monitor_service_server::MonitorServiceServer;
use twinrail_raft_store::store::{StateView, Store, disk_used};
use twinrail_security::Kind;

use crate::api::health;
use crate::api::roll::follow_roll;
use crate::cluster::bootstrap::bootstrap;
use crate::cluster::bootstrap::founders::found_with_all;
use crate::cluster::calls::bandwidth::record_link_speeds;
use crate::cluster::calls::cluster::{Cluster, read_in_rounds};
use crate::cluster::calls::leader::LeaderEndpoint;
use crate::cluster::calls::lines::Lines;
use crate::cluster::core::{Core, Handles, SharedCore};
use crate::cluster::error::DirectorError;
use crate::cluster::peers::ask_for_stores;
use crate::cluster::recovery::backup::BackupEndpoint;
use crate::cluster::recovery::look_around::look_around;
use crate::cluster::trust::join::JoinEndpoint;
use crate::cluster::trust::peer_check::PeerCheck;
use crate::cluster::trust::rotation::{CaEndpoint, follow_rotation};
use crate::control::driver::drive;
use crate::control::inspection::InspectionEndpoint;
use crate::machine::access::security::Security;
use crate::machine::control::{Input, SharedControl};
use crate::machine::frame_path::FramePath;
use crate::machine::members::Members;
use crate::machine::restart;
use crate::machine::vhba::Vhbas;
use crate::monitoring::metrics::DirectorMetrics;
use crate::monitoring::monitor::cluster_stop::follow_cluster_stop;
use crate::monitoring::monitor::handovers::follow_shutdowns;
use crate::monitoring::monitor::problems::watch_problems;
use crate::monitoring::monitor::service::MonitorEndpoint;
use crate::monitoring::monitor::storage::follow_storage;
use crate::monitoring::monitor::tasks::follow_tasks;
use crate::raft::consensus::Consensus;
use crate::raft::leadership::{hand_over, next_leader};
use crate::raft::peers::Peers;
use crate::raft::proposals::write_in_rounds;
use crate::raft::{Network, RaftEndpoint, RaftSettings, compact_by_size, membership, watch_leader};
use crate::reports::directors::{DirectorReport, DirectorReports};
use crate::reports::handle::Reports;
use crate::reports::problems::Monitor;
use crate::reports::timeline::Timeline;
use crate::serving::home_service::HomeEndpoint;
use crate::serving::publish::publish;
use crate::serving::servers::agents::AgentEndpoint;
use crate::serving::servers::dependencies::follow_dependencies;
use crate::serving::timing::store_timing;
use crate::serving::uplinks::handle::Uplinks;
use crate::serving::uplinks::portals::watch_portals;
use crate::serving::uplinks::ports::watch_ports;
use crate::{api, raft};

/// The keepalive interval for idle clients.
const PING_EVERY: Duration = Duration::from_secs(10);
/// And must answer within this: longer than a busy machine takes.
const PONG_WITHIN: Duration = Duration::from_secs(10);

/// The table of paths is refreshed this often beside the times when something changed, for round-trip times.
const REFRESH_PATHS: Duration = Duration::from_millis(500);

/// What a director runs on.
pub struct Environment {
    pub store: Store,
    pub frames: Arc<dyn FramePath>,
    /// What the frame path has to say.
    pub news: mpsc::Receiver<Event>,
    pub vhbas: Vhbas,
    /// How other directors are reached.
    pub dial: Dial,
    pub security: Security,
    pub raft: RaftSettings,
    /// The store has changes that a running cluster of the same name lacks, so the director does not join that cluster.
    pub stays: bool,
    /// For the work that grows with the cluster. A simulation has only one runtime.
    pub bulk: Handle,
}

/// A director that runs. Dropping it stops what it does, in no order.
pub struct Director {
    pub(crate) core: SharedCore,
    pub(super) uplinks: Arc<Uplinks>,
    pub(crate) metrics: MethodRouter,
    parts: JoinSet<String>,
    bulk: Handle,
}

impl Director {
    /// Builds everything, and starts all but the services: see [`Self::serve_internal`] and [`Self::serve_public`].
    pub fn start(
        config: DirectorConfig,
        environment: Environment,
    ) -> LocalBoxFuture<'static, Result<Self, DirectorError>> {
        Box::pin(Self::build(config, environment))
    }

    async fn build(config: DirectorConfig, environment: Environment) -> Result<Self, DirectorError> {
        let Environment { store, frames, news, vhbas, dial, security, raft: settings, stays, bulk } = environment;
        let own = config.own().expect("the configuration was checked").clone();
        let store_id = store.identity.store_id.clone();
        let identity = Identity::director(&config.cluster, own.id, &store_id).ok_or(DirectorError::Identity)?;
        let (path_table, paths) = watch::channel(Arc::new(PathTable::default()));
        let members = Members::from_config(&config.directors);
        let links = Links::new(paths, if own.id.is_multiple_of(2) { Rail::A } else { Rail::B }, dial);
        links.set_peers(members.all().iter().map(|(name, it)| (name.clone(), it.rails)));

        let peers = Peers::default();
        let network = Network {
            own: own.id,
            links: links.clone(),
            identity: identity.clone(),
            members: members.clone(),
            state: store.view.clone(),
            told: Arc::default(),
            high_water: peers.high_water.clone(),
            hopeless: peers.hopeless.clone(),
            cluster: config.cluster.as_str().into(),
        };
        let control = Control::new(own.name.clone(), &store.view.read(), config.timing.values(), clock::both());
        let lease = control.timing().own(clock::now()).lease();
        let failure = store.log.failure();
        let raft = raft::start(&config, lease, (own.id, settings), network, store.log, store.machine).await?;
        let (control, inbox) = SharedControl::new(control);
        let control = Arc::new(control);
        let own_report = DirectorReport {
            version: version().to_owned(),
            disk_used: disk_used(&config.data_dir).unwrap_or(0),
            security: security.shown(),
            ..DirectorReport::default()
        };
        let directors = Arc::new(DirectorReports::new(own.id, own_report));
        let timeline = Timeline::new(&config.data_dir);
        let monitor = Monitor { quorum_before_start: timeline.last_quorum().into(), ..Monitor::default() };
        let reports = Arc::new(Reports {
            own: own.name.clone(),
            security_mode: security.mode,
            members: members.clone(),
            links: links.clone(),
            control: control.clone(),
            agents: Default::default(),
            directors: directors.clone(),
            vlan_findings: Default::default(),
            claims: Default::default(),
            remembering: Default::default(),
            coverage: Default::default(),
            rates: Default::default(),
            timeline,
            monitor,
            shutdowns: Default::default(),
        });
        let consensus = Arc::new(Consensus {
            own: own.name.clone(),
            own_id: own.id,
            cluster: config.cluster.clone(),
            store_id,
            raft,
            state: store.view.clone(),
            identity: identity.clone(),
            members: members.clone(),
            links: links.clone(),
            control: control.clone(),
            peers,
            directors,
            ended_leadership: Mutex::default(),
            voters: tokio::sync::Mutex::default(),
            writes: Default::default(),
        });
        let core = Arc::new(Core::from(Handles {
            own: own.name.clone(),
            own_id: own.id,
            started: clock::now(),
            first_report: Default::default(),
            consensus,
            reports,
            control,
            state: store.view,
            store: store.counters,
            identity,
            security,
            refused: Default::default(),
            members,
            links,
            lines: Lines::default(),
            reads: Default::default(),
            frames,
            vhbas: Arc::new(vhbas),
            waits_for: Mutex::default(),
            restart: Default::default(),
            config,
        }));
        core.consensus.peers.history.stays.store(stays, Ordering::Relaxed);
        let metrics = metrics::handler(DirectorMetrics::new(core.clone()));
        let uplinks = Arc::new(Uplinks::new(&core));
        let mut director = Self { core, uplinks, metrics, parts: JoinSet::new(), bulk };
        director.parts.spawn(async { format!("store: {}", failure.await) });
        director.spawn_tasks(news, path_table, inbox);
        Ok(director)
    }

    fn spawn_tasks(
        &mut self,
        news: mpsc::Receiver<Event>,
        path_table: watch::Sender<Arc<PathTable>>,
        inbox: mpsc::Receiver<Input>,
    ) {
        let core = self.core.clone();
        let (tables, to_publish) = watch::channel(0);
        self.spawn("paths", pump(core.clone(), news, path_table));
        self.spawn("control", drive(core.clone(), inbox, tables));
        self.spawn("tables", publish(core.clone(), to_publish));
        let vhbas = core.vhbas.shared.clone();
        self.spawn("vHBA thread", async move { vhbas.ended().await });
        self.spawn("peers", ask_for_stores(core.clone()));
        self.spawn("uplinks", watch_ports(self.uplinks.clone()));
        self.spawn("SANs", watch_portals(self.uplinks.clone()));
        if let Some(problem) = core.overruled_timing() {
            tracing::warn!("{problem}");
        }
        self.spawn("timing", store_timing(core.consensus.clone(), core.config.timing.values()));
        self.spawn_bulk("writes", write_in_rounds(core.consensus.clone()));
        self.spawn_bulk("reads", read_in_rounds(core.clone()));
        self.spawn_bulk("link speeds", record_link_speeds(core.clone()));
        self.spawn_bulk("problems", watch_problems(core.clone()));
        self.spawn_bulk("dependencies", follow_dependencies(core.reports.clone(), core.state.clone()));
        self.spawn_bulk("tasks", follow_tasks(core.clone()));
        self.spawn_bulk("storage", follow_storage(core.clone()));
        self.spawn("upgrade", follow_roll(core.clone()));
        self.spawn_bulk("cluster stop", follow_cluster_stop(core.clone()));
        self.spawn_bulk("shutdowns", follow_shutdowns(core.clone()));
        self.spawn_bulk("CA rotation", follow_rotation(core.clone()));
        self.spawn("compaction", compact_by_size(core.consensus.clone()));
        self.spawn("membership", membership::follow_directors(core.consensus.clone()));
        self.spawn("election", async move {
            look_around(&core).await;
            core.consensus.peers.history.looked_around.store(true, Ordering::Relaxed);
            core.consensus.raft.runtime_config().elect(true);
            watch_leader(core.consensus.clone()).await;
        });
    }

    /// One more part, on the current runtime: the director ends when it does.
    pub(crate) fn spawn(&mut self, name: &'static str, work: impl Future<Output = ()> + Send + 'static) {
        // The name is for the message that says that it ended.
        self.parts.spawn(async move {
            work.await;
            name.to_owned()
        });
    }

    /// The same for a part that must not delay Raft and the leases.
    pub(crate) fn spawn_bulk(&mut self, name: &'static str, work: impl Future<Output = ()> + Send + 'static) {
        let bulk = self.bulk.clone();
        let _entered = bulk.enter();
        self.spawn(name, work);
    }

    /// Serves directors and agents, on the current runtime.
    pub fn serve_internal<IO, E>(&mut self, incoming: impl Stream<Item = Result<IO, E>> + Send + 'static)
    where
        IO: AsyncRead + AsyncWrite + Connected + Unpin + Send + 'static,
        E: Into<Box<dyn std::error::Error + Send + Sync>> + Send + 'static,
    {
        let core = self.core.clone();
        self.spawn("internal API", async move {
            let peer_check = PeerCheck::new(&core, Kind::Director);
            let raft = RaftEndpoint::service(core.consensus.clone());
            let leader = LeaderServiceServer::new(LeaderEndpoint { core: core.clone() })
                .max_decoding_message_size(raft::MAX_MESSAGE)
                .max_encoding_message_size(raft::MAX_MESSAGE);
            let homes = HomeServiceServer::new(HomeEndpoint { core: core.clone() });
            let inspections = InspectionServiceServer::new(InspectionEndpoint { core: core.clone() });
            let monitor = MonitorServiceServer::new(MonitorEndpoint { core: core.clone() })
                .max_decoding_message_size(raft::MAX_MESSAGE);
            let agents = AgentServiceServer::new(AgentEndpoint { core: core.clone() });
            let backups = BackupServiceServer::new(BackupEndpoint { cluster: Cluster::new(core.clone()) });
            let authorities = CaServiceServer::new(CaEndpoint { core: core.clone() });
            let served = server()
                .add_service(InterceptedService::new(raft, peer_check.clone()))
                .add_service(InterceptedService::new(leader, peer_check.clone()))
                .add_service(InterceptedService::new(homes, peer_check.clone()))
                .add_service(InterceptedService::new(inspections, peer_check.clone()))
                .add_service(InterceptedService::new(monitor, peer_check.clone()))
                .add_service(InterceptedService::new(authorities, peer_check.clone()))
                .add_service(InterceptedService::new(backups, peer_check))
                .add_service(InterceptedService::new(agents, PeerCheck::new(&core, Kind::Server)))
                .add_service(JoinServiceServer::new(JoinEndpoint { cluster: Cluster::new(core.clone()) }))
                .serve_with_incoming(incoming);
            if let Err(error) = served.await {
                tracing::error!(%error, "the internal API server failed");
            }
        });
    }

    /// Serves clients.
    pub fn serve_public<IO, E>(&mut self, incoming: impl Stream<Item = Result<IO, E>> + Send + 'static)
    where
        IO: AsyncRead + AsyncWrite + Connected + Unpin + Send + 'static,
        E: Into<Box<dyn std::error::Error + Send + Sync>> + Send + 'static,
    {
        let core = self.core.clone();
        let metrics = self.metrics.clone();
        self.spawn_bulk("API", async move {
            let (routes, reporter) = api::router(Cluster::new(core.clone()), metrics);
            let watching = tokio::spawn(health::report_health(core.clone(), reporter));
            if let Err(error) = server().accept_http1(true).add_routes(routes).serve_with_incoming(incoming).await {
                tracing::error!(%error, "the API server failed");
            }
            watching.abort();
        });
    }

    /// The cluster as this director has it.
    pub fn cluster(&self) -> Cluster {
        Cluster::new(self.core.clone())
    }

    /// What this director has applied.
    pub fn state(&self) -> StateView {
        self.core.state.clone()
    }

    /// Runs until it is asked to stop, or a part fails; then it stops in order.
    pub fn run(self, stop: LocalBoxFuture<'static, ()>) -> LocalBoxFuture<'static, Result<(), DirectorError>> {
        Box::pin(self.run_until(stop))
    }

    async fn run_until(mut self, stop: impl Future<Output = ()>) -> Result<(), DirectorError> {
        let core = &self.core;
        let threads = core.config.threads();
        tracing::info!(director = %core.own, id = core.own_id, cluster = %core.config.cluster, threads, "running");
        let ended = tokio::select! {
            Err(error) = found_with_all(core), if !core.config.join => Err(error.into()),
            error = bootstrap(core.clone()) => Err(error.into()),
            () = core.consensus.peers.other_branch.notified() => Err(DirectorError::OtherBranch),
            () = core.restart.notified() => Err(DirectorError::RestartRequested),
            Some(ended) = self.parts.join_next() => {
                Err(DirectorError::Ended(ended.unwrap_or_else(|error| error.to_string())))
            }
            () = stop => Ok(()),
        };
        if core.consensus.leads()
            && let Some(successor) = next_leader(&core.consensus)
        {
            hand_over(&core.consensus, &successor).await;
        }
        self.parts.shutdown().await;
        if let Err(error) = core.consensus.raft.shutdown().await {
            tracing::warn!(%error, "Raft did not shut down cleanly");
        }
        ended
    }
}

/// One that notices clients without power: their connections end, and give their descriptors back.
fn server() -> Server {
    Server::builder().http2_keepalive_interval(Some(PING_EVERY)).http2_keepalive_timeout(Some(PONG_WITHIN))
}

/// Takes the datapath's news: the newest picture of the paths, and what was announced. The picture is of all paths, and is made
/// once for all news that there are: when a director is lost, each server's paths to it go down.
async fn pump(core: SharedCore, mut heard: mpsc::Receiver<Event>, path_table: watch::Sender<Arc<PathTable>>) {
    let mut refresh = clock::every(REFRESH_PATHS);
    let mut grade = clock::every(quality::TICK);
    let mut monitor = RailMonitor::new(core.config.rails.addresses(), &[TcpPort::Control]);
    loop {
        let mut paths_changed = tokio::select! {
            event = heard.recv() => match event {
                Some(event) => take(&core, event).await,
                None => return,
            },
            _ = refresh.tick() => true,
            _ = grade.tick() => {
                let has_changed = monitor.tick(&core.frames.peer_paths(), core.control.timing().lease(), clock::now());
                grade.reset();
                has_changed
            }
        };
        while let Ok(event) = heard.try_recv() {
            paths_changed |= take(&core, event).await;
        }
        if paths_changed {
            path_table.send_replace(Arc::new(PathTable::new(core.frames.paths())));
        }
    }
}

/// Whether it is about a path.
async fn take(core: &SharedCore, event: Event) -> bool {
    match event {
        Event::PathUp { peer, rail } => {
            tracing::info!(%peer, %rail, "path up");
            return true;
        }
        Event::PathDown { peer, rail, cause } => {
            tracing::info!(%peer, %rail, ?cause, "path down");
            if let (Machine::Director(director), DownCause::Refused) = (&peer, cause) {
                core.consensus.process_ended(director);
            }
            return true;
        }
        // Who was silent before its end was not refused: its paths went down by themselves.
        Event::Restarted { peer: Machine::Director(director) } => core.consensus.process_ended(&director),
        Event::Announced { adapter, epoch } => core.control.send(ControlEvent::Announced(adapter, epoch)).await,
        Event::Stalled { for_ns } => {
            core.control.send(ControlEvent::RenewNow).await;
            let stalled_ms = for_ns / 1_000_000;
            tracing::warn!(stalled_ms, "the datapath stalled; forwarding is paused until the lease is renewed");
        }
        Event::SetBack => {
            tracing::warn!("this machine was rolled back to a memory snapshot; restarting the director");
            let error = restart::again();
            tracing::error!(%error, "cannot restart the director; aborting");
            std::process::abort();
        }
        Event::Stranger { from, rail: _, director } => restart::meet(from, director),
        Event::OtherCluster { from, rail } => tracing::warn!(
            %from,
            %rail,
            ours = core.config.cluster,
            "ignoring rail traffic from a machine of another cluster; check `cluster` in its configuration"
        ),
        Event::PortFailed { lan } => {
            tracing::warn!(%lan, "a LAN port failed; reopening it");
            core.control.republish();
        }
        Event::Started
        | Event::Stopped
        | Event::Restarted { .. }
        | Event::Serving { .. }
        | Event::ServerReady { .. }
        | Event::Steered
        | Event::DeviceFailed { .. } => {}
    }
    false
}
