//! A director on a real machine: it opens its disk, sockets and threads, and runs until a signal arrives.

use std::io;
use std::net::SocketAddr;
use std::os::fd::AsFd;
use std::sync::Arc;

use futures::future::LocalBoxFuture;
use tokio::net::TcpListener;
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use twinrail_common::config::{DirectorConfig, INTERNAL_PORT, rail_kinds, rails_config};
use twinrail_common::link::prioritize;
use twinrail_common::process::{signals, systemd};
use twinrail_datapath::auth::Keyring;
use twinrail_datapath::{DirectorDatapath, StartError, is_address_missing, listen_on_rail, passed_listener};
use twinrail_proto::domain::Rail;
use twinrail_proto::rail::ClusterTag;
use twinrail_storage::commands::rdma::DataPorts;

use super::assembly::{Director, Environment};
use super::bulk::Bulk;
use super::stay::stay_while_needed;
use crate::cluster::bootstrap::BootstrapError;
use crate::cluster::error::DirectorError;
use crate::cluster::recovery::rejoin::{open_store, with_newest_state};
use crate::cluster::recovery::schedule::keep_backing_up;
use crate::machine::access::listen::{Accepted, Acceptor, bind_socket};
use crate::machine::access::security::Security;
use crate::machine::access::start::{KeysError, wait_for_keys};
use crate::machine::restart;
use crate::machine::vhba::{Setting, Vhbas};
use crate::monitoring::{metrics, webhook};
use crate::raft::RaftSettings;
use crate::serving::publish::datapath_events;
use crate::serving::traffic::history;
use crate::serving::traffic::sample::{sample_adapters, sample_ports};
use crate::serving::uplinks::condition::watch_network;

/// News from the datapath's threads that wait to be taken: an announcement for each vNIC that a director gets from another one. Of more
/// the receipt does not say when they were announced; paths are looked at as a whole.
const DATAPATH_NEWS: usize = 1 << 16;
/// Connections that wait for their server; further ones wait in their own tasks.
const ACCEPTED: usize = 64;
/// Room for the connections and port probes of all servers at once.
const BACKLOG: i32 = 4096;

/// Runs until a signal asks to stop, or a part fails.
pub fn run(config: DirectorConfig) -> LocalBoxFuture<'static, Result<(), DirectorError>> {
    Box::pin(async {
        match run_until_told(config).await {
            Err(why @ (DirectorError::OtherBranch | DirectorError::Refused(BootstrapError::OtherName { .. }))) => {
                tracing::warn!("{why}: restarting");
                Err(DirectorError::StartAnew(restart::again()))
            }
            Err(DirectorError::RestartRequested) => {
                tracing::info!("restarting into the installed program");
                // A restart by systemd also applies changes to the unit.
                if systemd::is_supervised() { Ok(()) } else { Err(DirectorError::StartAnew(restart::into_installed())) }
            }
            ended => ended,
        }
    })
}

