//! Orders and reports within one process. Only the newest of each counts.

use std::sync::Arc;

use tokio::sync::{Notify, watch};
use twinrail_proto::grpc::internal::v1::{HolderOrder, HolderReport};

/// The ends that follow orders and report.
pub(super) struct Channels {
    pub orders: watch::Receiver<HolderOrder>,
    pub reports: watch::Sender<HolderReport>,
    pub news: Arc<Notify>,
}

impl Channels {
    /// Cancel-safe. Dropping the sender also ends this task.
    pub async fn next_order(&mut self) -> HolderOrder {
        if self.orders.changed().await.is_err() {
            std::future::pending().await
        }
        self.orders.borrow_and_update().clone()
    }

    pub fn report(&self, report: HolderReport) {
        if self.reports.send_if_modified(|last| std::mem::replace(last, report) != *last) {
            self.news.notify_one();
        }
    }
}
