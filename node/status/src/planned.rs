//! Lowers the severity of what an operator has asked for. The outage of a profile that should be running stays critical.

use std::collections::BTreeSet;

use twinrail_proto::domain::Severity::{self, Critical, Info, Warning};
use twinrail_proto::domain::{AdminState, Goal, MoveState, Name, ProblemKey, Profile, RollStep, Task, UnixMillis};
use twinrail_proto::grpc::v1::Reason::*;
use twinrail_raft_store::state::State;

use super::findings::{Finding, Findings};
use super::key::reason;
use super::observed::{Application, DirectorView, Observed, ProfileReport};

/// A requested start or move that takes longer is an outage. This covers the default timeouts of a stop and a start.
const LONGEST_CHANGE: UnixMillis = 5 * 60 * 1_000;

/// Runs after the checks, so that it covers every cause.
pub(super) fn soften(state: &State, observed: &Observed, findings: &mut Findings) {
    findings.reassess(|key, finding| {
        let severity = if key.severity == Critical { remove_excused(state, key, finding) } else { key.severity };
        if severity != Warning || !is_expected(state, observed, key) {
            return severity;
        }
        finding.next_step = Some("No action is needed until the planned work is finished.".to_owned());
        Info
    });
}

/// Whether a profile is unavailable only because its server is working on an operator's request.
pub(super) fn is_under_way(state: &State, profile: &Profile, report: &ProfileReport, now: UnixMillis) -> bool {
    match &report.application {
        _ if !report.faults.is_empty() => false,
        Application::Busy { waits_for: None, .. } => {
            requested_at(state, profile).is_some_and(|time| now < time + LONGEST_CHANGE)
        }
        Application::Failed { cause, .. } => cause.reason() == NoFileSystem && awaits_first_start(state, profile),
        _ => false,
    }
}

/// The time of the request to deploy, move, start or restart the profile.
fn requested_at(state: &State, profile: &Profile) -> Option<UnixMillis> {
    if let Some(record) = profile.unfinished_move() {
        return (!record.is_automatic() && record.state == MoveState::InProgress).then_some(record.began);
    }
    let start = profile.service_state.started_at;
    let start = start.and_then(|revision| state.audit().rfind(|entry| entry.revision == revision));
    let cluster_start = state.unfinished_task_of(None).filter(|(_, task)| task.goal == Goal::StartCluster);
    let tasks = open_deployment(state, profile).into_iter().chain(cluster_start.map(|(_, task)| task));
    start.map(|entry| entry.at).max(tasks.map(|task| task.began).max())
}

fn open_deployment<'s>(state: &'s State, profile: &Profile) -> Option<&'s Task> {
    let mut placements = state.tasks().values().filter(|task| !task.goal.is_for_service());
    let last = placements.rfind(|task| task.goal.profile() == Some(&profile.name))?;
    (last.is_open() && matches!(last.goal, Goal::Deploy { .. })).then_some(last)
}

fn awaits_first_start(state: &State, profile: &Profile) -> bool {
    profile.volumes.is_empty() && open_deployment(state, profile).is_some()
}

/// Removes the profiles for which a critical finding is no outage. If that is true of all, it becomes a warning instead.
fn remove_excused(state: &State, key: &ProblemKey, finding: &mut Finding) -> Severity {
    let is_excused = |name: &&Name| state.profiles().get(*name).is_some_and(|found| excuses(state, &found.value, key));
    let excused: BTreeSet<Name> = finding.profiles.iter().filter(is_excused).cloned().collect();
    if !excused.is_empty() && excused == finding.profiles {
        return Warning;
    }
    finding.profiles.retain(|name| !excused.contains(name));
    finding.adapters.retain(|adapter| name_in(adapter, "profiles/").is_none_or(|profile| !excused.contains(&profile)));
    Critical
}

fn excuses(state: &State, profile: &Profile, key: &ProblemKey) -> bool {
    match reason(key) {
        NoQuorum | WaitingForGrace => false,
        _ if profile.is_stopped() => true,
        NoFileSystem => awaits_first_start(state, profile),
        _ => {
            profile.application.settings.maintenance
                && (is_of_manual_work(key) || is_of_server_in_maintenance(state, key))
        }
    }
}

/// What follows from stopping a service, or unmounting its file system, by hand.
fn is_of_manual_work(key: &ProblemKey) -> bool {
    matches!(reason(key), ServiceFailed | CheckFailed | MountFailed | ProfileUnavailable)
}

fn is_of_server_in_maintenance(state: &State, key: &ProblemKey) -> bool {
    let server = name_in(&key.subject, "servers/").and_then(|name| state.servers().get(&name));
    server.is_some_and(|found| found.value.maintenance)
}

fn is_expected(state: &State, observed: &Observed, key: &ProblemKey) -> bool {
    let profile = name_in(&key.subject, "profiles/").and_then(|name| state.profiles().get(&name));
    let is_behind = |view: &DirectorView| view.problems.iter().any(|cause| cause.reason() == DirectorBehind);
    let lacks_vote = |view: &DirectorView| view.failure.is_some() || is_behind(view);
    let cannot_serve = |view: &DirectorView| view.failure.is_some() || view.uplinks.values().any(Option::is_some);
    let directors = |drained| {
        let selected = observed.directors.iter().filter(move |(name, _)| is_drained(state, name) == drained);
        selected.map(|(_, view)| view)
    };
    match reason(key) {
        DirectorUnreachable | DirectorBehind | NoLease => {
            name_in(&key.subject, "directors/").is_some_and(|name| is_drained(state, &name))
        }
        QuorumAtRisk => directors(true).any(lacks_vote) && !directors(false).any(lacks_vote),
        NoSuccessor => directors(true).next().is_some() && !directors(false).any(cannot_serve),
        _ if is_of_manual_work(key) => profile.is_some_and(|found| found.value.application.settings.maintenance),
        _ => is_of_server_in_maintenance(state, key) || is_of_rebooting_server(state, key),
    }
}

fn is_of_rebooting_server(state: &State, key: &ProblemKey) -> bool {
    let roll = state.running_roll().map(|(_, roll)| roll);
    let rebooting =
        roll.filter(|roll| matches!(roll.step, RollStep::Hook | RollStep::Restart { .. } | RollStep::Check));
    let server = rebooting.and_then(|roll| roll.remaining.first()?.server());
    server.is_some() && server == name_in(&key.subject, "servers/").as_ref()
}

fn is_drained(state: &State, director: &Name) -> bool {
    state.directors().get(director).is_some_and(|found| found.value.admin_state == AdminState::Drained)
}

fn name_in(resource: &str, collection: &str) -> Option<Name> {
    resource.strip_prefix(collection)?.split('/').next()?.parse().ok()
}
