//! Tasks, from the commands that begin them to their results.

use std::time::Duration;

use twinrail_proto::domain::{AdapterId, AdminState, Goal, PendingRelease, ResourceKind, Revision, TaskResult};
use twinrail_proto::grpc::v1::Reason;
use twinrail_proto::grpc::v1::TaskAction::{self, *};
use twinrail_raft_store::state::limits::MAX_FINISHED_TASKS;
use twinrail_raft_store::state::{MoveStep, Operation, State, TaskChange, Vocabulary};

use super::list::settled;
use super::{apply, cluster, cluster_at, healthy, key, name};
use crate::detect;
use crate::observed::{Application, Cause, ProfileReport};
use crate::tasks::{Progress, actions, of_profile, reached_late, summary};

fn step(state: &mut State, profile: &str, step: MoveStep) -> Revision {
    apply(state, Operation::AdvanceMove { profile: name(profile), step, if_match: None })
}

fn begin_move(state: &mut State, profile: &str) -> Revision {
    step(state, profile, MoveStep::Stop { to: Some(name("s2")), force: false })
}

fn fail_move(state: &mut State, profile: &str) {
    let problem = Some(Cause::new(Reason::StopFailed, "it refuses").into());
    step(state, profile, MoveStep::Finish { steps: Vec::new(), problem });
}

fn complete_move(state: &mut State, profile: &str) {
    let revision = step(state, profile, MoveStep::Release { steps: Vec::new() });
    apply(state, Operation::CompleteRelease { profile: name(profile), from: name("s1"), homes: Vec::new(), revision });
    step(state, profile, MoveStep::Finish { steps: Vec::new(), problem: None });
}

fn evacuate(state: &mut State, profiles: &[&str]) -> Revision {
    let parts = profiles.iter().map(|profile| begin_move(state, profile)).collect();
    apply(state, Operation::ChangeTask(TaskChange::BeginEvacuation { server: name("s1"), to: None, parts }))
}

fn offered(state: &State, id: Revision) -> Vec<TaskAction> {
    actions(state, id, &state.tasks()[&id])
}

#[test]
fn there_are_no_tasks_before_the_upgrade_is_finalised() {
    assert_eq!([cluster_at(Vocabulary::RELEASE_0_3), cluster()].map(|state| state.tasks().len()), [0, 2]);
}

#[test]
fn a_failed_evacuation_is_one_problem_until_it_is_repeated() {
    let mut state = cluster();
    let first = evacuate(&mut state, &["a", "b"]);
    fail_move(&mut state, "a");
    assert_eq!(state.tasks()[&first].end, None);
    complete_move(&mut state, "b");
    assert_eq!(state.tasks()[&first].failure().unwrap().text, "it refuses");
    assert_eq!(offered(&state, first), [Retry, Force, Dismiss]);
    assert_eq!(settled(&detect(&state, &healthy(&state))), [format!("Warning tasks/t-{first} TaskFailed")]);

    let second = evacuate(&mut state, &["a"]);
    complete_move(&mut state, "a");
    assert_eq!(state.tasks()[&second].result(), Some(&TaskResult::Succeeded));
    assert!(state.tasks().values().all(|task| !task.is_open()));
}

#[test]
fn a_pending_move_is_one_task_through_all_its_steps() {
    let mut state = cluster();
    let release = PendingRelease { to: Some(name("s2")), force: false, stopping_since: None };
    let task = apply(&mut state, Operation::DeferRelease { profile: name("a"), release, if_match: None });
    assert_eq!(offered(&state, task), [Force, Cancel]);
    apply(&mut state, Operation::Rename { key: key(ResourceKind::Profile, "a"), to: name("c"), if_match: None });
    begin_move(&mut state, "c");
    apply(&mut state, Operation::CancelRelease { profile: name("c"), if_match: None });
    let (id, last) = state.tasks().last_key_value().unwrap();
    assert_eq!((*id, last.result()), (task, Some(&TaskResult::Cancelled)));
    assert_eq!(summary(&last.goal), "move profile c to server s2");
}

#[test]
fn a_failure_outlasts_later_tasks() {
    let mut state = cluster();
    let failed = begin_move(&mut state, "a");
    fail_move(&mut state, "a");
    for admin_state in [AdminState::Drained, AdminState::Enabled].repeat(MAX_FINISHED_TASKS + 1) {
        apply(&mut state, Operation::SetAdminState { director: name("d3"), admin_state, if_match: None });
    }
    assert_eq!(state.tasks().len() - state.unfinished_tasks().count(), MAX_FINISHED_TASKS);
    assert!(state.tasks()[&failed].is_open());
}

#[test]
fn a_deployment_fails_on_an_error_or_a_lasting_obstacle_but_not_for_being_slow() {
    let state = cluster();
    let goal = Goal::Deploy { profile: name("a"), server: name("s1") };
    let results = |report: Option<ProfileReport>| {
        let profile = &state.profiles()[&name("a")].value;
        [0, 60].map(|seconds| match of_profile(&goal, profile, report.as_ref(), Duration::from_secs(seconds)) {
            Progress::Unfinished(_, None) => "running",
            Progress::Unfinished(_, Some(_)) => "waiting",
            Progress::Succeeded => "succeeded",
            Progress::Failed(_) => "failed",
        })
    };
    let with_application = |application| results(Some(ProfileReport { application, ..Default::default() }));
    let with_fault = |reason| {
        results(Some(ProfileReport { faults: [(AdapterId(1), Cause::new(reason, ""))].into(), ..Default::default() }))
    };
    assert_eq!(with_application(Application::Ready), ["succeeded"; 2]);
    assert_eq!(with_application(Application::Busy { step: "start".into(), waits_for: None }), ["running"; 2]);
    let cause = Cause::new(Reason::ServiceFailed, "");
    assert_eq!(with_application(Application::Failed { cause, gave_up: None }), ["failed"; 2]);
    assert_eq!(with_fault(Reason::DeviceNameTaken), ["failed"; 2]);
    assert_eq!(with_fault(Reason::NoHome), ["waiting", "failed"]);
    assert_eq!(results(None), ["waiting", "failed"]);
}

#[test]
fn a_deployment_that_waits_for_another_profile_does_not_time_out() {
    let state = cluster();
    let goal = Goal::Deploy { profile: name("a"), server: name("s1") };
    let can_time_out = |reason| {
        let application = Application::Busy { step: "start".into(), waits_for: Some(Cause::new(reason, "")) };
        let report = ProfileReport { application, ..Default::default() };
        of_profile(&goal, &state.profiles()[&name("a")].value, Some(&report), Duration::ZERO).can_time_out()
    };
    assert!(!can_time_out(Reason::WaitingForProfile));
    assert!(can_time_out(Reason::NoHome));
}

#[test]
fn a_failed_task_succeeds_when_its_goal_is_reached() {
    let mut state = cluster();
    let deployment = *state.tasks().keys().next().unwrap();
    let blank = Cause::new(Reason::NoFileSystem, "run mkfs");
    apply(&mut state, Operation::ChangeTask(TaskChange::Finish(vec![(deployment, Some(blank.into()))])));
    begin_move(&mut state, "b");
    fail_move(&mut state, "b");
    assert_eq!(reached_late(&state, &Default::default()), []);
    assert_eq!(reached_late(&state, &healthy(&state)), [deployment], "b runs, but not on its target");
    apply(&mut state, Operation::ChangeTask(TaskChange::GoalsReached(vec![deployment])));
    assert_eq!(state.tasks()[&deployment].result(), Some(&TaskResult::Succeeded));
}
