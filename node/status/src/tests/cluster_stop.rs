//! The stop and start of a cluster in which `web` starts after `pool`, and `pool` after `db`.

use std::time::Duration;

use twinrail_proto::domain::{Application as Settings, Name, ResourceKind};
use twinrail_proto::grpc::v1::Reason;
use twinrail_raft_store::state::{Operation, ProfileSpec, State, TaskChange};

use super::list::settled;
use super::{apply, cluster, healthy, key, name};
use crate::cluster_stop::{next_to_halt, of_start, of_stop};
use crate::detect;
use crate::observed::{Application, Cause, Observed};
use crate::tasks::Progress;

fn stopping_chain() -> State {
    let mut state = cluster();
    for (profile, after) in [("db", None), ("pool", Some("db")), ("web", Some("pool"))] {
        let mut application = Settings { service: Some(name(profile)), ..Settings::default() };
        application.settings.after.extend(after.map(name));
        apply(
            &mut state,
            Operation::CreateProfile { name: name(profile), spec: ProfileSpec { application, ..Default::default() } },
        );
        apply(
            &mut state,
            Operation::BindProfile { profile: name(profile), server: name("s2"), homes: Vec::new(), if_match: None },
        );
    }
    change(&mut state, TaskChange::StopCluster);
    state
}

fn change(state: &mut State, change: TaskChange) {
    apply(state, Operation::ChangeTask(change));
}

/// The other profiles are as the state wants them.
fn observed(state: &State, profile: &str, application: Application) -> Observed {
    let mut observed = healthy(state);
    let reports = observed.servers.values_mut().flat_map(|server| &mut server.profiles);
    for (called, report) in reports {
        report.is_halted = state.halted_since(called).is_some();
        if called.as_str() == profile {
            report.application = application.clone();
        }
    }
    observed
}

fn busy() -> Application {
    Application::Busy { step: "stop".into(), waits_for: None }
}

fn failed() -> Application {
    Application::Failed { cause: Cause::new(Reason::StopFailed, "it refuses"), gave_up: None }
}

#[test]
fn a_profile_stops_after_those_that_start_after_it() {
    let mut state = stopping_chain();
    for (stopping, next) in [("web", "pool"), ("pool", "db")] {
        assert_eq!(state.halted_since(&name(next)), None);
        let due = |application| next_to_halt(&state, &observed(&state, stopping, application).servers);
        assert_eq!([busy(), failed(), Application::Ready].map(due), [vec![], vec![], vec![name(next)]]);
        change(&mut state, TaskChange::Halt(vec![name(next)]));
    }
    let progress = |application| of_stop(&state, &observed(&state, "db", application).servers);
    let left = |cause| Some(Progress::Unfinished("stopping profiles, 1 left".into(), cause));
    assert_eq!(progress(busy()), left(None));
    assert_eq!(progress(failed()), left(Some(Cause::new(Reason::StopFailed, "profile db: it refuses"))));
    assert_eq!(progress(Application::Ready), None);
}

#[test]
fn neither_a_repeated_stop_nor_a_rename_changes_which_profiles_are_halted() {
    let mut state = stopping_chain();
    change(&mut state, TaskChange::Halt(vec![name("pool")]));
    apply(&mut state, Operation::Rename { key: key(ResourceKind::Profile, "db"), to: name("base"), if_match: None });
    change(&mut state, TaskChange::StopCluster);
    assert_eq!(Vec::<&Name>::from_iter(&state.cluster_stop().unwrap().spared), [&name("base")]);
    assert_eq!(state.halted_since(&name("pool")), Some(state.revision()));
}

#[test]
fn a_stopped_cluster_has_one_problem_and_its_start_ends_when_all_profiles_work() {
    let mut state = stopping_chain();
    let findings = detect(&state, &Observed { servers: [].into(), ..healthy(&state) });
    assert_eq!(settled(&findings), ["Warning cluster ClusterStopped"]);
    let outdated = observed(&state, "", busy());
    change(&mut state, TaskChange::StartCluster);
    assert!(matches!(of_start(&state, &outdated.servers, Duration::ZERO), Progress::Unfinished(..)));
    let progress = |application, seconds| {
        of_start(&state, &observed(&state, "db", application).servers, Duration::from_secs(seconds))
    };
    assert!(matches!(
        [progress(busy(), 60), progress(failed(), 5)],
        [Progress::Unfinished(..), Progress::Unfinished(..)]
    ));
    assert!(matches!(progress(failed(), 30), Progress::Failed(cause) if cause.text.starts_with("profile db: ")));
    assert_eq!(progress(Application::Ready, 0), Progress::Succeeded);
}
