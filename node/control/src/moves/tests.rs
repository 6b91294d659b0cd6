use twinrail_proto::domain::{self, MoveProblem, PendingRelease, RailAddresses};
use twinrail_raft_store::state::{MoveStep, Operation, ProfileSpec};

use super::*;
use crate::tests::{apply, founded, name};

/// The profile `shop`, which begins on s1 of two servers.
struct Bench {
    moves: Moves,
    state: State,
    leads: bool,
    hears: bool,
    has_resumed: bool,
    ms: u64,
}

impl Bench {
    fn new(application: domain::Application) -> Self {
        let mut state = founded(1);
        for number in 1..=2 {
            let rails = RailAddresses { a: [10, 1, 0, number].into(), b: [10, 2, 0, number].into() };
            let name = name(&format!("s{number}"));
            apply(&mut state, Operation::AttachServer { name, machine_id: number.to_string(), rails, key: None });
        }
        let spec = ProfileSpec { application, ..ProfileSpec::default() };
        apply(&mut state, Operation::CreateProfile { name: name("shop"), spec });
        let homes = Vec::new();
        apply(&mut state, Operation::BindProfile { profile: name("shop"), server: name("s1"), homes, if_match: None });
        Self { moves: Moves::default(), state, leads: true, hears: true, has_resumed: false, ms: 1 }
    }

    /// With a service, after the request to move it to s2.
    fn requested(force: bool, is_blocked: bool) -> Self {
        let mut bench = Self::new(domain::Application { service: Some(name("web")), ..Default::default() });
        let release = PendingRelease { to: Some(name("s2")), force, stopping_since: None };
        bench.commit(begin(&bench.profile().value, release, is_blocked, None));
        bench
    }

    fn starting() -> Self {
        let mut bench = Self::requested(false, false);
        bench.step(MoveStep::Release { steps: Vec::new() });
        let revision = bench.profile().modified;
        bench.commit(Operation::CompleteRelease { profile: name("shop"), from: name("s1"), homes: vec![], revision });
        bench
    }

    fn profile(&self) -> &Versioned<Profile> {
        &self.state.profiles()[&name("shop")]
    }

    fn step(&mut self, step: MoveStep) {
        self.commit(Operation::AdvanceMove { profile: name("shop"), step, if_match: None });
    }

    fn commit(&mut self, operation: Operation) {
        let events = apply(&mut self.state, operation);
        self.moves.on_applied(Some(&Vec::from_iter(&events)), &self.state);
    }

    fn after(&mut self, ms: u64) -> Option<Task> {
        self.ms += ms;
        let view = View { leads: self.leads, hears: &|_| self.hears, has_resumed: &|_| self.has_resumed };
        let mut tasks = self.moves.advance(&self.state, &view, Moment::from_millis(self.ms));
        assert!(tasks.len() <= 1);
        tasks.pop()
    }

    fn answer(&mut self, task: &Task, answer: Answer) -> Option<Task> {
        self.moves.on_answer(task.ticket, answer, Moment::from_millis(self.ms));
        self.after(0)
    }

    /// Gives these answers, and returns the actions of the round.
    fn round(mut self, answers: &[Answer]) -> String {
        let mut task = self.after(0);
        let mut actions = vec![describe(task.as_ref())];
        for answer in answers {
            task = self.answer(&task.expect("a task for each answer"), answer.clone());
            actions.push(describe(task.as_ref()));
        }
        actions.join(", ")
    }
}

fn describe(task: Option<&Task>) -> String {
    let step = match task.map(|task| &task.action) {
        None => return "wait".to_owned(),
        Some(Action::AskApplication) => return "ask".to_owned(),
        Some(Action::CheckRelease { stopped }) => return format!("check (stopped: {stopped})"),
        Some(Action::CheckReturn(server)) => return format!("check {server}"),
        Some(Action::Commit(operation) | Action::Request(operation, _)) => match &**operation {
            Operation::AdvanceMove { step, .. } => step,
            other => panic!("{other:?}"),
        },
    };
    match step {
        MoveStep::Finish { problem: Some(problem), .. } => format!("Finish {}", problem.reason),
        _ => format!("{step:?}").chars().take_while(char::is_ascii_alphabetic).collect(),
    }
}

fn problem(reason: &str) -> MoveProblem {
    MoveProblem { reason: reason.to_owned(), text: String::new() }
}

fn failed() -> Answer {
    Answer::Application(Application::Failed(Vec::new(), problem("failed")))
}

fn blocked() -> Answer {
    Answer::Check(Check::Blocked(problem("blocked")))
}

