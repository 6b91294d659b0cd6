//! The last report of each director, including this one. Directors ask each other once a second.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use twinrail_failover::Moment;
use twinrail_proto::domain::DirectorId;
use twinrail_proto::grpc::internal::v1::NetworkReport;
use twinrail_proto::grpc::v1::{Carrier, Security};

/// The default stands for a director that has not reported.
#[derive(Clone, Debug, Default)]
pub struct DirectorReport {
    pub version: String,
    /// The usage of the store's file system, in percent. 0 if it is unknown.
    pub disk_used: u32,
    pub security: Security,
    pub datapath: Option<Carrier>,
    pub network: Arc<NetworkReport>,
    /// `None` in this director's own report.
    pub received_at: Option<Moment>,
    /// Whether the director answered as a member of this cluster, with the store that is registered for it.
    pub is_member: bool,
}

pub struct DirectorReports {
    own_id: u64,
    by_id: Mutex<BTreeMap<u64, Arc<DirectorReport>>>,
}

impl DirectorReports {
    pub fn new(own_id: u64, own: DirectorReport) -> Self {
        Self { own_id, by_id: Mutex::new([(own_id, Arc::new(own))].into()) }
    }

    pub fn of(&self, id: u64) -> Arc<DirectorReport> {
        self.by_id.lock().get(&id).cloned().unwrap_or_default()
    }

    pub fn own(&self) -> Arc<DirectorReport> {
        self.of(self.own_id)
    }

    pub fn update_own(&self, update: impl FnOnce(&mut DirectorReport)) {
        update(Arc::make_mut(self.by_id.lock().entry(self.own_id).or_default()));
    }

    /// Each probe updates its own part.
    pub fn update_own_network(&self, update: impl FnOnce(&mut NetworkReport)) {
        self.update_own(|report| update(Arc::make_mut(&mut report.network)));
    }

    pub fn record(&self, id: u64, report: DirectorReport) {
        self.by_id.lock().insert(id, Arc::new(report));
    }

    /// Forgets the other directors that are no longer listed.
    pub fn retain(&self, is_listed: impl Fn(u64) -> bool) {
        self.by_id.lock().retain(|id, _| *id == self.own_id || is_listed(*id));
    }

    /// Another director's last report, and when it arrived.
    pub fn last_network(&self, id: DirectorId) -> Option<(Moment, Arc<NetworkReport>)> {
        let report = self.of(id.0);
        Some((report.received_at?, report.network.clone()))
    }

    /// The other members' reports that are younger than `max_age`.
    pub fn recent_networks(&self, max_age: Duration, now: Moment) -> Vec<(DirectorId, Arc<NetworkReport>)> {
        let is_recent = |report: &DirectorReport| report.received_at.is_some_and(|at| now.since(at) < max_age);
        let all = self.by_id.lock();
        let recent = all.iter().filter(|(_, report)| report.is_member && is_recent(report));
        recent.map(|(id, report)| (DirectorId(*id), report.network.clone())).collect()
    }
}
