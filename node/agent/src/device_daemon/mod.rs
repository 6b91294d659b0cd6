//! The device daemon (`twinrail-disks`, `holder` in settings and .proto files): a second process on a server that owns
//! the vHBAs with their sockets, device nodes and commands, and keeps the TAP devices open. It keeps running while the
//! agent is killed, restarted or upgraded, so applications are not affected.
//!
//! ```text
//!   agent: run ── DeviceDaemon ── link ══ unix socket ══ process ── hold ── Vhbas ══ rails ══ home
//!                              orders ──▶            ◀── reports
//! ```
//!
//! * **The agent decides, the daemon carries.** Without an agent it keeps each vHBA's last home. Directors refuse an
//!   old epoch from it as from anybody.
//! * **It kills a protected service whose permit has ended**, in case the agent hangs.
//! * **It runs only where there are vHBAs, TAP devices or permits.** The agent starts it for the first one, and it ends
//!   when it has neither one of them nor an agent.
//! * **It can be killed.** Its loop devices wait in the [keeper](crate::vhba::keeper) for the next daemon. That is also
//!   how the agent replaces one that hangs or is outdated.
//! * Where no second process is wanted or can be had, `hold` runs in the agent.

mod channels;
mod flush;
mod hold;
mod link;
mod order;
mod process;
mod replacement;
mod settings;
mod socket;
mod supervision;
mod taps;

use std::sync::Arc;

use tokio::sync::{Notify, watch};
use tokio::task::JoinSet;
use twinrail_datapath::edge::tap::{OpenTaps, TapDevices};
use twinrail_proto::domain::{Name, Rail, RailAddresses};
use twinrail_proto::grpc::internal::v1::{HolderOrder, HolderReport, device_report};
use twinrail_proto::grpc::v1::Reason;

use super::vhba::Common;
use super::vhba::keeper::end_keeper;
use channels::Channels;
pub use link::{Launch, remove_abandoned_disks, stop_device_daemons};
pub use order::{Order, Wanted};
pub use process::run_device_daemon;
use replacement::Condition;
use socket::Address;
use supervision::Supervisor;

const HANGS: &str =
    "the server's device daemon `twinrail-disks` does not answer; resume it if it is suspended, otherwise kill it";

const CRASHES: &str =
    "the server's device daemon `twinrail-disks` ends repeatedly, and disk I/O waits each time; see the agent's log";

const NOT_REPLACED: &str = "the server's device daemon `twinrail-disks` still runs the previous program";

const OUTDATED: &str = "the server's device daemon `twinrail-disks` is from an earlier release. It does not encrypt disk \
                        data, enforce permits, or protect disks without a mount from other writers and volumes. Reboot \
                        the server when you can";

/// The agent's end.
pub struct DeviceDaemon {
    /// `[vhba] poll`. Each order carries it, so a change needs no new daemon.
    pub polls: bool,
    rails: RailAddresses,
    orders: watch::Sender<HolderOrder>,
    reports: watch::Receiver<HolderReport>,
    taps: watch::Sender<OpenTaps>,
    condition: watch::Receiver<Condition>,
    /// The names of the settings that the daemon lacks.
    pending: watch::Receiver<Vec<&'static str>>,
    _tasks: JoinSet<()>,
}

