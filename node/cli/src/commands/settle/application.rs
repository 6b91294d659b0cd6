//! The progress of a profile's application, and of the move that a command began.

use prost_types::Timestamp;
use twinrail_proto::domain::OS_SERVICE;
use twinrail_proto::grpc::v1;

use super::{Goal, Progress};
use crate::commands::application::{current_step, state_text};
use crate::commands::profile_move::{is_automatic, is_handover, is_preemption, is_unfinished};
use crate::commands::settings::restart_limit;
use crate::text::short;

/// When the profile's `last_move` began, if that record is older than the release that was just requested. A pending
/// release has no record yet, and a profile without mounts or a service gets none.
pub fn earlier_move(profile: &v1::Profile) -> Option<Timestamp> {
    let has_no_record = super::is_pending(profile) || profile.mounts.is_empty() && profile.service.is_empty();
    profile.last_move.as_ref().filter(|it| has_no_record && !is_unfinished(it))?.begin_time
}

/// The progress of the command's own move, if that move has failed or is returning.
pub fn setback(profile: &v1::Profile, goal: &Goal, earlier: Option<Timestamp>) -> Option<Progress> {
    let (target, change) = match goal {
        Goal::On(server) => (server.as_str(), format!("move to server {}", short(server))),
        Goal::Nowhere => ("", "undeployment".to_owned()),
    };
    let record = profile.last_move.as_ref().filter(|it| it.begin_time != earlier && !is_automatic(it))?;
    let problem =
        record.problem.as_ref().filter(|it| record.to == target && it.reason() != v1::Reason::MoveCancelled)?;
    let (name, failed) = (short(&profile.name), format!("the {change} failed: {}", problem.text));
    match record.state() {
        v1::MoveState::Returning => {
            Some(Progress::Missing(format!("profile {name} is returning to server {}; {failed}", short(&record.from))))
        }
        v1::MoveState::Failed => Some(Progress::Failed(format!("{failed}\nProfile {name} {}.", location(profile)))),
        _ => None,
    }
}

/// The result of a command whose profile the cluster is moving elsewhere.
pub fn automatic_move(profile: &v1::Profile) -> Option<Progress> {
    let record = profile.last_move.as_ref().filter(|record| is_automatic(record) && is_unfinished(record))?;
    let from = short(&record.from);
    let cause = match &record.failure {
        Some(cause) if is_preemption(record) => {
            return Some(Progress::Failed(format!("the cluster is undeploying it: {}", cause.text)));
        }
        Some(cause) if is_handover(record) => cause.text.clone(),
        Some(failure) => format!("the application failed on server {from}: {}", failure.text),
        None => format!("server {from} is lost"),
    };
    let name = short(&profile.name);
    Some(Progress::Failed(format!("{cause}\nThe cluster is moving profile {name} to server {}.", short(&record.to))))
}

fn location(profile: &v1::Profile) -> String {
    match (&profile.binding, &profile.application) {
        (None, _) => "is not deployed".to_owned(),
        (Some(it), Some(status)) if status.state() != v1::ApplicationState::Unspecified => {
            format!("is on server {}; application state: {}", short(&it.server), state_text(Some(status)))
        }
        (Some(it), _) => format!("is on server {}", short(&it.server)),
    }
}

pub fn is_moving(profile: &v1::Profile) -> bool {
    profile.last_move.as_ref().is_some_and(is_unfinished)
}

/// A diskless server is silent while it starts the profile's kernel.
pub fn may_be_booting(profile: &v1::Profile) -> bool {
    let is_unreported = profile.application.as_ref().is_some_and(|it| it.state() == v1::ApplicationState::Unspecified);
    is_unreported && profile.service == OS_SERVICE && profile.vhbas.values().any(|vhba| vhba.boot_lun.is_some())
}

/// Whether the server is running a step that may take long, rather than waiting for a device or a disk.
pub fn is_busy(profile: &v1::Profile) -> bool {
    if may_be_booting(profile) {
        return true;
    }
    let step = profile.application.as_ref().and_then(current_step);
    step.is_some_and(|it| it.state() == v1::StepState::InProgress && it.problem.is_none() && it.name != "devices")
}

/// A failed arrival. During a move the cluster handles the failure, and the move's record has the result.
pub fn failure(profile: &v1::Profile, server: &str) -> Option<String> {
    let status = profile.application.as_ref().filter(|it| it.state() == v1::ApplicationState::Failed)?;
    let name = short(&profile.name);
    (!is_moving(profile)).then(|| {
        format!(
            "the application of profile {name} failed on server {server}{}\n\
             The profile stays deployed{}. See `twinrail profile show {name}`.",
            step_text(status),
            outlook(profile, status)
        )
    })
}

