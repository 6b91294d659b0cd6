//! A director on a real machine: it opens its disk, sockets and threads, and runs until a signal arrives.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

use futures::Stream;
use futures::future::LocalBoxFuture;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::mpsc;
use twinrail_datapath::{DirectorDatapath, StartError};
use twinrail_proto::domain::Rail;
use twinrail_proto::rail::ClusterTag;
use twinrail_storage::commands::rdma::DataPorts;

use super::assembly::{Director, Environment};
use super::carrying::publish::datapath_events;
use super::core::SharedCore;
use super::error::DirectorError;
use super::founding::bootstrap::BootstrapError;
use super::founding::rejoin::{open_store, with_newest_state};
use super::metrics::DirectorMetrics;
use super::raft::RaftSettings;
use super::restart;
use super::vhba::{Setting, Vhbas};
use crate::config::{DirectorConfig, INTERNAL_PORT, rail_kinds, rails_config};
use crate::link::dial_tcp;
use crate::log_throttle::LogThrottle;
use crate::ways::{self, Ways};
use crate::{metrics, stop};

/// News from the datapath's threads that wait to be taken: an announcement for each vNIC that a director gets from another one. Of more
/// the receipt does not say when they were announced; paths are looked at as a whole.
const DATAPATH_NEWS: usize = 1 << 16;
const ACCEPT_AGAIN: Duration = Duration::from_millis(500);

/// Runs until a signal asks to stop, or a part fails.
pub fn run(config: DirectorConfig) -> LocalBoxFuture<'static, Result<(), DirectorError>> {
    Box::pin(async {
        match run_until_told(config).await {
            Err(why @ (DirectorError::OtherBranch | DirectorError::Refused(BootstrapError::OtherName { .. }))) => {
                tracing::warn!("{why}: starting anew");
                Err(DirectorError::StartAnew(restart::again()))
            }
            ended => ended,
        }
    })
}

async fn run_until_told(mut config: DirectorConfig) -> Result<(), DirectorError> {
    let own = config.own().expect("the configuration was checked").clone();
    let (store, stays) = with_newest_state(&config, own.id, open_store(&config, own.id)?).await?;
    config.follow_names(store.view.read().directors().values().map(|it| &it.value));
    let internal = listen_internal(&config).await?;
    let public = listen("the API", config.listen.api, "is another program there?").await?;
    let scraped = listen("metrics", config.listen.metrics, "is another program there?").await?;

    let (news, heard) = mpsc::channel(DATAPATH_NEWS);
    let datapath = DirectorDatapath::start(datapath_config(&config), datapath_events(news))?;
    let vhbas = Vhbas::start(vhba_setting(&config)?).map_err(|source| DirectorError::Vhbas { source })?;
    let environment = Environment {
        store,
        frames: Arc::new(datapath),
        news: heard,
        vhbas,
        dial: dial_tcp,
        raft: RaftSettings::default(),
        stays,
    };
    let mut director = Director::start(config, environment).await?;
    director.spawn("metrics", metrics::serve(scraped, DirectorMetrics { core: director.core.clone() }));
    director.spawn("ways", look_at_ways(director.core.clone()));
    for listener in internal {
        director.serve_internal(incoming(listener));
    }
    director.serve_public(incoming(public));
    director
        .run(Box::pin(async {
            let signal = stop::signal().await;
            tracing::info!(signal, "stopping");
        }))
        .await
}

/// Where there are no descriptors left the next try fails at once as well: it waits for some.
fn incoming(listener: TcpListener) -> impl Stream<Item = io::Result<TcpStream>> {
    futures::stream::unfold((listener, LogThrottle::default()), async |(listener, throttle)| {
        loop {
            match listener.accept().await {
                Ok((stream, _)) => {
                    let ready = stream.set_nodelay(true).map(|()| stream);
                    return Some((ready, (listener, throttle)));
                }
                Err(error) => {
                    if throttle.due(&error.to_string(), Instant::now()) {
                        tracing::warn!(%error, "no connection can be accepted");
                    }
                    tokio::time::sleep(ACCEPT_AGAIN).await;
                }
            }
        }
    })
}

/// The ways to the other directors, for as long as the task runs.
async fn look_at_ways(core: SharedCore) {
    let mut ways = Ways::new(core.config.rails.addresses());
    loop {
        let directors = core.members.all().iter().map(|(name, it)| (name.clone(), it.rails)).collect();
        *core.rail_problems.lock() = ways.look(&directors);
        tokio::time::sleep(ways::LOOK_EVERY).await;
    }
}

fn datapath_config(config: &DirectorConfig) -> twinrail_datapath::DirectorConfig {
    let kinds = rail_kinds(config.rail, &config.verbs);
    let rails = rails_config(&config.cluster, config.rails.addresses(), kinds, config.carrier, &config.timing.values());
    twinrail_datapath::DirectorConfig { rails, recorder: config.trial.flight_recorder.clone() }
}

fn vhba_setting(config: &DirectorConfig) -> Result<Setting, StartError> {
    let rails = config.rails.addresses();
    Ok(Setting {
        own: config.name.clone(),
        cluster: ClusterTag::of(&config.cluster),
        rails,
        data: DataPorts::open(rails, &rail_kinds(config.rail, &config.verbs))?,
        longest_pause: config.timing.values().longest_pause(),
        skip_fence: config.trial.skip_fence,
    })
}

async fn listen(what: &'static str, address: SocketAddr, hint: &'static str) -> Result<TcpListener, DirectorError> {
    TcpListener::bind(address).await.map_err(|source| DirectorError::Listen { what, address, source, hint })
}

async fn listen_internal(config: &DirectorConfig) -> Result<Vec<TcpListener>, DirectorError> {
    let mut listeners = Vec::new();
    for rail in Rail::ALL {
        let address = SocketAddr::new(config.rails.addresses().on(rail), INTERNAL_PORT);
        let hint = "is the address of `rails` configured on this machine, and is no other director running here?";
        listeners.push(listen("directors and agents", address, hint).await?);
    }
    Ok(listeners)
}
