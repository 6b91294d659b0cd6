//! Performs the tasks of [`twinrail_control::moves`], which decides every step of a move.

use std::time::Duration;

use tokio::time::Instant;
use twinrail_control::Event;
use twinrail_control::moves::{Action, Answer, Application, Check, Task};
use twinrail_failover::spares::LONG_GRACE;
use twinrail_proto::domain::{MoveProblem, Name, PhaseTime, Profile, ResourceKind};
use twinrail_proto::grpc::convert::resource_name;
use twinrail_proto::grpc::internal::v1::Inspection;
use twinrail_proto::grpc::internal::v1::inspect_server_response::Contact;
use twinrail_proto::grpc::v1::{ApplicationState, ApplicationStatus, ApplicationStep, Disruption, Reason, StepState};
use twinrail_raft_store::state::{Operation, Versioned};

use super::assess::{Mode, assess};
use super::impact::Impact;
use super::inspect::inspect_server;
use super::target::assess_target;
use crate::cluster::calls::cluster::Cluster;
use crate::raft::calls::{Answer as CallAnswer, CallError};
use crate::serving::servers::repair::failure;

/// For one check, through every director if necessary.
const CHECK_TIMEOUT: Duration = Duration::from_secs(30);
/// For a request to the leader. The control core repeats the request afterwards.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);
/// From the beginning of a move until the old server is back, if it is diskless.
const RESTARTS_WITHIN: Duration = Duration::from_secs(15 * 60);

pub(crate) async fn run_move_task(cluster: Cluster, Task { ticket, profile, action }: Task) {
    let deadline = Instant::now() + CHECK_TIMEOUT;
    let answer = match action {
        Action::AskApplication => Answer::Application(application(&cluster, &profile).await),
        Action::CheckRelease { stopped } => {
            Answer::Check(verdict(release_blockers(&cluster, &profile.value, stopped, deadline).await))
        }
        Action::CheckReturn(server) => Answer::Check(check_return(&cluster, &profile.value, &server, deadline).await),
        Action::Commit(operation) => commit(&cluster, &profile.value, *operation).await,
        Action::Request(operation, server) => {
            let outcome = cluster.apply(*operation, format!("server {server}"), Instant::now() + REQUEST_TIMEOUT).await;
            answer_of(&cluster, outcome).await
        }
    };
    cluster.core().control.send(Event::MoveAnswered(ticket, answer)).await;
}

/// What the profile's pending release is waiting for.
pub(crate) async fn blockers_of(cluster: &Cluster, profile: &Name, deadline: Instant) -> Vec<Disruption> {
    let found = cluster.core().state.read().profiles().get(profile).map(|profile| profile.value.clone());
    let Some(profile) = found else { return Vec::new() };
    let Some(binding) = &profile.binding else { return Vec::new() };
    let Some(release) = &binding.pending else { return Vec::new() };
    if !release.force {
        let impact = Impact::of_release(&profile, release.to.as_ref());
        return blocking(assess(cluster, &impact, Mode { flush: false, force: false, deadline }).await);
    }
    // A forced release waits for nothing else, and a read must not start a flush.
    let text = format!("server {} is flushing its file systems", binding.server);
    let resource = resource_name(ResourceKind::Server, &binding.server);
    vec![Disruption { resource, reason: Reason::DiskFlushing.into(), text, blocking: true }]
}

/// What would keep a move from beginning now.
pub(crate) async fn move_obstacle(
    cluster: &Cluster,
    profile: &Name,
    to: &Name,
    deadline: Instant,
) -> Option<Disruption> {
    let impact = Impact::of_release(&cluster.core().state.read().profiles().get(profile)?.value, Some(to));
    blocking(assess(cluster, &impact, Mode { flush: false, force: false, deadline }).await).into_iter().next()
}

/// What still uses the disks of a profile whose application has stopped, or has not been written out.
pub(crate) async fn disks_in_use(
    cluster: &Cluster,
    profile: &Profile,
    flush: bool,
    deadline: Instant,
) -> Vec<Disruption> {
    let impact = Impact::of_release(profile, None).after_stop();
    blocking(assess(cluster, &impact, Mode { flush, force: false, deadline }).await)
}

async fn application(cluster: &Cluster, profile: &Versioned<Profile>) -> Application {
    let server = &profile.value.binding.as_ref().expect("a moving profile is bound").server;
    let answer = inspect_server(cluster, server, Inspection::default()).await;
    match answer.contact() {
        Contact::Silent if is_booting(cluster, &profile.value, server) => return Application::Unreachable,
        Contact::Silent => return Application::ServerSilent,
        Contact::Recent | Contact::NoAnswer => return Application::Unreachable,
        Contact::Inspected => {}
    }
    let name = profile.value.name_there().as_str();
    let mut reports = answer.applications.into_iter();
    let report = reports.find(|report| report.profile == name && report.revision == profile.modified.0);
    let Some(status) = report.and_then(|report| report.status) else { return Application::Busy };
    let steps = durations(&status);
    match (status.state(), failure(&status, server)) {
        _ if has_arrived(&status) => Application::Running(steps),
        (ApplicationState::Stopped, _) => Application::Stopped(steps),
        // The server reaches a director with a quorum again, so its permit is on the way.
        (_, Some(problem)) if problem.reason == Reason::NoPermit.as_str_name() => Application::Busy,
        (ApplicationState::Failed, Some(problem)) => Application::Failed(steps, problem),
        _ => Application::Busy,
    }
}