/// What follows a failure without an operator, as the end of a sentence.
fn outlook(profile: &v1::Profile, status: &v1::ApplicationStatus) -> String {
    if let Some(problem) = &status.recovery_problem {
        return format!(", but does not recover automatically: {}", problem.text);
    }
    if profile.maintenance {
        return ", but maintenance suspends its recovery".to_owned();
    }
    if current_step(status).is_some_and(|step| step.name != "start") {
        return ", and the agent keeps retrying".to_owned();
    }
    let used = format!("{} of {} restarts used", status.restarts, restart_limit(profile.max_restarts));
    match profile.on_failure() {
        v1::OnFailure::Unspecified | v1::OnFailure::Nothing => {
            ". The agent retries a failed start, but does not restart a service that fails later".to_owned()
        }
        v1::OnFailure::Restart => format!(", and the agent restarts the service ({used})"),
        v1::OnFailure::Move => format!(", and moves to a spare if restarts do not help ({used})"),
    }
}

/// What the arrival on `server` still lacks.
pub fn arrival(profile: &v1::Profile, server: &str) -> Option<String> {
    let name = short(&profile.name);
    let wanted = if profile.stopped { v1::ApplicationState::Stopped } else { v1::ApplicationState::Running };
    let unready = profile.application.as_ref().filter(|status| status.state() != wanted);
    match unready.map(|status| (status.state(), step_text(status))) {
        None => is_moving(profile).then(|| format!("the move of profile {name} has not finished yet")),
        Some((v1::ApplicationState::Unspecified, _)) => {
            Some(format!("server {server}'s agent has not reported the application of profile {name}"))
        }
        Some((_, step)) if profile.stopped => {
            Some(format!("profile {name} has not reached the stopped state on server {server} yet{step}"))
        }
        Some((_, step)) => {
            Some(format!("the application of profile {name} is not running on server {server} yet{step}"))
        }
    }
}

/// What the departure from `server` still lacks.
pub fn departure(profile: &v1::Profile, server: &str) -> String {
    match profile.application.as_ref().filter(|it| it.state() == v1::ApplicationState::Stopping) {
        Some(status) => format!("server {server} is still stopping the application{}", step_text(status)),
        None => format!("server {server} has not released the profile yet"),
    }
}

/// ` (step start): the unit failed`
fn step_text(status: &v1::ApplicationStatus) -> String {
    let Some(step) = current_step(status) else { return String::new() };
    format!(" (step {}){}", step.name, step.problem.as_ref().map(|it| format!(": {}", it.text)).unwrap_or_default())
}

#[cfg(test)]
mod tests {
    use v1::ApplicationState::{Failed, Running, Starting, Stopped, Stopping, Unspecified};
    use v1::MoveState;

    use super::super::Change;
    use super::*;

    /// `at` is `s1`, or `s1>s2` during a release.
    fn profile(at: &str, state: v1::ApplicationState, last_move: Option<(i64, MoveState)>) -> v1::Profile {
        let problem = || v1::Problem { reason: v1::Reason::ServiceFailed.into(), text: "port 80 is in use".into() };
        let step = |name: &str, state: v1::StepState, problem| {
            vec![v1::ApplicationStep { name: name.into(), state: state.into(), problem, ms: 0 }]
        };
        let steps = match state {
            Failed => step("start", v1::StepState::Failed, Some(problem())),
            Starting => step("start", v1::StepState::InProgress, None),
            Stopping => step("stop", v1::StepState::InProgress, None),
            _ => Vec::new(),
        };
        let (server, target) = at.split_once('>').map_or((at, None), |(from, to)| (from, Some(to)));
        let binding = v1::Binding {
            server: format!("servers/{server}"),
            target: target.map(|it| format!("servers/{it}")).unwrap_or_default(),
            state: target.map_or(v1::BindingState::Active, |_| v1::BindingState::Releasing).into(),
            ..Default::default()
        };
        let last_move = last_move.map(|(seconds, state)| v1::ProfileMove {
            from: "servers/s1".into(),
            to: "servers/s2".into(),
            state: state.into(),
            begin_time: Some(Timestamp { seconds, nanos: 0 }),
            problem: matches!(state, MoveState::Returning | MoveState::Failed).then(problem),
            ..Default::default()
        });
        let verdict = match state {
            _ if target.is_some() => v1::ProfileState::Leaving,
            Running => v1::ProfileState::Ready,
            Stopped => v1::ProfileState::Stopped,
            Failed => v1::ProfileState::Failed,
            _ => v1::ProfileState::Waiting,
        };
        v1::Profile {
            name: "profiles/web-1".into(),
            service: "web".into(),
            binding: Some(binding),
            application: Some(v1::ApplicationStatus { state: state.into(), steps, ..Default::default() }),
            last_move,
            status: Some(v1::ProfileStatus { state: verdict.into(), ..Default::default() }),
            ..Default::default()
        }
    }

