//! Whether each profile works, the cluster's problems and the progress of its tasks, as pure functions of the replicated state and of what the
//! directors observe. The director supplies the observations and the time.
//!
//! ```text
//!   agents' reports ──▶ verdict ──▶ Profile.status
//!          ┌───────────────┘
//!          ▼
//!   state, observed ──▶ machines, paths, profiles ──▶ findings ──▶ list ──▶ API, metrics, webhook
//!          │             what is wrong now            one for      delays, history
//!          └──▶ tasks                                 each cause
//! ```

mod advice;
pub mod cluster_stop;
mod dependencies;
pub mod disks;
mod findings;
mod graces;
pub mod key;
pub mod latency;
pub mod list;
pub mod luns;
mod machines;
mod neighbours;
pub mod observed;
mod paths;
mod planned;
pub mod profiles;
mod progress;
mod quality;
mod restrictions;
mod spread;
mod storage;
pub mod tasks;
#[cfg(test)]
mod tests;
mod tokens;
mod unobserved;
pub mod verdict;

use twinrail_proto::domain::Severity;
use twinrail_proto::grpc::v1::Reason;
use twinrail_raft_store::state::State;

use findings::Findings;
use observed::Observed;

/// Everything that is wrong at this moment.
pub fn detect(state: &State, observed: &Observed) -> Findings {
    let mut findings = Findings::default();
    if state.cluster_stop().is_some() {
        let text = "the cluster is stopped: no application starts, and takeovers and other problems are suspended";
        findings.add(Severity::Warning, findings::CLUSTER, Reason::ClusterStopped, text);
        return findings;
    }
    machines::check_directors(state, observed, &mut findings);
    quality::check(observed, &mut findings);
    if let Some(cause) = &observed.no_quorum {
        graces::check_without_quorum(state, observed, cause, &mut findings);
        dependencies::check(state, observed, &mut findings);
        planned::soften(state, observed, &mut findings);
        return findings;
    }
    machines::check_cluster(state, observed, &mut findings);
    machines::check_servers(state, observed, &mut findings);
    paths::check(observed, &mut findings);
    profiles::check(state, observed, &mut findings);
    graces::check_releases(state, observed, &mut findings);
    dependencies::check(state, observed, &mut findings);
    storage::check(state, &mut findings);
    tokens::check(state, observed.now, &mut findings);
    restrictions::check(state, observed, &mut findings);
    neighbours::check(state, &mut findings);
    planned::soften(state, observed, &mut findings);
    findings.unobserved = unobserved::Unobserved::find(state, observed);
    machines::merge_roles(state, &mut findings);
    for (id, task) in state.tasks().iter().filter(|(_, task)| tasks::needs_operator(state, task)) {
        let cause = task.failure().map_or("", |cause| &cause.text);
        let text = format!("failed to {}: {cause}", tasks::summary(&task.goal));
        findings.add(Severity::Warning, &tasks::task_name(*id), Reason::TaskFailed, text);
    }
    findings
}
