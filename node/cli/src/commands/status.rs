//! `status`: the first command for an operator on call.

use std::collections::BTreeMap;
use std::time::SystemTime;

use serde_json::json;
use twinrail_proto::grpc::json::to_json;
use twinrail_proto::grpc::v1;

use super::problem::print_overview;
use crate::Format;
use crate::failure::Failure;
use crate::output::{Readable, print_json, say};
use crate::session::{Session, list_all};
use crate::text::{or_nothing, word};

const MOST_TASKS: usize = 10;
/// The lines of `cluster show` that are repeated.
const CLUSTER_FACTS: [&str; 6] = ["cluster", "leader", "may be lost", "WAITS", "servers", "spares"];

pub(crate) async fn run(session: &Session) -> Result<(), Failure> {
    let cluster = session.cluster().get_cluster(session.ask(v1::GetClusterRequest::default())).await?.into_inner();
    let profiles = list_all!(session, profiles.list_profiles(ListProfilesRequest { stale_ok: true }), profiles);
    let tasks = list_all!(session, tasks.list_tasks(ListTasksRequest { open_only: true, stale_ok: true }), tasks);
    let health = health(cluster.problem_list.as_ref());
    let directors = count(cluster.directors.iter().map(director_state));
    let profiles = count(profiles.iter().map(profile_state));
    if matches!(session.format(), Format::Json) {
        let tasks: Vec<_> = tasks.iter().map(to_json).collect();
        print_json(&json!({"health": health, "profiles": profiles, "openTasks": tasks, "cluster": to_json(&cluster)}));
        return Ok(());
    }
    let mut facts = vec![("health", health.to_uppercase())];
    facts.extend(cluster.facts(SystemTime::now()).into_iter().filter(|(label, _)| CLUSTER_FACTS.contains(label)));
    facts.extend([("directors", describe(&directors)), ("profiles", describe(&profiles))]);
    facts.iter().for_each(|(label, value)| say(format_args!("{label:12} {value}")));
    if !tasks.is_empty() {
        say(format_args!("\nopen tasks: {}", tasks.len()));
        session.print_list(&tasks[..tasks.len().min(MOST_TASKS)]);
    }
    print_overview(&cluster);
    Ok(())
}

fn health(list: Option<&v1::ProblemList>) -> &'static str {
    match list.and_then(|list| list.problems.iter().map(v1::ClusterProblem::severity).max()) {
        Some(v1::Severity::Critical) => "critical",
        _ if list.is_none_or(|list| !list.incomplete.is_empty()) => "unknown",
        Some(v1::Severity::Warning) => "warning",
        _ => "ok",
    }
}

fn director_state(director: &v1::DirectorStatus) -> String {
    let state = if director.alive { "up" } else { "down" };
    if director.admin_state() == v1::AdminState::Drained { format!("{state} (drained)") } else { state.to_owned() }
}

fn profile_state(profile: &v1::Profile) -> String {
    let state = match (&profile.binding, profile.application.as_ref().map(v1::ApplicationStatus::state)) {
        (None, _) => "undeployed",
        _ if profile.outage.is_some() => "outage",
        _ if profile.maintenance => "maintenance",
        _ if profile.stopped => "stopped",
        (Some(binding), _) if binding.state() == v1::BindingState::Releasing => "moving",
        (_, None) => "deployed",
        (_, Some(v1::ApplicationState::Unspecified)) => "unreported",
        (_, Some(state)) => return word(state.as_str_name(), "APPLICATION_STATE_"),
    };
    state.to_owned()
}

fn count(states: impl Iterator<Item = String>) -> BTreeMap<String, usize> {
    let mut counts = BTreeMap::new();
    states.for_each(|state| *counts.entry(state).or_default() += 1);
    counts
}

fn describe(counts: &BTreeMap<String, usize>) -> String {
    or_nothing(&counts.iter().map(|(state, count)| format!("{count} {state}")).collect::<Vec<_>>().join(", "))
}
