//! The agent's connection to the device daemon: it finds or starts the process, and relays orders and reports.

use std::convert::Infallible;
use std::io::{self, ErrorKind};
use std::process::Stdio;
use std::time::Duration;

use futures::future::LocalBoxFuture;
use tokio::io::AsyncWriteExt;
use tokio::process::{Child, Command};
use tokio::sync::watch;
use tokio::time::{Instant, sleep, sleep_until, timeout};
use twinrail_common::config::ServerConfig;
use twinrail_common::process::systemd::lasting_name;
use twinrail_datapath::edge::tap::OpenTaps;
use twinrail_failover::permit::RENEW_EVERY;
use twinrail_proto::grpc::internal::v1::{HolderGreeting, HolderOrder, HolderReport};

use super::channels::Channels;
use super::flush::flush_disks;
use super::replacement::{Condition, has_caught_up};
use super::settings;
use super::socket::{ANSWERS_WITHIN, Address, Connection, greet};
use super::supervision::Supervisor;
use crate::application::PermitGuard;
use crate::vhba::keeper::{end_keeper, keeper_runs};
use crate::vhba::{self, Common};

/// While a daemon starts, or has not noticed yet that the former agent is gone.
const TRY_AGAIN: Duration = Duration::from_millis(10);
/// The least time between two starts: a daemon that always fails must not keep the machine busy.
const START_AGAIN: Duration = Duration::from_millis(500);
/// How long the last report of a daemon stands while its successor catches up.
const CATCHES_UP_WITHIN: Duration = Duration::from_secs(3);

/// What a daemon is started with.
pub struct Launch {
    pub config: ServerConfig,
    /// Of the configuration. The file may have been edited since the agent read it.
    pub text: String,
    /// What the file says. It differs from `config` while [settings are pending](super::settings).
    wanted: ServerConfig,
}

/// What daemons had.
#[derive(Debug, Default)]
pub struct Held {
    pub vhbas: u32,
    pub vnics: u32,
    /// For each disk that was closed with unwritten data: its device node and the reason.
    pub unflushed: Vec<String>,
}

/// Keeps a daemon for as long as there are vHBAs, TAP devices or permits. Returns when none runs, and none is wanted or
/// can be had.
pub(super) async fn keep(
    launch: &Launch,
    common: &Common,
    channels: &mut Channels,
    mut taps: watch::Receiver<OpenTaps>,
    pending: &watch::Sender<Vec<&'static str>>,
    supervisor: &mut Supervisor,
) -> io::Result<()> {
    let address = Address::of(&launch.config.state_dir)?;
    let mut starting: Option<Child> = None;
    let mut next_start = Instant::now();
    loop {
        let greeted = greet(&address).await;
        let hangs = greeted.as_ref().is_err_and(|error| error.kind() != ErrorKind::PermissionDenied);
        supervisor.note(Condition { hangs, ..Condition::default() });
        let greeted = match greeted {
            Err(error) if error.kind() != ErrorKind::PermissionDenied => {
                tracing::warn!(%error, "cannot contact the device daemon");
                supervisor.replace_unknown(&address, common).await;
                sleep(START_AGAIN).await;
                continue;
            }
            greeted => greeted?,
        };
        match greeted {
            Some((_, HolderGreeting { busy: true, .. })) => sleep(TRY_AGAIN).await,
            Some((connection, greeting)) => {
                let Some(connection) = launch.keep_or_stop(connection, &greeting, &common.machine_id).await else {
                    continue;
                };
                let theirs = settings::config_of(&greeting);
                pending.send_replace(
                    theirs.map(|theirs| settings::differences(&launch.wanted, &theirs)).unwrap_or_default(),
                );
                tracing::info!(
                    vhbas = greeting.vhbas,
                    inherited = starting.take().is_none(),
                    "connected to the device daemon"
                );
                stay_connected(connection, &address, channels, supervisor).await;
            }
            None if !launch.config.vhba.holder => return Ok(()),
            None => match starting.as_mut().map(Child::try_wait).transpose()? {
                // Disks that wait for a daemon would fail if the agent took its place.
                Some(Some(status)) if keeper_runs(&address.of_keeper()) => {
                    tracing::error!(%status, "the device daemon did not start; its disks wait");
                    supervisor.note_crash();
                    starting = None;
                }
                Some(Some(status)) => {
                    return Err(io::Error::other(format!("the device daemon did not start ({status})")));
                }
                Some(None) => sleep(TRY_AGAIN).await,
                None => {
                    if common.memory.read_all().is_empty() && !keeper_runs(&address.of_keeper()) {
                        tokio::select! {
                            () = wait_for_a_vhba(channels) => {}
                            () = wait_for_a_permit(PermitGuard::new(&launch.config, &common.machine_id)) => {}
                            true = async { taps.wait_for(|it| !it.is_empty()).await.is_ok() } => {}
                        }
                    }
                    sleep_until(next_start).await;
                    next_start = Instant::now() + START_AGAIN;
                    match launch.start().await {
                        Err(error) if keeper_runs(&address.of_keeper()) => {
                            tracing::error!(%error, "cannot start the device daemon; its disks wait");
                            supervisor.note_crash();
                        }
                        child => starting = Some(child?),
                    }
                }
            },
        }
    }
}

/// Ends the daemons of this network namespace. Fails while an agent has one.
pub fn stop_device_daemons() -> LocalBoxFuture<'static, io::Result<Held>> {
    Box::pin(async {
        let mut held = Held::default();
        for address in Address::all()? {
            let Some((connection, greeting)) = greet(&address).await? else {
                end_keeper(&address.of_keeper());
                continue;
            };
            if greeting.busy {
                return Err(io::Error::new(
                    ErrorKind::ResourceBusy,
                    "an agent is running on this machine; stop it first",
                ));
            }
            held.vhbas += greeting.vhbas;
            held.vnics += greeting.vnics;
            held.unflushed.extend(stop(connection, None).await);
        }
        Ok(held)
    })
}

