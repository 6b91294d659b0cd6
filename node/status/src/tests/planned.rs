//! Planned work is quiet, and hides no other outage.

use twinrail_proto::domain::{AdminState, Server};
use twinrail_proto::grpc::v1::Reason;
use twinrail_raft_store::state::{MoveStep, Operation, ServiceAction, State, TaskChange};

use super::list::{described, empty, run};
use super::{apply, cluster, healthy, name};
use crate::detect;
use crate::observed::{Application, Cause, Observed};

fn request(state: &State, words: &str) -> Operation {
    let (verb, subject) = words.split_once(' ').map(|(verb, subject)| (verb, name(subject))).unwrap();
    let if_match = None;
    match verb {
        "stop" => Operation::ControlService { profile: subject, action: ServiceAction::Stop, if_match },
        "restart" => Operation::ControlService { profile: subject, action: ServiceAction::Restart, if_match },
        "move" => Operation::AdvanceMove {
            profile: subject,
            step: MoveStep::Stop { to: Some(name("s2")), force: false },
            if_match,
        },
        "drain" => Operation::SetAdminState { director: subject, admin_state: AdminState::Drained, if_match },
        "maintain-server" => Operation::UpdateServer {
            server: Server { maintenance: true, ..state.servers()[&subject].value.clone() },
            if_match,
        },
        "maintain" => {
            let mut application = state.profiles()[&subject].value.application.clone();
            application.settings.maintenance = true;
            Operation::UpdateProfile { name: subject, application, if_match, description: Default::default() }
        }
        _ => unreachable!("{words}"),
    }
}

/// An application's state is that of profile `a`.
fn observe(state: &State, event: &str) -> Observed {
    let mut observed = Observed { now: if event == "busy for an hour" { 3_600_000 } else { 0 }, ..healthy(state) };
    let application =
        &mut observed.servers.get_mut(&name("s1")).unwrap().profiles.get_mut(&name("a")).unwrap().application;
    let failed = |reason| Application::Failed { cause: Cause::new(reason, ""), gave_up: None };
    match event {
        "busy" | "busy for an hour" => *application = Application::Busy { step: "start".to_owned(), waits_for: None },
        "exited" => *application = failed(Reason::ServiceFailed),
        "blank disk" => *application = failed(Reason::NoFileSystem),
        "s1 off" => _ = observed.servers.remove(&name("s1")),
        "d1 off" | "d3 off" => {
            observed.directors.get_mut(&name(&event[..2])).unwrap().failure =
                Some(Cause::new(Reason::DirectorUnreachable, ""));
            observed.losses_tolerated = 0;
        }
        _ => unreachable!("{event}"),
    }
    observed
}

#[test]
fn only_what_was_requested_is_quiet() {
    for (requests, events, expected) in [
        ("maintain a", "exited", ""),
        ("maintain b", "exited", "Critical profiles/a ServiceFailed a"),
        ("maintain a", "s1 off", "Critical servers/s1 ServerOffline a b"),
        ("stop a", "s1 off", "Critical servers/s1 ServerOffline b"),
        ("stop a, stop b", "s1 off", "Warning servers/s1 ServerOffline a b"),
        ("stop a, maintain b, maintain-server s1", "s1 off", ""),
        ("stop a, maintain-server s1", "s1 off", "Critical servers/s1 ServerOffline b"),
        ("move a", "busy", ""),
        ("restart a", "busy", ""),
        ("restart b", "busy", "Critical profiles/a ProfileUnavailable a"),
        ("move a", "busy for an hour", "Critical profiles/a ProfileUnavailable a"),
        ("move a", "exited, busy", "Critical profiles/a ProfileUnavailable a"),
        ("move a", "blank disk", "Critical profiles/a NoFileSystem a"),
        ("drain d3", "d3 off", ""),
        ("drain d1", "d1 off", "Critical directors/d1 DirectorUnreachable a"),
        ("drain d2", "d3 off", "Warning cluster QuorumAtRisk, Warning directors/d3 DirectorUnreachable"),
    ] {
        let mut state = cluster();
        let deployments = state.tasks().keys().map(|id| (*id, None)).collect();
        apply(&mut state, Operation::ChangeTask(TaskChange::Finish(deployments)));
        for words in requests.split(", ") {
            let operation = request(&state, words);
            apply(&mut state, operation);
        }
        let mut list = empty();
        let mut listed = Vec::new();
        for (start, event) in (0..).step_by(30).zip(events.split(", ")) {
            listed = described(&run(&mut list, start..start + 30, &detect(&state, &observe(&state, event))));
        }
        listed.retain(|line| !line.starts_with("Info"));
        assert_eq!(listed.join(", "), expected, "{requests}: {events}");
    }
}
