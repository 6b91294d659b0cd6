//! The holder: a second process on a server that has the vHBAs, with their sockets, device nodes and commands. It goes on
//! while the agent is killed, restarted or upgraded, so programs do not notice that.
//!
//! ```text
//!   agent: run ── Holder ── link ══ unix socket ══ process ── hold ── Vhbas ══ rails ══ home
//!                        orders ──▶            ◀── reports
//! ```
//!
//! * **The agent decides, the holder carries.** Without an agent it keeps each vHBA's last home. Directors refuse an old
//!   epoch from it as from anybody.
//! * **It runs only where there are vHBAs.** The agent starts it for the first one, and it ends when it has neither a
//!   vHBA nor an agent.
//! * Where no second process is wanted or can be had, `hold` runs in the agent.

mod channels;
mod hold;
mod link;
mod order;
mod process;
mod socket;

use std::sync::Arc;

use tokio::sync::{Notify, watch};
use tokio::task::JoinSet;
use twinrail_proto::domain::Name;
use twinrail_proto::grpc::internal::v1::{HolderOrder, HolderReport, device_report};

use super::vhba::Common;
use channels::Channels;
pub use link::{Launch, stop_holders};
pub use order::{Order, Wanted};
pub use process::run_holder;

/// The agent's end.
pub struct Holder {
    orders: watch::Sender<HolderOrder>,
    reports: watch::Receiver<HolderReport>,
    _task: JoinSet<()>,
}

impl Holder {
    /// `launch`: None if the vHBAs stay in this process. `news` is told of each new report.
    pub fn start(common: Common, launch: Option<Launch>, news: Arc<Notify>) -> Self {
        let ((orders, ordered), (reported, reports)) = (watch::channel(<_>::default()), watch::channel(<_>::default()));
        let mut channels = Channels { orders: ordered, reports: reported, news };
        let mut task = JoinSet::new();
        task.spawn(async move {
            if let Some(launch) = launch
                && let Err(error) = link::keep(&launch, &common, &mut channels).await
            {
                tracing::warn!(%error, "no process holds the disks: they will go when this agent ends");
            }
            hold::hold(common, channels).await;
        });
        Self { orders, reports, _task: task }
    }

    pub fn order(&self, order: Order) {
        self.orders.send_if_modified(|last| {
            let mut next = order.write(last.number);
            let is_new = last.number == 0 || next != *last;
            next.number += u64::from(is_new);
            *last = next;
            is_new
        });
    }

    /// Something of the profile may still be there. That is so until the last order has been followed.
    pub fn may_have(&self, profile: &Name) -> bool {
        let (order, report) = (self.orders.borrow().number, self.reports.borrow());
        order == 0 || report.order != order || report.profiles.iter().any(|it| it == profile.as_str())
    }

    pub fn reports(&self) -> Vec<device_report::Device> {
        self.reports.borrow().vhbas.clone()
    }
}
