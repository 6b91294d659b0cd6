//! The leader's part of `cluster stop`. [`twinrail_status::cluster_stop`] decides the order. At the end, each profile's
//! disks are checked and flushed as for an undeployment.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use futures::{StreamExt, stream};
use tokio::time::{Instant, sleep};
use twinrail_proto::domain::{Goal, Name, Profile, Revision};
use twinrail_proto::grpc::v1::Disruption;
use twinrail_raft_store::state::{Operation, TaskChange};
use twinrail_status::cluster_stop::{next_to_halt, of_stop};
use twinrail_status::observed::ServerReport;

use super::reports::reports_on;
use crate::cluster::calls::cluster::Cluster;
use crate::cluster::core::SharedCore;
use crate::control::inspection::moves::disks_in_use;

const INTERVAL: Duration = Duration::from_millis(500);
const CHECK_TIMEOUT: Duration = Duration::from_secs(30);
const CHECKS_AT_ONCE: usize = 32;

pub async fn follow_cluster_stop(core: SharedCore) {
    let cluster = Cluster::new(core.clone());
    loop {
        sleep(INTERVAL).await;
        if let Some(task) = running_stop(&cluster).filter(|_| core.consensus.leads())
            && let Some(change) = next_change(&cluster, task).await
            && running_stop(&cluster) == Some(task)
        {
            core.consensus.propose_when_all_can_read(Operation::ChangeTask(change)).await;
        }
    }
}

fn running_stop(cluster: &Cluster) -> Option<Revision> {
    let state = cluster.local_state();
    state.unfinished_task_of(None).filter(|(_, task)| task.goal == Goal::StopCluster).map(|(id, _)| id)
}

async fn next_change(cluster: &Cluster, task: Revision) -> Option<TaskChange> {
    let reports = all_reports(cluster).await;
    let next = next_to_halt(&cluster.local_state(), &reports);
    if !next.is_empty() {
        return Some(TaskChange::Halt(next));
    }
    let has_stopped = of_stop(&cluster.local_state(), &reports).is_none();
    let is_done = has_stopped && disk_obstacle(cluster, true, Instant::now() + CHECK_TIMEOUT).await.is_none();
    is_done.then(|| TaskChange::Finish(vec![(task, None)]))
}

pub(super) async fn all_reports(cluster: &Cluster) -> BTreeMap<Name, ServerReport> {
    let servers: BTreeSet<Name> = cluster.local_state().servers().keys().cloned().collect();
    reports_on(cluster, servers).await
}

/// The first reason why the power must stay on, although the applications have stopped.
pub(crate) async fn disk_obstacle(cluster: &Cluster, flush: bool, deadline: Instant) -> Option<Disruption> {
    let profiles: Vec<Profile> = {
        let state = cluster.local_state();
        let deployed =
            state.profiles().values().map(|stored| &stored.value).filter(|profile| profile.binding.is_some());
        deployed.cloned().collect()
    };
    let check = |profile: Profile| async move { disks_in_use(cluster, &profile, flush, deadline).await };
    stream::iter(profiles).map(check).buffered(CHECKS_AT_ONCE).flat_map(stream::iter).boxed().next().await
}
