//! Pending releases. The leader checks each one periodically, and begins it when nothing blocks it.

use std::time::Duration;

use futures::future::join_all;
use tokio::time::{Instant, sleep};
use twinrail_proto::domain::{Name, PendingRelease, Profile, ResourceKind, Revision};
use twinrail_proto::grpc::convert::resource_name;
use twinrail_proto::grpc::v1::{Disruption, Reason};
use twinrail_raft_store::state::{MoveStep, Operation, Versioned};

use super::assess::Mode;
use super::impact::Impact;
use super::inspect::HEARS_ALL_WITHIN;
use crate::director::calls::cluster::Cluster;

/// Each check makes a server look through its mounts and processes.
const CHECK_EVERY: Duration = Duration::from_secs(1);
/// For one check, through every director if necessary.
pub(super) const CHECK_TIMEOUT: Duration = Duration::from_secs(30);

pub(super) struct Pending {
    profile: Name,
    server: Name,
    revision: Revision,
    pub release: PendingRelease,
    pub impact: Impact,
}

impl Pending {
    pub fn of(profile: &Versioned<Profile>) -> Option<Self> {
        let binding = profile.value.binding.as_ref()?;
        let release = binding.pending.clone()?;
        let impact = Impact::of_release(&profile.value, release.to.as_ref());
        let (server, revision) = (binding.server.clone(), profile.modified);
        Some(Self { profile: profile.value.name.clone(), server, revision, release, impact })
    }
}

pub(crate) async fn release_when_safe(cluster: Cluster) {
    let (core, mut leads_since) = (cluster.core(), Instant::now());
    loop {
        sleep(CHECK_EVERY).await;
        if !core.leads() || !core.reaches_majority() {
            leads_since = Instant::now();
            continue;
        }
        let mut pending: Vec<Pending> = core.state.read().profiles().values().filter_map(Pending::of).collect();
        pending.retain(|it| it.release.stopping_since.is_none());
        // After an outage of the rails, a silent server may only be slower to come back than the directors.
        pending.retain(|it| core.hears(&it.server) || leads_since.elapsed() >= HEARS_ALL_WITHIN);
        join_all(pending.into_iter().map(|it| cluster.release_if_safe(it))).await;
    }
}

impl Cluster {
    /// What the profile's pending release is waiting for.
    pub(crate) async fn blockers_of(&self, profile: &Name, deadline: Instant) -> Vec<Disruption> {
        let Some(pending) = self.core().state.read().profiles().get(profile).and_then(Pending::of) else {
            return Vec::new();
        };
        if !pending.release.force {
            return self.blockers(&pending, false, deadline).await;
        }
        // A forced release waits for nothing else, and a read must not start a flush.
        let text = format!("server {} is flushing its file systems", pending.server);
        let resource = resource_name(ResourceKind::Server, &pending.server);
        vec![Disruption { resource, reason: Reason::DiskFlushing.into(), text, blocking: true }]
    }

    async fn release_if_safe(&self, pending: Pending) {
        if !self.blockers(&pending, true, Instant::now() + CHECK_TIMEOUT).await.is_empty() {
            return;
        }
        let Pending { profile, revision, release: PendingRelease { to, force, .. }, impact, .. } = pending;
        // The revision keeps a release that was cancelled meanwhile from beginning.
        let if_match = Some(revision);
        let operation = match impact.stops_first() {
            true => Operation::AdvanceMove { profile: profile.clone(), step: MoveStep::Stop { to, force }, if_match },
            false => Operation::ReleaseProfile { profile: profile.clone(), to, if_match },
        };
        if let Ok(Ok(_)) = self.core().propose(self.core().own_command(operation)).await {
            tracing::info!(%profile, "starting a pending release that is no longer blocked");
        }
    }

    pub(super) async fn blockers(&self, pending: &Pending, flush: bool, deadline: Instant) -> Vec<Disruption> {
        let force = pending.release.force;
        // The periodic check asks the target first: inspecting an idle disk opens it exclusively, which could make a `mount` fail.
        let moves = pending.impact.servers.values().find_map(|it| it.moves.as_ref());
        if let Some(moves) = moves.filter(|_| flush && !force) {
            let blockers = self.assess_target(moves, deadline).await;
            if !blockers.is_empty() {
                return blockers;
            }
        }
        let mut disruptions = self.assess(&pending.impact, Mode { flush, force, deadline }).await;
        disruptions.retain(|it| it.blocking);
        disruptions
    }
}
