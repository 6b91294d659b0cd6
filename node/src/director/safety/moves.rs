//! Moves of profiles with applications. The leader asks the profile's server how far it is, and commits the next step.
//!
//! | the server is | and reports | the next step |
//! |---|---|---|
//! | stopping the application | stopped | check and flush the disks; then `Release`, or `Finish` with what blocks it |
//! | | failed | `Finish`: the server starts the application again. A forced move goes on as if stopped |
//! | | nothing | `Release` once the server is off, or the move is forced |
//! | starting it | running | `Finish` |
//! | | failed | `Return` if the move was planned and the old server can take it; otherwise `Finish` |
//!
//! All state is replicated, so a new leader continues where the previous one stopped.

use std::collections::BTreeSet;
use std::time::Duration;

use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout};
use twinrail_proto::domain::{BindingPhase, MoveProblem, MoveState, Name, PhaseTime, Profile, Resource};
use twinrail_proto::grpc::internal::v1::Inspection;
use twinrail_proto::grpc::internal::v1::inspect_server_response::Contact;
use twinrail_proto::grpc::v1::{ApplicationState, ApplicationStatus, ApplicationStep, Reason, StepState};
use twinrail_raft_store::state::{MoveStep, Operation, RejectionKind, Versioned};
use twinrail_raft_store::store::Notice;

use super::impact::Move;
use super::inspect::HEARS_ALL_WITHIN;
use super::pending::{CHECK_TIMEOUT, Pending};
use crate::clock;
use crate::director::calls::cluster::Cluster;
use crate::director::calls::message::CallError;

/// A new leader finds the moves of its predecessor within this time.
const SCAN_EVERY: Duration = Duration::from_secs(1);
/// The pause between two questions to a server is a twentieth of the time waited so far, within these bounds.
const PAUSES: (Duration, Duration) = (Duration::from_millis(10), Duration::from_secs(1));

pub(crate) async fn follow_moves(cluster: Cluster) {
    let (core, mut leads_since) = (cluster.core(), Instant::now());
    let (mut notices, mut scan) = (core.state.subscribe(), clock::every(SCAN_EVERY));
    let (mut followed, mut followers) = (BTreeSet::new(), JoinSet::new());
    let moving = |it: &Profile| it.unfinished_move().map(|_| it.name.clone());
    loop {
        let found: Vec<Name> = tokio::select! {
            Ok(Notice::Changed(changed)) = notices.recv() => {
                let resources = changed.events.iter().filter_map(|it| it.resource.as_ref());
                resources.filter_map(|it| if let Resource::Profile(it) = it { moving(it) } else { None }).collect()
            }
            Some(ended) = followers.join_next() => {
                // Its next move may have begun while the follower was ending.
                let profile: Name = ended.expect("following a move does not panic");
                followed.remove(&profile);
                core.state.read().profiles().get(&profile).and_then(|it| moving(&it.value)).into_iter().collect()
            }
            _ = scan.tick() => {
                if !core.leads() || !core.reaches_majority() {
                    leads_since = Instant::now();
                    continue;
                }
                core.state.read().profiles().values().filter_map(|it| moving(&it.value)).collect()
            }
        };
        for profile in found.into_iter().filter(|it| core.leads() && followed.insert(it.clone())) {
            followers.spawn(follow(cluster.clone(), profile, leads_since));
        }
    }
}

/// Returns the profile's name when its move has ended, or this director no longer leads.
async fn follow(cluster: Cluster, name: Name, leads_since: Instant) -> Name {
    let (core, mut applied) = (cluster.core(), cluster.core().state.applied());
    let (mut revision, mut since) = (None, Instant::now());
    while core.leads() {
        applied.mark_unchanged();
        let found = core.state.read().profiles().get(&name).filter(|it| it.value.unfinished_move().is_some()).cloned();
        let Some(profile) = found else { break };
        if revision.replace(profile.modified) != Some(profile.modified) {
            since = Instant::now();
        }
        let Some(binding) = profile.value.binding.as_ref().filter(|it| it.phase == BindingPhase::Active) else {
            _ = timeout(SCAN_EVERY, applied.changed()).await;
            continue;
        };
        // After an outage of the rails, a silent server may only be slower to come back than the directors.
        if (core.hears(&binding.server) || leads_since.elapsed() >= HEARS_ALL_WITHIN && core.reaches_majority())
            && let Some(step) = cluster.next_step(&profile, &binding.server).await
            && cluster.commit_step(&profile, step).await
        {
            continue;
        }
        sleep((since.elapsed() / 20).clamp(PAUSES.0, PAUSES.1)).await;
    }
    name
}