    fn to_s2(change: Change, profile: &v1::Profile) -> Progress {
        change.progress(profile, &Goal::On("servers/s2".into()))
    }

    #[test]
    fn a_move_is_followed_to_its_end() {
        let change = Change::release_of(&profile("s1>s2", Running, Some((2, MoveState::InProgress))));
        let lines = [
            ("s1>s2", Stopping, MoveState::InProgress),
            ("s2", Unspecified, MoveState::InProgress),
            ("s2", Starting, MoveState::InProgress),
            ("s2", Running, MoveState::InProgress),
            ("s2", Running, MoveState::Done),
            ("s2", Failed, MoveState::InProgress),
            ("s2>s1", Stopping, MoveState::Returning),
            ("s1", Starting, MoveState::Returning),
            ("s1", Running, MoveState::Failed),
        ]
        .map(|(at, state, record)| {
            let profile = profile(at, state, Some((2, record)));
            format!("{at} {state:?} {record:?}, busy: {}\n  {:?}", is_busy(&profile), to_s2(change, &profile))
        });
        insta::assert_snapshot!(lines.join("\n"));
    }

    #[test]
    fn an_older_failure_is_not_that_of_a_pending_move() {
        let mut pending = profile("s1>s2", Running, Some((1, MoveState::Failed)));
        pending.binding.as_mut().unwrap().pending = true;
        let change = Change::release_of(&pending);
        assert!(matches!(to_s2(change, &pending), Progress::Missing(_)));
        let ended = |began| to_s2(change, &profile("s1", Running, Some((began, MoveState::Failed))));
        assert!(matches!(ended(1), Progress::Overtaken(_)), "cancelled while pending");
        assert!(matches!(ended(2), Progress::Failed(_)));
    }

    #[test]
    fn a_failed_stop_fails_an_undeployment_but_a_cancellation_does_not() {
        let mut profile = profile("s1", Running, Some((1, MoveState::Failed)));
        profile.last_move.as_mut().unwrap().to.clear();
        let progress = |it: &v1::Profile| Change::release_of(it).progress(it, &Goal::Nowhere);
        assert!(matches!(progress(&profile), Progress::Failed(text) if text.starts_with("the undeployment failed")));
        profile.last_move.as_mut().unwrap().problem.as_mut().unwrap().set_reason(v1::Reason::MoveCancelled);
        assert!(matches!(progress(&profile), Progress::Overtaken(_)));
    }

    #[test]
    fn a_deployment_ignores_old_moves_and_fails_with_its_step() {
        let at = |state| to_s2(Change::Deployment { task: None }, &profile("s2", state, Some((1, MoveState::Failed))));
        assert_eq!(at(Running), Progress::There);
        let Progress::Failed(text) = at(Failed) else { panic!("{:?}", at(Failed)) };
        assert!(text.contains("(step start): port 80 is in use\nThe profile stays deployed"), "{text}");
    }

    #[test]
    fn the_goal_of_a_stopped_profile_is_the_stopped_state() {
        let at = |state, stopped| to_s2(Change::Settings, &v1::Profile { stopped, ..profile("s2", state, None) });
        assert_eq!(at(Stopped, true), Progress::There);
        assert!(
            matches!(at(Stopping, true), Progress::Missing(text) if text.contains("not reached the stopped state"))
        );
        assert!(matches!(at(Failed, true), Progress::Failed(_)));
    }

    #[test]
    fn an_automatic_move_is_not_the_move_of_the_command() {
        let automatic = |at, state| {
            let mut profile = profile(at, Running, Some((2, state)));
            profile.last_move.as_mut().unwrap().failure = Some(v1::Problem::default());
            profile
        };
        let own = to_s2(Change::Release { earlier: None }, &automatic("s1>s2", MoveState::Failed));
        assert!(matches!(own, Progress::Missing(_)));
        let leaving = automatic("s1>s2", MoveState::InProgress);
        let deployment = Change::Deployment { task: None }.progress(&leaving, &Goal::On("servers/s1".into()));
        assert!(matches!(deployment, Progress::Failed(text) if text.contains("moving profile web-1 to server s2")));
    }

    #[test]
    fn a_failure_says_what_follows() {
        let mut profile = profile("s2", Failed, None);
        let text = |profile: &v1::Profile| failure(profile, "s2").unwrap();
        assert!(text(&profile).contains("retries a failed start"));
        profile.set_on_failure(v1::OnFailure::Restart);
        assert!(text(&profile).contains("restarts the service (0 of 3 restarts used)"));
        profile.set_on_failure(v1::OnFailure::Move);
        assert!(text(&profile).contains("moves to a spare"));
        profile.maintenance = true;
        assert!(text(&profile).contains("maintenance suspends"));
        profile.application.as_mut().unwrap().recovery_problem = Some(v1::Problem::default());
        assert!(text(&profile).contains("does not recover automatically"));
    }
}
