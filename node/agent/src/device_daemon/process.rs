//! The life cycle of the device daemon's process.

use std::io;
use std::os::unix::fs::MetadataExt;
use std::time::Duration;

use futures::future::LocalBoxFuture;
use tokio::net::UnixListener;
use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::watch;
use tokio::time::timeout;
use twinrail_common::config::ServerConfig;
use twinrail_common::process::signals;
use twinrail_datapath::edge::tap::OpenTaps;
use twinrail_proto::grpc::internal::v1::{HolderGreeting, HolderOrder, HolderReport};

use super::channels::Channels;
use super::hold::hold;
use super::socket::{Address, Connection, accept};
use super::taps;
use crate::AgentError;
use crate::application::PermitGuard;
use crate::state::directory::machine_id;
use crate::vhba::Common;
use crate::vhba::keeper::{Home, Keeper};

/// As `ps` shows it.
const NAME: &str = "twinrail-disks";
/// How often the daemon checks whether it is still needed while no agent is connected.
const LOOK_EVERY: Duration = Duration::from_millis(50);
/// The agent that starts it comes within this.
const FIRST_AGENT_WITHIN: Duration = Duration::from_secs(5);

struct Process {
    listener: UnixListener,
    greeting: HolderGreeting,
    orders: watch::Sender<HolderOrder>,
    reports: watch::Receiver<HolderReport>,
    taps: watch::Receiver<OpenTaps>,
}

/// Runs until a signal or an agent asks it to stop, or until it is not needed. `text` is that of the configuration.
pub fn run_device_daemon(config: ServerConfig, text: String) -> LocalBoxFuture<'static, Result<(), AgentError>> {
    Box::pin(async move {
        _ = std::fs::write("/proc/self/comm", NAME);
        avoid_oom_killer(&config);
        // The kernel sends SIGHUP to a stopped process whose agent dies.
        let _hangup = signal(SignalKind::hangup()).map_err(AgentError::DeviceDaemon)?;
        let mut common = Common::open(&config, machine_id(&config.state_dir)?)?;
        let (listener, for_taps) = take_place(&config, &mut common).map_err(AgentError::DeviceDaemon)?;
        let (stored, taps) = watch::channel(OpenTaps::new());
        let ((orders, ordered), (reported, reports)) = (watch::channel(<_>::default()), watch::channel(<_>::default()));
        let machine_id = common.machine_id.clone();
        let guard = PermitGuard::new(&config, &machine_id);
        let greeting = HolderGreeting { configuration: text, machine_id, follows_rails: true, ..<_>::default() };
        let mut process = Process { listener, greeting, orders, reports, taps };
        tracing::info!(pid = std::process::id(), "device daemon started");
        // Close the disks before the sockets, so that the end of the connection proves that the disks are gone.
        let _stopper = tokio::select! {
            () = hold(common, Channels { orders: ordered, reports: reported, news: <_>::default() }) => None,
            never = taps::store(for_taps, stored) => match never {},
            never = guard.enforce() => match never {},
            stopper = process.serve(&config, &guard) => stopper,
            _ = signals::stop_requested() => None,
        };
        drop(process);
        tracing::info!("device daemon stopping");
        Ok(())
    })
}

/// Returns the sockets for orders and for TAP devices. Having them proves that no other daemon uses the keeper.
fn take_place(config: &ServerConfig, common: &mut Common) -> io::Result<(UnixListener, UnixListener)> {
    let address = Address::of(&config.state_dir)?;
    let listeners = (address.listen()?, address.of_taps().listen()?);
    common.keeper = Keeper::open(Home { socket: address.of_keeper(), state_dir: config.state_dir.clone() })?;
    Ok(listeners)
}

/// Killing this process or its keeper would free little memory, and could discard every dirty page of its disks.
fn avoid_oom_killer(config: &ServerConfig) {
    if let Err(error) = std::fs::write("/proc/self/oom_score_adj", "-1000")
        && config.vhba.has_block_devices()
    {
        tracing::warn!(%error, "cannot protect `twinrail-disks` from the OOM killer; it needs CAP_SYS_RESOURCE");
    }
}

impl Process {
    /// Serves one agent after the other. Returns the connection that has asked it to stop.
    async fn serve(&mut self, config: &ServerConfig, guard: &PermitGuard) -> Option<Connection> {
        let folder = || config.state_dir.metadata().map(|it| (it.dev(), it.ino())).ok();
        let (own_folder, mut patience) = (folder(), FIRST_AGENT_WITHIN);
        loop {
            if let Ok(mut connection) = timeout(patience, accept(&self.listener)).await.map(Connection::new) {
                match self.relay(&mut connection).await {
                    Ok(()) => return Some(connection),
                    Err(_) => {
                        tracing::info!(vhbas = self.vhbas(), "the agent disconnected; the disks remain available")
                    }
                }
            }
            // No agent can come for a state directory that was removed or replaced.
            if self.vhbas() + self.vnics() == 0 && !guard.is_needed() || folder() != own_folder {
                return None;
            }
            patience = LOOK_EVERY;
        }
    }

    /// Ends well at an order to stop.
    async fn relay(&mut self, connection: &mut Connection) -> io::Result<()> {
        // This agent must not take a report on the former one's order for an answer.
        self.orders.send_replace(HolderOrder::default());
        self.reports.wait_for(|it| it.order == 0).await.map_err(io::Error::other)?;
        self.reports.mark_changed();
        connection.send(&HolderGreeting { vhbas: self.vhbas(), vnics: self.vnics(), ..self.greeting.clone() }).await?;
        loop {
            tokio::select! {
                biased;
                order = connection.receive() => match order? {
                    HolderOrder { stop: true, .. } => return Ok(()),
                    order => _ = self.orders.send_replace(order),
                },
                Ok(()) = self.reports.changed() => {
                    let report = self.reports.borrow_and_update().clone();
                    connection.send(&report).await?;
                }
                other = accept(&self.listener) => {
                    _ = Connection::new(other).send(&HolderGreeting { busy: true, ..HolderGreeting::default() }).await;
                }
            }
        }
    }

    fn vnics(&self) -> u32 {
        self.taps.borrow().len() as u32
    }

    fn vhbas(&self) -> u32 {
        self.reports.borrow().vhbas.len() as u32
    }
}