/// A diskless server is silent while it starts the kernel of a profile that has arrived.
fn is_booting(cluster: &Cluster, profile: &Profile, server: &Name) -> bool {
    let has_arrived = profile.binding.as_ref().is_some_and(|binding| binding.pending.is_none());
    has_arrived
        && profile.boots()
        && cluster.core().reports.silence_of(server).is_some_and(|silence| silence < LONG_GRACE)
}

/// A diskless server restarts through its firmware when its profile has left.
async fn check_return(cluster: &Cluster, profile: &Profile, server: &Name, deadline: Instant) -> Check {
    let blockers = Vec::from_iter(assess_target(cluster, profile, server, deadline).await);
    let is_offline = blockers.iter().any(|blocker| blocker.reason() == Reason::ServerOffline);
    let age =
        profile.last_move.as_ref().map(|record| cluster.core().consensus.cluster_time().saturating_sub(record.began));
    let is_recent = age.is_some_and(|ms| Duration::from_millis(ms) < RESTARTS_WITHIN);
    if is_offline && is_recent && profile.boots() { Check::Restarting } else { verdict(blockers) }
}

async fn release_blockers(cluster: &Cluster, profile: &Profile, stopped: bool, deadline: Instant) -> Vec<Disruption> {
    let release = profile.binding.as_ref().and_then(|binding| binding.pending.as_ref()).expect("a release is checked");
    // The target is asked first: inspecting an idle disk opens it exclusively, which could make a `mount` fail.
    if let Some(target) = release.to.as_ref().filter(|_| !release.force)
        && let Some(blocker) = assess_target(cluster, profile, target, deadline).await
    {
        return vec![blocker];
    }
    let impact = Impact::of_release(profile, release.to.as_ref());
    let impact = if stopped { impact.after_stop() } else { impact };
    blocking(assess(cluster, &impact, Mode { flush: true, force: release.force, deadline }).await)
}

fn blocking(mut disruptions: Vec<Disruption>) -> Vec<Disruption> {
    disruptions.retain(|disruption| disruption.blocking);
    disruptions
}

fn verdict(blockers: Vec<Disruption>) -> Check {
    let is_temporary =
        |reason: Reason| matches!(reason, Reason::DiskFlushing | Reason::DiskUseUnknown | Reason::AgentNotAttached);
    match blockers.iter().find(|blocker| !is_temporary(blocker.reason())) {
        Some(blocker) => Check::Blocked(problem(blocker.reason(), blocker.text.clone())),
        None if blockers.is_empty() => Check::Passed,
        None => Check::Undecided,
    }
}

async fn commit(cluster: &Cluster, profile: &Profile, operation: Operation) -> Answer {
    let core = cluster.core();
    let Ok(outcome) = core.consensus.propose(core.consensus.own_command(operation)).await else { return Answer::Ended };
    let release = profile.binding.as_ref().and_then(|binding| binding.pending.as_ref());
    if outcome.is_ok() && release.is_some_and(|release| release.stopping_since.is_none()) {
        tracing::info!(profile = %profile.name, "starting a pending release that is no longer blocked");
    }
    answer_of(cluster, outcome).await
}

async fn answer_of(cluster: &Cluster, outcome: CallAnswer) -> Answer {
    match outcome {
        Ok(applied) => cluster.core().consensus.applied(applied.revision).await,
        Err(CallError::Rejected(_)) => return Answer::Rejected,
        Err(_) => {}
    }
    Answer::Ended
}

/// An address that another host has is refused on every server, so a return would only restart the service again.
fn has_arrived(status: &ApplicationStatus) -> bool {
    let is_refused =
        |step: &ApplicationStep| step.problem.as_ref().is_some_and(|it| it.reason() == Reason::AddressInUse);
    let is_rest_done = || status.steps.iter().all(|step| step.state() == StepState::Done || is_refused(step));
    status.state() == ApplicationState::Running || status.state() == ApplicationState::Failed && is_rest_done()
}

fn durations(status: &ApplicationStatus) -> Vec<PhaseTime> {
    let ended = status.steps.iter().filter(|it| matches!(it.state(), StepState::Done | StepState::Failed));
    // The names come from a server, and are replicated.
    let name = |text: &str| text.chars().filter(char::is_ascii_lowercase).take(16).collect();
    ended.map(|it| PhaseTime { phase: name(&it.name), ms: it.ms }).collect()
}

fn problem(reason: Reason, text: String) -> MoveProblem {
    MoveProblem { reason: reason.as_str_name().to_owned(), text }
}