impl DeviceDaemon {
    /// `launch`: None if the vHBAs stay in this process. `news` is told of each new report.
    pub async fn start(common: Common, launch: Option<Launch>, news: Arc<Notify>) -> Self {
        let ((orders, ordered), (reported, reports)) = (watch::channel(<_>::default()), watch::channel(<_>::default()));
        let (taps, mut tasks) = (watch::Sender::default(), JoinSet::new());
        if let Some(address) = launch.as_ref().and_then(|it| Address::of(&it.config.state_dir).ok()) {
            match taps::inherit(&address.of_taps()).await {
                Ok(inherited) => _ = taps.send_replace(inherited),
                Err(error) => {
                    tracing::warn!(%error, "cannot take over the previous agent's TAP devices from the device daemon")
                }
            }
            tasks.spawn(taps::share(address.of_taps(), taps.subscribe()));
        }
        let (polls, rails) = (common.settings.poll, common.rails);
        let (mut channels, wanted) = (Channels { orders: ordered, reports: reported, news }, taps.subscribe());
        let (pending_sender, pending) = watch::channel(Vec::new());
        let (observed, condition) = watch::channel(Condition::default());
        let mut supervisor = Supervisor::new(&channels, observed);
        tasks.spawn(async move {
            if let Some(launch) = launch {
                let kept = link::keep(&launch, &common, &mut channels, wanted, &pending_sender, &mut supervisor).await;
                if let Err(error) = kept {
                    tracing::warn!(%error, "running without a device daemon: disks will be removed when this agent exits");
                }
                supervisor.retire();
                _ = Address::of(&launch.config.state_dir).map(|address| end_keeper(&address.of_keeper()));
            }
            hold::hold(common, channels).await;
        });
        Self { polls, rails, orders, reports, taps, condition, pending, _tasks: tasks }
    }

    /// They begin with those that the daemon had.
    pub fn tap_devices(&self) -> TapDevices {
        let (inherited, taps) = (self.taps.borrow().clone(), self.taps.clone());
        TapDevices::new(inherited, move |all| _ = taps.send_replace(all.clone()))
    }

    pub fn order(&self, order: Order) {
        self.orders.send_if_modified(|last| {
            let mut next = order.write(last.number, self.rails);
            let is_new = last.number == 0 || next != *last;
            next.number += u64::from(is_new);
            *last = next;
            is_new
        });
    }

    /// Something of the profile may still be there. That is so until the last order has been followed.
    pub fn may_have(&self, profile: &Name) -> bool {
        !self.has_followed_orders() || self.reports.borrow().profiles.iter().any(|it| it == profile.as_str())
    }

    pub fn has_followed_orders(&self) -> bool {
        let order = self.orders.borrow().number;
        order != 0 && self.reports.borrow().order == order
    }

    pub fn reports(&self) -> Vec<device_report::Device> {
        let mut vhbas = self.reports.borrow().vhbas.clone();
        let Condition { hangs, has_just_crashed, .. } = *self.condition.borrow();
        if let Some(problem) = self.problem().filter(|_| hangs || has_just_crashed) {
            for vhba in &mut vhbas {
                vhba.problem.clone_from(&problem);
                vhba.set_reason(Reason::DeviceDaemonHung);
            }
        }
        vhbas
    }

    /// Describes the first vHBA that has fallen back from RDMA to TCP.
    pub fn rdma_failure(&self) -> Option<String> {
        let reports = self.reports.borrow();
        let mut paths = reports.vhbas.iter().filter_map(|device| device.vhba.as_ref());
        let path = paths.find(|path| !path.rdma_failure.is_empty())?;
        let (director, rail) = (&path.director, Rail::ALL.get(path.rail as usize)?);
        Some(format!(
            "disk data use TCP, because RDMA to director {director} failed on rail {rail}: {}",
            path.rdma_failure
        ))
    }

    /// A daemon outlives the upgrade of its agent. Only one of this release sets `lun_rules`.
    pub fn outdated(&self) -> Option<String> {
        let report = self.reports.borrow();
        let text = match &*self.condition.borrow() {
            _ if !report.lun_rules => OUTDATED.to_owned(),
            Condition { is_outdated: false, .. } => return None,
            Condition { needed_export: Some(socket), .. } => format!(
                "{NOT_REPLACED}, because the client of {} lacks QEMU's `reconnect-delay`. Stop or move that client when you can",
                socket.display()
            ),
            _ => format!("{NOT_REPLACED}. It is replaced when each vHBA has a director, and no live move is prepared"),
        };
        (!report.vhbas.is_empty()).then_some(text)
    }

    pub fn pending_settings(&self) -> Option<String> {
        let pending = self.pending.borrow();
        (!pending.is_empty()).then(|| settings::describe(&pending))
    }

    pub fn problem(&self) -> Option<String> {
        let Condition { hangs, keeps_crashing, .. } = *self.condition.borrow();
        hangs.then_some(HANGS).or(keeps_crashing.then_some(CRASHES)).map(str::to_owned)
    }
}