impl Cluster {
    async fn next_step(&self, profile: &Versioned<Profile>, server: &Name) -> Option<MoveStep> {
        let answer = self.inspect(server, Inspection::default()).await;
        let (contact, name) = (answer.contact(), profile.value.name_there().as_str());
        let report = answer.applications.into_iter().find(|it| it.profile == name && it.revision == profile.modified.0);
        let status = report.and_then(|it| it.status);
        match Pending::of(profile) {
            Some(pending) => self.after_stop(pending, contact, status, server).await,
            None => self.after_start(&profile.value, contact, status, server).await,
        }
    }

    async fn after_stop(
        &self,
        mut pending: Pending,
        contact: Contact,
        status: Option<ApplicationStatus>,
        server: &Name,
    ) -> Option<MoveStep> {
        let steps = status.as_ref().map(durations).unwrap_or_default();
        match (contact, status.as_ref().map(ApplicationStatus::state)) {
            (Contact::Inspected, Some(ApplicationState::Failed)) if !pending.release.force => {
                return Some(MoveStep::Finish { steps, problem: status.and_then(|it| failure(&it, server)) });
            }
            (Contact::Inspected, Some(ApplicationState::Stopped | ApplicationState::Failed)) => {
                pending.impact = pending.impact.after_stop();
            }
            (Contact::Inspected, _) => return None,
            // The check below blocks while the server may be running, and passes if it is off or the move is forced.
            _ => {}
        }
        let blockers = self.blockers(&pending, true, Instant::now() + CHECK_TIMEOUT).await;
        let is_passing =
            |it: Reason| matches!(it, Reason::DiskFlushing | Reason::DiskUseUnknown | Reason::AgentNotAttached);
        match blockers.iter().find(|it| !is_passing(it.reason())) {
            Some(it) => Some(MoveStep::Finish { steps, problem: Some(problem(it.reason(), it.text.clone())) }),
            None => blockers.is_empty().then_some(MoveStep::Release { steps }),
        }
    }

    async fn after_start(
        &self,
        profile: &Profile,
        contact: Contact,
        status: Option<ApplicationStatus>,
        server: &Name,
    ) -> Option<MoveStep> {
        let (record, steps) = (profile.unfinished_move()?, status.as_ref().map(durations).unwrap_or_default());
        let cannot =
            |reason, cause| Some(problem(reason, format!("the application cannot start: server {server} {cause}")));
        let problem = match (contact, status) {
            _ if !profile.has_application() => None,
            (Contact::Off, _) => cannot(Reason::ServerOffline, "is offline"),
            (Contact::OldAgent, _) => cannot(Reason::ApplicationUnknown, "runs a version before 0.3"),
            (_, Some(status)) if has_arrived(&status) => None,
            (_, Some(status)) if status.state() == ApplicationState::Failed => {
                let problem = failure(&status, server)?;
                let (back, deadline) = (Move::of(profile, &record.from), Instant::now() + CHECK_TIMEOUT);
                let may_return = record.state == MoveState::InProgress && !record.server_lost;
                if may_return && self.assess_target(&back, deadline).await.is_empty() {
                    return Some(MoveStep::Return { steps, problem });
                }
                Some(problem)
            }
            _ => return None,
        };
        Some(MoveStep::Finish { steps, problem })
    }

    /// Returns whether a step was committed. If the old server has no room any more, the move ends where it is.
    async fn commit_step(&self, profile: &Versioned<Profile>, step: MoveStep) -> bool {
        let (core, name) = (self.core(), &profile.value.name);
        let commit = async |step: MoveStep| {
            let operation = Operation::AdvanceMove { profile: name.clone(), step, if_match: Some(profile.modified) };
            core.propose(core.own_command(operation)).await
        };
        let answer = match (commit(step.clone()).await, step) {
            (Ok(Err(CallError::Rejected(it))), MoveStep::Return { steps, problem })
                if it.kind() != RejectionKind::Aborted =>
            {
                commit(MoveStep::Finish { steps, problem: Some(problem) }).await
            }
            (answer, _) => answer,
        };
        let Ok(Ok(applied)) = answer else { return false };
        core.applied(applied.revision).await;
        true
    }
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

fn failure(status: &ApplicationStatus, server: &Name) -> Option<MoveProblem> {
    let cause = status.steps.iter().find(|it| it.state() == StepState::Failed)?.problem.clone().unwrap_or_default();
    Some(problem(cause.reason(), format!("server {server}: {}", cause.text)))
}

fn problem(reason: Reason, text: String) -> MoveProblem {
    MoveProblem { reason: reason.as_str_name().to_owned(), text }
}