/// Fails the I/O that waits for a daemon that was killed, and removes its SCSI disks. No agent may be running.
pub async fn remove_abandoned_disks(config: &ServerConfig, machine_id: &str) {
    if let Ok(address) = Address::of(&config.state_dir)
        && let Ok(None) = greet(&address).await
    {
        end_keeper(&address.of_keeper());
        vhba::remove_abandoned_disks(machine_id);
    }
}

/// Returns when the daemon has ended or was killed.
async fn stay_connected(
    connection: Connection,
    address: &Address,
    channels: &mut Channels,
    supervisor: &mut Supervisor,
) {
    let pid = connection.peer();
    tokio::select! {
        Err(error) = relay(connection, channels) => {
            tracing::error!(%error, "the device daemon exited; restarting it");
            supervisor.note_crash();
        }
        () = supervisor.supervise(address, pid) => {}
    }
    if !supervisor.devices_are_kept(address) {
        tracing::error!("no keeper has held the disks of the device daemon; any that were in use have failed");
        channels.report(HolderReport::default());
    }
}

impl Launch {
    pub fn new(config: ServerConfig, text: String) -> Self {
        Self { wanted: config.clone(), config, text }
    }

    /// Postpones the changed settings of a running daemon whose disks are in use. No other agent may be running.
    pub async fn settle(self, machine_id: &str) -> Self {
        let Some((mut connection, greeting)) = self.find_daemon().await else { return self };
        let differs = |theirs: &ServerConfig| !settings::differences(&self.config, theirs).is_empty();
        match settings::config_of(&greeting).filter(|theirs| greeting.machine_id == machine_id && differs(theirs)) {
            Some(theirs) if settings::report_if_unused(&mut connection).await.is_none() => {
                Self { config: settings::postpone(self.config, theirs), text: settings::text_of(&greeting), ..self }
            }
            _ => self,
        }
    }

    async fn find_daemon(&self) -> Option<(Connection, HolderGreeting)> {
        let address = Address::of(&self.config.state_dir).ok()?;
        let find = async {
            loop {
                match greet(&address).await.ok()?? {
                    (_, HolderGreeting { busy: true, .. }) => sleep(TRY_AGAIN).await,
                    found => return Some(found),
                }
            }
        };
        timeout(ANSWERS_WITHIN, find).await.ok()?
    }

    /// The running program, also where its file has been replaced. A process group of its own keeps a Ctrl-C away.
    async fn start(&self) -> io::Result<Child> {
        let mut command = Command::new("/proc/self/exe");
        command.arg0(lasting_name("twinrail")).args(["server", "hold-disks"]).process_group(0);
        let mut child = command.stdin(Stdio::piped()).stdout(Stdio::null()).spawn()?;
        child.stdin.take().ok_or(ErrorKind::BrokenPipe)?.write_all(self.text.as_bytes()).await?;
        Ok(child)
    }

    /// Stops a daemon that belongs to another machine ID, or has other settings and no disk in use.
    async fn keep_or_stop(
        &self,
        mut connection: Connection,
        daemon: &HolderGreeting,
        machine_id: &str,
    ) -> Option<Connection> {
        let mut report = None;
        if daemon.machine_id == machine_id {
            let fits = |theirs: ServerConfig| settings::differences(&self.config, &theirs).is_empty();
            if !settings::config_of(daemon).is_some_and(fits) {
                report = settings::report_if_unused(&mut connection).await;
            }
            if report.is_none() {
                return Some(connection);
            }
        }
        tracing::warn!(vhbas = daemon.vhbas, "the disk settings have changed; closing the disks to apply them");
        for problem in stop(connection, report).await {
            tracing::error!(problem, "cannot flush a disk before closing it; unwritten data is lost");
        }
        None
    }
}

/// Flushes and closes the disks. Returns what could not be flushed. `report`: the first one, if it was read already.
async fn stop(mut connection: Connection, report: Option<HolderReport>) -> Vec<String> {
    let unflushed = flush_disks(&mut connection, report).await;
    if connection.send(&HolderOrder { stop: true, ..HolderOrder::default() }).await.is_ok() {
        while connection.receive::<HolderReport>().await.is_ok() {}
    }
    unflushed
}

/// Answers the orders that name no vHBA.
async fn wait_for_a_vhba(channels: &mut Channels) {
    let mut order = channels.orders.borrow_and_update().clone();
    while order.vhbas.is_empty() {
        channels.report(HolderReport { order: order.number, ..HolderReport::default() });
        order = channels.next_order().await;
    }
}

async fn wait_for_a_permit(guard: PermitGuard) {
    while !guard.is_needed() {
        sleep(RENEW_EVERY).await;
    }
}

async fn relay(mut connection: Connection, channels: &mut Channels) -> io::Result<Infallible> {
    channels.orders.mark_changed();
    let mut predecessor = Some(channels.reports.borrow().clone()).filter(|report| report.survives);
    let mut withheld = None;
    let deadline = Instant::now() + CATCHES_UP_WITHIN;
    loop {
        tokio::select! {
            biased;
            report = connection.receive() => {
                let report = report?;
                predecessor.take_if(|predecessor| has_caught_up(&report, predecessor));
                match predecessor {
                    Some(_) => withheld = Some(report),
                    None => channels.report(report),
                }
            }
            () = sleep_until(deadline), if predecessor.is_some() => {
                predecessor = None;
                channels.report(withheld.take().unwrap_or_default());
            }
            order = channels.next_order() => connection.send(&order).await?,
        }
    }
}