async fn run_until_told(mut config: DirectorConfig) -> Result<(), DirectorError> {
    let own = config.own().expect("the configuration was checked").clone();
    config.mode().warn();
    let store = open_store(&config, own.id)?;
    let is_new = store.last == 0 && store.view.read().cluster().is_none();
    let security = systemd::waiting_for("the cluster's CA", wait_for_keys(&config, is_new)).await?;
    config.reload_directors();
    let dial = security.dial();
    let (store, stays) =
        systemd::waiting_for("other directors", with_newest_state(&config, &dial, own.id, store)).await?;
    config.follow_names(store.view.read().directors().values().map(|it| &it.value));
    let internal = listen_internal(&config)?;
    let public = listen("the API", config.listen.api, "check whether the port is in use").await?;
    let passed = passed_listener().and_then(|passed| passed.map(TcpListener::from_std).transpose());
    let passed = passed.map_err(DirectorError::PassedSocket)?;
    let scraped = match config.listen.metrics {
        Some(address) => Some(listen("metrics", address, "check whether the port is in use").await?),
        None => None,
    };
    let bind = |path: std::path::PathBuf| bind_socket(&path).map_err(|source| DirectorError::Socket { path, source });
    let socket = config.socket().map(bind).transpose()?;
    let (to_directors, directors) = acceptor(&security)?;
    let (to_agents, agents) = acceptor(&security)?;
    let (mut to_public, public_callers) = acceptor(&security)?;
    to_public.tls = to_public.tls.map(twinrail_security::with_http1);

    let (news, heard) = mpsc::channel(DATAPATH_NEWS);
    let datapath =
        Arc::new(DirectorDatapath::start(datapath_config(&config, &security.keyring), datapath_events(news))?);
    let watched = Arc::downgrade(&datapath);
    let vhba_setting = vhba_setting(&config, &security.keyring)?;
    let data_ports = vhba_setting.data.clone();
    let vhbas = Vhbas::start(vhba_setting).map_err(|source| DirectorError::Vhbas { source })?;
    let bulk = Bulk::start().map_err(|source| DirectorError::Threads { source })?;
    let environment = Environment {
        store,
        frames: datapath,
        news: heard,
        vhbas,
        dial,
        security,
        raft: RaftSettings::default(),
        stays,
        bulk: bulk.handle.clone(),
    };
    let mut director = Director::start(config, environment).await?;
    if let Some(listener) = scraped {
        let mode = director.core.security.mode;
        director.spawn_bulk("metrics", metrics::port::serve(listener, director.metrics.clone(), mode));
    }
    if director.core.config.backup.keep_days > 0 {
        director.spawn_bulk("backups", keep_backing_up(director.core.clone()));
    }
    director.spawn_bulk("network", watch_network(director.uplinks.clone(), watched, data_ports));
    director.spawn_bulk("adapter rates", sample_adapters(director.core.clone()));
    director.spawn_bulk("port rates", sample_ports(director.core.clone()));
    director.spawn_bulk("history", history::collect(director.core.clone()));
    if let Some(config) = director.core.config.webhook.clone() {
        let core = director.core.clone();
        director.spawn_bulk(
            "webhook",
            webhook::notify(core.reports.clone(), core.state.clone(), core.config.cluster.clone(), config),
        );
    }
    for listener in internal {
        let members = director.core.members.clone();
        let is_director =
            move |from| members.all().values().any(|member| [member.rails.a, member.rails.b].contains(&from));
        let others = (to_agents.clone(), bulk.handle.clone());
        director.spawn("the internal port", to_directors.clone().serve_tcp(listener, is_director, others));
    }
    if let Some(socket) = socket {
        director.spawn("the API's socket", to_public.clone().serve_socket(socket));
    }
    for listener in std::iter::once(public).chain(passed) {
        let others = (to_public.clone(), bulk.handle.clone());
        director.spawn("the API's port", to_public.clone().serve_tcp(listener, |_| false, others));
    }
    director.serve_internal(directors);
    {
        let _entered = bulk.handle.enter();
        director.serve_internal(agents);
    }
    director.serve_public(public_callers);
    systemd::ready();
    let cluster = director.cluster();
    director
        .run(Box::pin(async move {
            let signal = signals::stop_requested().await;
            if let Some(shutdown) = systemd::Jobs::list().await.shutdown() {
                stay_while_needed(&cluster, shutdown).await;
            }
            tracing::info!(signal, "stopping");
        }))
        .await
}

/// What hands connections to a server, and that server's end.
fn acceptor(security: &Security) -> Result<(Acceptor, ReceiverStream<io::Result<Accepted>>), KeysError> {
    let tls = security.keys.as_ref().map(|it| twinrail_security::acceptor(it.own.clone())).transpose()?;
    let (accepted, incoming) = mpsc::channel(ACCEPTED);
    Ok((Acceptor { security: security.clone(), tls, accepted, throttle: Arc::default() }, incoming.into()))
}

fn datapath_config(config: &DirectorConfig, keyring: &Keyring) -> twinrail_datapath::DirectorConfig {
    let kinds = rail_kinds(config.rail, &config.verbs);
    let rails = rails_config(&config.cluster, config.rails.addresses(), kinds, config.carrier, &config.timing.values());
    let rails = twinrail_datapath::RailsConfig {
        keyring: keyring.clone(),
        assumed_servers: config.trial.assumed_servers,
        ..rails
    };
    twinrail_datapath::DirectorConfig {
        rails,
        threads: config.threads(),
        recorder: config.trial.flight_recorder.clone(),
    }
}

fn vhba_setting(config: &DirectorConfig, keyring: &Keyring) -> Result<Setting, StartError> {
    let rails = config.rails.addresses();
    Ok(Setting {
        own: config.name.clone(),
        cluster: ClusterTag::of(&config.cluster),
        rails,
        data: DataPorts::open(rails, &rail_kinds(config.rail, &config.verbs))?,
        keyring: keyring.clone(),
        longest_pause: config.timing.values().longest_pause(),
        threads: config.threads(),
        poll: config.vhba.poll,
        skip_fence: config.trial.skips_fence(),
    })
}

async fn listen(what: &'static str, address: SocketAddr, hint: &'static str) -> Result<TcpListener, DirectorError> {
    TcpListener::bind(address).await.map_err(|source| DirectorError::Listen { what, address, source, hint })
}

/// One rail may lack its address, because network managers give none to a link without carrier.
fn listen_internal(config: &DirectorConfig) -> Result<Vec<TcpListener>, DirectorError> {
    let has_address = Rail::ALL.into_iter().any(|rail| !is_address_missing(config.rails.addresses().on(rail)));
    let mut listeners = Vec::new();
    for rail in Rail::ALL {
        let address = SocketAddr::new(config.rails.addresses().on(rail), INTERNAL_PORT);
        let hint = "check that this machine has the addresses in [rails], and that no other director runs on it";
        let listener = match has_address {
            true => listen_on_rail(address, BACKLOG).and_then(TcpListener::from_std),
            false => Err(rustix::io::Errno::ADDRNOTAVAIL.into()),
        };
        let listener =
            listener.map_err(|source| DirectorError::Listen { what: "directors and agents", address, source, hint })?;
        prioritize(listener.as_fd());
        listeners.push(listener);
    }
    Ok(listeners)
}
