//! Metrics about the whole cluster: problems, profiles, pools and failovers.

use std::collections::BTreeMap;
use std::fmt;

use twinrail_common::clock::unix_millis;
use twinrail_common::telemetry::metrics::{Families, Labels};
use twinrail_proto::domain::{AdapterKind, FailoverCause, MoveState, Profile, UnixMillis};
use twinrail_proto::grpc::v1::{ClusterProblem, Severity};
use twinrail_raft_store::state::State;

use super::label_value;
use crate::cluster::core::Core;
use crate::monitoring::webhook::affected;
use crate::serving::traffic::failovers::NewReceipts;

const FAILOVER_CAUSES: [&str; 7] =
    ["director_lost", "paths_lost", "uplink_lost", "drain", "rebalance", "operator", "homeless"];
const MOVE_CAUSES: [&str; 4] = ["server_lost", "application_failed", "shutdown", "operator"];
const MOVE_RESULTS: [&str; 3] = ["done", "failed", "stayed"];

/// An isolated director exports no problems, because the other directors may be serving all profiles.
pub fn problems(core: &Core, families: &mut Families<'_>) -> fmt::Result {
    let list = core.reports.monitor.list(&core.state.read(), false);
    if !list.incomplete.is_empty() && !core.reports.monitor.is_leading() {
        return Ok(());
    }
    let counts = [Severity::Critical, Severity::Warning, Severity::Info].map(|severity| {
        let count = list.problems.iter().filter(|problem| problem.severity() == severity).count();
        (vec![("severity", label_value(severity.as_str_name()))], count as f64)
    });
    families.gauges("problems", "Open problems; absent while this director lacks the leader's list", counts)?;
    let open = list.problems.iter().map(|problem| {
        let mut labels = problem_labels(problem);
        // The encoder does not escape values, and a part may come from a server.
        let part = problem.part.replace('\\', "\\\\").replace('"', "\\\"").replace('\n', "\\n");
        labels.extend([("subject", problem.subject.clone()), ("part", part), ("affected", affected(problem))]);
        (labels, 1.0)
    });
    families.gauges("problem", "1 for each open problem, with the first affected adapters or profiles", open)?;
    let mut by_profile = BTreeMap::new();
    for problem in &list.problems {
        for profile in &problem.profiles {
            let mut labels = problem_labels(problem);
            labels.push(("profile", profile.trim_start_matches("profiles/").to_owned()));
            *by_profile.entry(labels).or_default() += 1.0;
        }
    }
    families.gauges("profile_problems", "Open problems that affect the profile", by_profile)
}

fn problem_labels(problem: &ClusterProblem) -> Labels {
    vec![
        ("reason", label_value(problem.reason().as_str_name())),
        ("severity", label_value(problem.severity().as_str_name())),
        ("acknowledged", problem.acknowledge_time.is_some().to_string()),
    ]
}

pub fn resources(core: &Core, families: &mut Families<'_>) -> fmt::Result {
    if !core.reports.monitor.is_leading() {
        return Ok(());
    }
    let states = core.reports.monitor.profile_states();
    let states =
        states.iter().map(|(name, state)| (vec![("profile", name.to_string()), ("state", state.to_string())], 1.0));
    let help = "1 for the profile's state: undeployed, starting, running, moving, stopped or outage (leader only)";
    families.gauges("profile_state", help, states)?;
    let adapters: Vec<_> =
        core.state.read().profiles().values().flat_map(|profile| adapter_names(&profile.value)).collect();
    families.gauges("adapter_info", "1 for each deployed adapter, with its names (leader only)", adapters)?;
    let pools = pool_usage(&core.state.read(), unix_millis());
    families.gauges(
        "pool_addresses",
        "Addresses of the pool that are used, quarantined, retired or free (leader only)",
        pools,
    )
}

fn adapter_names(profile: &Profile) -> impl Iterator<Item = (Labels, f64)> {
    profile.adapters().filter_map(|adapter| {
        let server = &profile.binding.as_ref()?.server;
        let kind = if adapter.kind == AdapterKind::Vnic { "vnic" } else { "vhba" };
        let labels = vec![
            ("adapter", adapter.id.to_string()),
            ("profile", profile.name.to_string()),
            ("name", adapter.name.to_string()),
            ("kind", kind.to_owned()),
            ("network", adapter.network.to_string()),
            ("server", server.to_string()),
        ];
        Some((labels, 1.0))
    })
}

fn pool_usage(state: &State, now: UnixMillis) -> Vec<(Labels, f64)> {
    let mut rows = Vec::new();
    for (name, pool) in state.pools() {
        let usage = state.pool_usage(&pool.value, now);
        for (kind, count) in [
            ("used", usage.used),
            ("quarantined", usage.quarantined),
            ("retired", usage.retired),
            ("free", usage.free()),
        ] {
            rows.push((vec![("pool", name.to_string()), ("state", kind.to_owned())], count as f64));
        }
    }
    rows
}

/// Counts the receipts at each scrape. All series start at 0, so that Prometheus sees their first increase.
pub struct FailoverCounts {
    receipts: NewReceipts,
    failovers: BTreeMap<&'static str, u64>,
    /// By cause and result.
    moves: BTreeMap<[&'static str; 2], u64>,
}

impl FailoverCounts {
    pub fn since(start: UnixMillis) -> Self {
        Self {
            receipts: NewReceipts::since(start),
            failovers: FAILOVER_CAUSES.map(|cause| (cause, 0)).into(),
            moves: MOVE_CAUSES.into_iter().flat_map(|cause| MOVE_RESULTS.map(|result| ([cause, result], 0))).collect(),
        }
    }

    pub fn encode(&mut self, state: &State, families: &mut Families<'_>) -> fmt::Result {
        for receipt in self.receipts.take(state) {
            *self.counter(&receipt.value.cause) += 1;
        }
        let failovers = self.failovers.iter().map(|(cause, count)| (vec![("cause", cause.to_string())], *count));
        families.counters(
            "failovers",
            "Failovers and planned changes of homes; each director counts all",
            failovers,
        )?;
        let moves = self.moves.iter().map(|([cause, result], count)| {
            (vec![("cause", cause.to_string()), ("result", result.to_string())], *count)
        });
        families.counters("profile_moves", "Moves of profiles in `failover list`; each director counts all", moves)
    }

    fn counter(&mut self, cause: &FailoverCause) -> &mut u64 {
        let label = cause_label(cause);
        let FailoverCause::ProfileMove { record, .. } = cause else { return self.failovers.entry(label).or_default() };
        let result = match record.state {
            MoveState::Done => "done",
            MoveState::Stayed => "stayed",
            MoveState::Failed | MoveState::InProgress | MoveState::Returning => "failed",
        };
        self.moves.entry([label, result]).or_default()
    }
}

fn cause_label(cause: &FailoverCause) -> &'static str {
    match cause {
        FailoverCause::DirectorLost(_) => "director_lost",
        FailoverCause::PathsLost { .. } => "paths_lost",
        FailoverCause::UplinkLost { .. } | FailoverCause::SanLost { .. } => "uplink_lost",
        FailoverCause::Drain(_) => "drain",
        FailoverCause::Rebalance => "rebalance",
        FailoverCause::Homeless => "homeless",
        FailoverCause::ProfileMove { record, .. } if record.server_lost || record.is_preemption() => "server_lost",
        FailoverCause::ProfileMove { record, .. } if record.is_handover() => "shutdown",
        FailoverCause::ProfileMove { record, .. } if record.failure.is_some() => "application_failed",
        FailoverCause::ProfileMove { .. } | FailoverCause::Operator => "operator",
    }
}