const PASSED: Answer = Answer::Check(Check::Passed);
const UNDECIDED: Answer = Answer::Check(Check::Undecided);
const BUSY: Answer = Answer::Application(Application::Busy);
const RUNNING: Answer = Answer::Application(Application::Running(Vec::new()));
const STOPPED: Answer = Answer::Application(Application::Stopped(Vec::new()));
const UNREACHABLE: Answer = Answer::Application(Application::Unreachable);
const OFF: Answer = Answer::Application(Application::ServerSilent);

#[test]
fn a_pending_move_begins_when_its_check_passes() {
    let round = |answers: &[Answer]| Bench::requested(false, true).round(answers);
    assert_eq!(round(&[blocked()]), "check (stopped: false), wait");
    assert_eq!(round(&[UNDECIDED]), "check (stopped: false), wait");
    assert_eq!(round(&[PASSED, Answer::Rejected]), "check (stopped: false), Stop, wait");
}

#[test]
fn a_release_follows_the_stop() {
    let round = |answers: &[Answer]| Bench::requested(false, false).round(answers);
    assert_eq!(round(&[BUSY]), "ask, wait");
    assert_eq!(round(&[RUNNING]), "ask, wait");
    assert_eq!(round(&[failed()]), "ask, Finish failed");
    assert_eq!(round(&[STOPPED, PASSED]), "ask, check (stopped: true), Release");
    assert_eq!(round(&[STOPPED, blocked()]), "ask, check (stopped: true), Finish blocked");
    assert_eq!(Bench::requested(true, false).round(&[failed(), PASSED]), "ask, check (stopped: true), Release");
}

#[test]
fn a_release_without_a_stop_needs_force_or_a_server_that_stays_off() {
    let round = |answers: &[Answer]| Bench::requested(false, false).round(answers);
    assert_eq!(round(&[UNREACHABLE]), "ask, wait");
    assert_eq!(round(&[OFF, UNDECIDED]), "ask, check (stopped: false), wait");
    assert_eq!(round(&[OFF, PASSED, OFF]), "ask, check (stopped: false), ask, Release");
    assert_eq!(round(&[OFF, PASSED, BUSY]), "ask, check (stopped: false), ask, wait");
    assert_eq!(round(&[OFF, PASSED, STOPPED]), "ask, check (stopped: false), ask, check (stopped: true)");
    assert_eq!(Bench::requested(true, false).round(&[UNREACHABLE, PASSED]), "ask, check (stopped: false), Release");
}

#[test]
fn a_failed_start_returns_if_it_can() {
    let round = |answers: &[Answer]| Bench::starting().round(answers);
    assert_eq!(round(&[RUNNING]), "ask, Finish");
    assert_eq!(round(&[UNREACHABLE]), "ask, wait");
    assert_eq!(round(&[OFF]), "ask, Finish REASON_SERVER_OFFLINE");
    assert_eq!(round(&[failed(), UNDECIDED]), "ask, check s1, Finish failed");
    let rejected = [failed(), PASSED, Answer::Rejected, Answer::Rejected];
    assert_eq!(round(&rejected), "ask, check s1, Return, Finish failed, wait");
}

#[test]
fn an_answer_counts_only_for_its_revision_and_leadership() {
    let redirect = |bench: &mut Bench| bench.step(MoveStep::Stop { to: None, force: false });
    let depose = |bench: &mut Bench| {
        bench.leads = false;
        assert_eq!(bench.after(0), None);
        bench.leads = true;
    };
    for change in [redirect, depose] {
        let mut bench = Bench::requested(false, false);
        let first = bench.after(0).unwrap();
        change(&mut bench);
        assert_eq!(describe(bench.after(0).as_ref()), "ask");
        assert_eq!(bench.answer(&first, STOPPED), None);
    }
}

#[test]
fn a_new_leader_waits_for_a_silent_server() {
    let mut bench = Bench { hears: false, moves: Moves::default(), ..Bench::requested(false, false) };
    bench.moves.on_applied(None, &bench.state);
    assert_eq!(bench.after(0), None);
    assert_eq!(bench.moves.next_deadline(), Some(Moment::from_millis(10_001)));
    assert_eq!(bench.after(9_999), None);
    assert_eq!(describe(bench.after(1).as_ref()), "ask");
}

#[test]
fn a_follower_requests_the_switch_until_it_is_applied() {
    let mut bench = Bench { leads: false, ..Bench::new(domain::Application { vm: true, ..Default::default() }) };
    bench.step(MoveStep::Prepare { to: name("s2") });
    assert_eq!((bench.after(5_000), bench.moves.next_deadline()), (None, None));
    bench.has_resumed = true;
    assert_eq!(bench.after(0), None);
    let first = bench.after(100).unwrap();
    assert_eq!(bench.answer(&first, Answer::Ended), None);
    let Action::Request(switch, _) = bench.after(100).unwrap().action else { panic!("no request") };
    bench.commit(*switch);
    assert_eq!((bench.after(100), bench.moves.next_deadline()), (None, None));
}
