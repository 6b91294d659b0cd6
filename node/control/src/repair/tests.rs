//! The profile `db` on s1, and the spares s2 to s6.

use twinrail_failover::spares::{Defined, Offer};
use twinrail_proto::domain::{Application, PendingRelease, RailAddresses, Revision, Server, Settings};
use twinrail_raft_store::state::{Command, ProfileSpec};

use super::*;
use crate::tests::{founded, name};

const EXHAUSTED: Condition = Condition { is_stable: false, never_started: false, is_exhausted: true };
const NEVER_STARTED: Condition = Condition { is_stable: false, never_started: true, is_exhausted: false };
const STABLE: Condition = Condition { is_stable: true, never_started: false, is_exhausted: false };

struct Bench {
    state: State,
    agents: Agents,
}

fn failure() -> Option<MoveProblem> {
    Some(MoveProblem { reason: "REASON_SERVICE_FAILED".to_owned(), text: "it exited".to_owned() })
}

fn moving() -> Settings {
    Settings { on_failure: OnFailure::Move, ..Settings::default() }
}

impl Bench {
    fn new(settings: Settings) -> Self {
        let mut bench = Self { state: founded(1), agents: Agents::new() };
        bench.apply(Operation::Finalize {
            level: twinrail_raft_store::state::Vocabulary::NEWEST.0,
            luns: Vec::new(),
            quorum_grace: None,
        });
        for host in 1..=6 {
            let called = name(&format!("s{host}"));
            let rails = RailAddresses { a: [10, 1, 1, host].into(), b: [10, 2, 1, host].into() };
            bench.apply(Operation::AttachServer {
                name: called.clone(),
                machine_id: host.to_string(),
                rails,
                key: None,
            });
            let server = Server { spare: host > 1, ..bench.state.servers()[&called].value.clone() };
            bench.apply(Operation::UpdateServer { server, if_match: None });
            let applications = [(name("db"), Defined::default())].into();
            bench.agents.insert(called, Offer { applications, ..Offer::default() });
        }
        let application = Application { service: Some(name("db")), settings, ..Application::default() };
        bench.apply(Operation::CreateProfile {
            name: name("db"),
            spec: ProfileSpec { application, ..ProfileSpec::default() },
        });
        bench.apply(Operation::BindProfile { profile: name("db"), server: name("s1"), homes: vec![], if_match: None });
        bench
    }

    fn apply(&mut self, operation: Operation) {
        let command = Command {
            request_id: None,
            at: 1,
            actor: "test".to_owned(),
            intent: 0,
            rules: Command::NEWEST_RULES,
            premise: None,
            operation,
        };
        self.state.apply(Revision(self.state.revision().0 + 1), &command).unwrap();
        assert_eq!(self.state.validate(), Ok(()));
    }

    fn step(&mut self, step: MoveStep) {
        self.apply(Operation::AdvanceMove { profile: name("db"), step, if_match: None });
    }

    fn profile(&self) -> &Profile {
        &self.state.profiles()[&name("db")].value
    }

    fn server(&self) -> Name {
        self.profile().binding.clone().unwrap().server
    }

    fn revision(&self) -> Revision {
        self.state.profiles()[&name("db")].modified
    }

    fn decide(&self, server: &Name, revision: Revision, condition: Condition) -> Option<Operation> {
        let report = [(name("db"), Observed { revision, condition, failure: failure() })].into();
        Recoveries::due(&self.state, [(server, &report)].into_iter())?.next_operation(&self.state, &self.agents)
    }

    /// Completes a release. The start on the new server fails.
    fn arrive(&mut self) {
        self.apply(Operation::CompleteRelease {
            profile: name("db"),
            from: self.server(),
            homes: vec![],
            revision: self.revision(),
        });
        self.step(MoveStep::Finish { steps: vec![], problem: failure() });
    }

    /// The profile's server after this report.
    fn after(&mut self, condition: Condition) -> String {
        if let Some(operation) = self.decide(&self.server(), self.revision(), condition) {
            self.apply(operation);
        }
        if self.profile().unfinished_move().is_some() {
            self.step(MoveStep::Release { steps: vec![] });
            self.arrive();
        }
        self.server().to_string()
    }
}

#[test]
fn a_broken_application_does_not_tour_the_cluster() {
    let mut bench = Bench::new(moving());
    assert_eq!([EXHAUSTED; 5].map(|condition| bench.after(condition)), ["s2", "s3", "s4", "s4", "s4"]);
    let problem = next_spare(&bench.state, &bench.agents, bench.profile()).unwrap_err();
    assert_eq!(problem.text, "no automatic move is left, after failures on s1, s2, s3");
    bench.apply(Operation::ControlService { profile: name("db"), action: ServiceAction::Start, if_match: None });
    assert_eq!(bench.after(EXHAUSTED), "s2");
}

#[test]
fn the_old_server_is_a_spare_once_the_application_is_stable() {
    let mut bench = Bench::new(Settings { spare_old_server: true, ..moving() });
    bench.agents.retain(|server, _| server.as_str() <= "s2");
    let reports = [EXHAUSTED, EXHAUSTED, STABLE, EXHAUSTED];
    assert_eq!(reports.map(|condition| bench.after(condition)), ["s2", "s2", "s2", "s1"]);
}

#[test]
fn a_takeover_that_does_not_start_tries_the_next_spare() {
    let mut bench = Bench::new(Settings::default());
    assert_eq!(bench.after(NEVER_STARTED), "s1", "an operator chose this server");
    bench.step(MoveStep::Replace { spare: name("s2"), silent_ms: 10_000 });
    bench.arrive();
    assert_eq!(bench.after(NEVER_STARTED), "s3");
}

#[test]
fn only_the_current_report_of_its_own_server_moves_a_profile_that_asks_for_it() {
    assert_eq!(Bench::new(Settings { maintenance: true, ..moving() }).after(EXHAUSTED), "s1");
    assert_eq!(Bench::new(Settings { on_failure: OnFailure::Restart, ..moving() }).after(EXHAUSTED), "s1");
    let bench = Bench::new(moving());
    assert_eq!(bench.decide(&name("s2"), bench.revision(), EXHAUSTED), None);
    assert_eq!(bench.decide(&name("s1"), Revision(1), EXHAUSTED), None);
}

#[test]
fn a_move_that_did_not_help_is_undone_once() {
    for (spares, expected) in [("s2", ["s2", "s1", "s1", "s1", "s1"]), ("s6", ["s2", "s3", "s4", "s1", "s1"])] {
        let mut bench = Bench::new(Settings { spare_old_server: true, ..moving() });
        bench.agents.retain(|server, _| server.as_str() <= spares);
        let reports = [EXHAUSTED, NEVER_STARTED, NEVER_STARTED, NEVER_STARTED, NEVER_STARTED];
        assert_eq!(reports.map(|condition| bench.after(condition)), expected);
        assert_eq!(["s1", "s2"].map(|server| bench.state.servers()[&name(server)].value.spare), [false, true]);
    }
}

#[test]
fn a_pending_move_does_not_keep_a_failed_application_from_its_spare() {
    for (to, expected) in [(Some(name("s6")), "s2"), (None, "s1")] {
        let mut bench = Bench::new(moving());
        let release = PendingRelease { to, force: false, stopping_since: None };
        bench.agents.remove(&name("s6"));
        bench.apply(Operation::DeferRelease { profile: name("db"), release, if_match: None });
        assert_eq!(bench.after(EXHAUSTED), expected);
    }
}
