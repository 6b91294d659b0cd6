//! The progress of unfinished tasks, and the leader's loop that records their results.

use std::collections::BTreeMap;
use std::time::Duration;

use twinrail_common::clock;
use twinrail_failover::Moment;
use twinrail_proto::domain::{Goal, Name, Revision};
use twinrail_proto::grpc::convert::adapter_name;
use twinrail_proto::grpc::v1::Reason;
use twinrail_raft_store::state::{Operation, State, TaskChange};

use super::cluster_stop::all_reports;
use super::reports::reports_on;
use crate::cluster::calls::cluster::Cluster;
use crate::cluster::core::SharedCore;
use crate::control::inspection::staying_adapters;
use twinrail_status::cluster_stop::{of_start, of_stop};
use twinrail_status::observed::{Cause, report_of};
use twinrail_status::tasks::{Progress, of_profile, of_storage};

const INTERVAL: Duration = Duration::from_millis(250);
/// The results in one command. The others wait for the next.
const FINISH_AT_ONCE: usize = 256;
/// The progress of a cluster's stop once all applications have stopped.
pub const CHECKING_DISKS: &str = "checking the disks";

pub async fn follow_tasks(core: SharedCore) {
    let cluster = Cluster::new(core.clone());
    let mut ticks = clock::every(INTERVAL);
    // The tasks that wait for something on their target, each with the time since when.
    let mut waiting: BTreeMap<Revision, Moment> = BTreeMap::new();
    loop {
        ticks.tick().await;
        let before = std::mem::take(&mut waiting);
        if !core.consensus.leads() || core.control.lease_left().is_none() {
            continue;
        }
        let now = clock::now();
        let since = |id| before.get(&id).copied().unwrap_or(now);
        let mut results = Vec::new();
        for (id, progress) in task_progress(&cluster, |id| now.since(since(id))).await {
            match progress {
                Progress::Unfinished(..) => waiting.extend(progress.can_time_out().then(|| (id, since(id)))),
                Progress::Succeeded => results.push((id, None)),
                Progress::Failed(cause) => results.push((id, Some(cause.into()))),
            }
        }
        if !results.is_empty() {
            results.truncate(FINISH_AT_ONCE);
            core.consensus.propose_when_all_can_read(Operation::ChangeTask(TaskChange::Finish(results))).await;
        }
    }
}

/// The progress of all unfinished tasks.
pub(crate) async fn task_progress(
    cluster: &Cluster,
    waited: impl Fn(Revision) -> Duration,
) -> BTreeMap<Revision, Progress> {
    let servers = {
        let state = cluster.local_state();
        let profiles = state.unfinished_tasks().filter_map(|(_, task)| state.profiles().get(task.goal.profile()?));
        profiles.filter_map(|profile| Some(profile.value.binding.as_ref()?.server.clone())).collect()
    };
    let concerns_all =
        cluster.local_state().unfinished_task_of(None).is_some_and(|(_, task)| !matches!(task.goal, Goal::Roll(_)));
    let reports = if concerns_all { all_reports(cluster).await } else { reports_on(cluster, servers).await };
    let leader = cluster.core().consensus.leader();
    let state = cluster.local_state();
    let progress = |id, goal: &Goal| match goal {
        Goal::Deploy { profile, .. }
        | Goal::Undeploy { profile }
        | Goal::Move { profile, .. }
        | Goal::Start { profile }
        | Goal::Restart { profile }
        | Goal::Stop { profile } => {
            let found = state.profiles().get(profile)?;
            Some(explained(cluster, profile, of_profile(goal, &found.value, report_of(&reports, found), waited(id))))
        }
        Goal::Evacuate { .. } | Goal::Refill { .. } => {
            let left = state.parts_of(id).filter(|part| part.end.is_none()).count();
            Some(Progress::Unfinished(format!("moving profiles, {left} left"), None))
        }
        Goal::Drain { director } => Some(match adapters_at(&state, director).count() {
            0 if leader.as_ref().is_some_and(|leader| leader != director) => Progress::Succeeded,
            0 => Progress::Unfinished("waiting for another director to become the leader".to_owned(), None),
            left => Progress::Unfinished(format!("draining, {left} left"), None),
        }),
        Goal::Roll(roll) => {
            let cause = roll.reboot.as_ref().map(|reboot| &reboot.waits_for).filter(|cause| !cause.is_empty());
            Some(Progress::Unfinished(cause.map_or(roll.progress(), |it| format!("{}: {it}", roll.progress())), None))
        }
        // The task has begun since the reports were collected.
        Goal::StopCluster | Goal::StartCluster if !concerns_all => None,
        Goal::StopCluster => {
            Some(of_stop(&state, &reports).unwrap_or(Progress::Unfinished(CHECKING_DISKS.to_owned(), None)))
        }
        Goal::StartCluster => Some(of_start(&state, &reports, waited(id))),
        Goal::Storage(goal) => Some(of_storage(&state, goal, &reports, waited(id))),
    };
    state.unfinished_tasks().filter_map(|(id, task)| Some((id, progress(id, &task.goal)?))).collect()
}

/// Replaces a symptom by its cause from the list of problems, such as the array's reason for refusing a login.
fn explained(cluster: &Cluster, profile: &Name, mut progress: Progress) -> Progress {
    if let Progress::Unfinished(_, cause @ None) = &mut progress {
        *cause = cluster
            .core()
            .reports
            .outage_of(profile)
            .filter(|outage| outage.reason() == Reason::WaitingForGrace)
            .map(Cause::from);
    }
    if let Progress::Unfinished(_, Some(cause)) | Progress::Failed(cause) = &mut progress
        && matches!(cause.reason(), Reason::HomeNotReady | Reason::NoHome | Reason::AgentNotAttached)
        && let Some(outage) =
            cluster.core().reports.outage_of(profile).filter(|outage| outage.reason() != Reason::ProfileUnavailable)
    {
        *cause = outage.into();
    }
    progress
}

/// Why a drain cannot complete now.
pub(crate) fn drain_obstacle(cluster: &Cluster, director: &Name) -> Option<Cause> {
    let staying = staying_adapters(cluster.core(), director).len();
    let text = format!("no other director can serve {staying} of the adapters of director {director}");
    (staying > 0).then(|| Cause::new(Reason::AdapterStays, text))
}

/// The resource names of the adapters whose home is this director.
pub fn adapters_at(state: &State, director: &Name) -> impl Iterator<Item = String> {
    state.profiles().iter().flat_map(move |(name, profile)| {
        let served = profile.value.adapters().filter(move |adapter| adapter.home.director.as_ref() == Some(director));
        served.map(move |adapter| adapter_name(name, adapter.kind, adapter.name))
    })
}
