//! Delays, history, and what reaches the Raft log.

use twinrail_control::Now;
use twinrail_failover::Moment;
use twinrail_proto::domain::{ClusterProblem, Severity};
use twinrail_proto::grpc::v1::Reason;
use twinrail_raft_store::state::Operation;
use twinrail_raft_store::state::limits::{MAX_CLEARED_PROBLEMS, MAX_OPEN_PROBLEMS};

use super::{apply, cluster, healthy, name};
use crate::detect;
use crate::findings::Findings;
use crate::key::reason;
use crate::list::{List, Problems};
use crate::observed::Cause;

fn at(seconds: u64) -> Now {
    Now { moment: Moment::from_millis(seconds * 1000), wall: seconds * 1000 }
}

pub fn empty() -> List {
    List::new(&Problems::default(), at(0))
}

/// The list when the findings have lasted for ten seconds.
pub fn settled(findings: &Findings) -> Vec<String> {
    described(&run(&mut empty(), 0..=10, findings))
}

pub fn described(problems: &Problems) -> Vec<String> {
    let describe = |ClusterProblem { key, profiles, .. }: &ClusterProblem| {
        let profiles: String = profiles.iter().map(|profile| format!(" {profile}")).collect();
        format!("{:?} {} {:?}{profiles}", key.severity, key.subject, reason(key))
    };
    problems.open.iter().map(describe).collect()
}

pub fn run(list: &mut List, seconds: impl IntoIterator<Item = u64>, findings: &Findings) -> Problems {
    seconds.into_iter().fold(Problems::default(), |_, second| list.update(findings.clone(), true, at(second)))
}

fn offline(severity: Severity, servers: usize) -> Findings {
    let mut findings = Findings::default();
    for server in 0..servers {
        findings.add(severity, &format!("servers/s{server}"), Reason::ServerOffline, "off\x1b");
    }
    findings
}

#[test]
fn a_problem_has_the_times_at_which_it_was_observed() {
    let mut list = empty();
    let fault = offline(Severity::Critical, 1);
    assert_eq!(run(&mut list, 0..=2, &fault).open, []);
    assert_eq!(run(&mut list, 3..10, &Findings::default()), Problems::default());
    assert_eq!(run(&mut list, 10..=13, &fault).open[0].text, "off ");
    let recovering = run(&mut list, 14..=17, &Findings::default());
    assert_eq!((recovering.open.len(), recovering.outages().count()), (1, 0));
    let Problems { open, cleared, .. } = run(&mut list, [18], &Findings::default());
    assert_eq!((open.len(), cleared[0].started, cleared[0].cleared), (0, 10_000, Some(13_000)));
}

#[test]
fn a_fault_that_flaps_faster_than_the_delay_is_listed() {
    let mut list = empty();
    let open = (0..9).map(|second| run(&mut list, [second], &offline(Severity::Warning, usize::from(second % 2 == 0))));
    assert_eq!(open.map(|problems| problems.open.len()).collect::<Vec<_>>(), [0, 0, 0, 0, 0, 0, 1, 1, 1]);
}

#[test]
fn an_outage_that_outlasts_its_cause_stays_listed() {
    let outage = |reason| {
        let mut findings = Findings::default();
        findings.add(Severity::Critical, "cluster", reason, "").profiles.insert(name("a"));
        findings
    };
    let mut list = empty();
    run(&mut list, 0..5, &outage(Reason::NoQuorum));
    for second in 5..20 {
        assert_eq!(run(&mut list, [second], &outage(Reason::ProfileUnavailable)).open.len(), 1, "{second}");
    }
}

#[test]
fn an_outage_is_listed_although_the_leader_changes_every_second() {
    let fault = offline(Severity::Critical, 1);
    let hand_over = |problems, second| run(&mut List::new(&problems, at(second - 1)), [second], &fault);
    assert_eq!((1..=4).fold(Problems::default(), hand_over).open[0].started, 1000);
}

#[test]
fn a_new_leader_and_a_director_without_a_quorum_keep_the_list() {
    let fault = offline(Severity::Critical, 1);
    let problems = run(&mut empty(), 0..5, &fault);
    let mut successor = List::new(&problems, at(6));
    assert_eq!(successor.update(Findings::default(), false, at(600)), problems);
    assert_eq!(run(&mut successor, [601], &fault), problems);
    let unstored = List::new(&problems, at(6)).take_unstored(cluster().stored_problems(), at(9));
    assert_eq!(unstored, problems.open, "the next election may come within a minute");
}

#[test]
fn a_warning_that_becomes_an_outage_loses_its_acknowledgement() {
    let mut state = cluster();
    let mut list = empty();
    let warning = run(&mut list, 0..5, &offline(Severity::Warning, 1)).open.remove(0);
    apply(&mut state, Operation::AcknowledgeProblem { problem: Box::new(warning), withdraw: false });
    let Problems { open, cleared, .. } = run(&mut list, 5..=8, &offline(Severity::Critical, 1));
    assert_eq!((open.len(), state.acknowledgement(&open[0].name)), (1, None));
    assert_eq!(state.acknowledgement(&cleared[0].name).unwrap().actor, "test");
}

#[test]
fn flapping_problems_cost_one_command_a_minute_and_one_entry_each() {
    let mut state = cluster();
    let mut list = empty();
    let mut commands = 0;
    for second in 0..1200 {
        let is_down = second < 600 && second % 12 < 5;
        run(&mut list, [second], &offline(Severity::Warning, if is_down { 3 } else { 0 }));
        let batch = list.take_unstored(state.stored_problems(), at(second));
        if !batch.is_empty() {
            apply(&mut state, Operation::RecordProblems(batch));
            commands += 1;
        }
    }
    assert_eq!(commands, 10);
    let mut restarted = empty();
    restarted.merge(state.stored_problems().values(), at(1200));
    let history = run(&mut restarted, [1200], &Findings::default()).cleared;
    assert_eq!(history.iter().map(|problem| problem.occurrences).collect::<Vec<_>>(), [50; 3]);
    assert_eq!(history[0].started, 588_000, "the start of the last occurrence");
    assert_eq!((history[0].earlier.len(), history[0].earlier[1]), (49, (12_000, 16_000)));
}

#[test]
fn the_list_and_its_stored_history_are_bounded() {
    let mut state = cluster();
    let mut list = empty();
    let full = run(&mut list, [0, 3], &offline(Severity::Warning, MAX_OPEN_PROBLEMS + 7));
    assert_eq!((full.open.len(), full.omitted), (MAX_OPEN_PROBLEMS, 7));
    apply(&mut state, Operation::RecordProblems(full.open));
    assert_eq!(run(&mut list, [9], &Findings::default()).cleared.len(), MAX_CLEARED_PROBLEMS);
    for minute in 1..=10 {
        let batch = list.take_unstored(state.stored_problems(), at(minute * 60));
        apply(&mut state, Operation::RecordProblems(batch));
    }
    assert_eq!(state.stored_problems().len(), MAX_CLEARED_PROBLEMS);
    assert_eq!(list.take_unstored(state.stored_problems(), at(3600)), []);
}

#[test]
fn an_acknowledgement_does_not_cover_another_profile() {
    let refused = |profiles: &str| {
        let mut findings = Findings::default();
        for profile in profiles.split_whitespace() {
            findings.add(Severity::Critical, "sans/fast", Reason::SanSessionFailed, "").profiles.insert(name(profile));
        }
        findings
    };
    for (case, between, seconds, then, is_news) in [
        ("it shrinks", "a", 9, "a", false),
        ("it flaps", "", 60, "a b", false),
        ("one profile flaps", "a", 2, "a b", false),
        ("one profile fails again later", "a", 60, "a b", true),
        ("it grows", "a b", 1, "a b c", true),
        ("it returns for another profile", "", 60, "c", true),
    ] {
        let mut state = cluster();
        let mut list = empty();
        let known = run(&mut list, 0..5, &refused("a b")).open.remove(0);
        apply(&mut state, Operation::AcknowledgeProblem { problem: Box::new(known), withdraw: false });
        run(&mut list, 5..5 + seconds, &refused(between));
        let problems = run(&mut list, 5 + seconds..100, &refused(then));
        let of_next_leader = run(&mut List::new(&problems, at(100)), [101], &refused(then));
        assert_eq!(of_next_leader.beyond_acknowledgement(&state).len(), usize::from(is_news), "{case}");
    }
}

#[test]
fn a_problem_does_not_clear_because_its_machine_is_silent() {
    let state = cluster();
    let mut observed = healthy(&state);
    let server = observed.servers.get_mut(&name("s1")).unwrap();
    server.problems.push(Cause::new(Reason::WatchdogFailed, ""));
    server.profiles.get_mut(&name("a")).unwrap().warnings.push(Cause::new(Reason::FileSystemFull, ""));
    observed.directors.get_mut(&name("d3")).unwrap().problems.push(Cause::new(Reason::StoreDiskFull, ""));
    let mut list = empty();
    assert_eq!(run(&mut list, 0..5, &detect(&state, &observed)).open.len(), 3);

    let mut silent = healthy(&state);
    silent.servers.remove(&name("s1"));
    silent.directors.get_mut(&name("d3")).unwrap().failure = Some(Cause::new(Reason::DirectorUnreachable, ""));
    assert_eq!(run(&mut list, 5..60, &detect(&state, &silent)).cleared, []);
    assert_eq!(run(&mut list, 60..70, &detect(&state, &healthy(&state))).open, []);
}

#[test]
fn each_further_crash_is_news() {
    let state = cluster();
    let crash = |text: &str| {
        let mut observed = healthy(&state);
        let profile = observed.servers.get_mut(&name("s1")).unwrap().profiles.get_mut(&name("a")).unwrap();
        profile.warnings.push(Cause::new(Reason::ApplicationRecovered, text));
        detect(&state, &observed)
    };
    let mut list = empty();
    assert_eq!(run(&mut list, 0..10, &crash("at 10:00")).worsened.len(), 0);
    assert_eq!(run(&mut list, 10..20, &crash("at 10:01")).worsened.len(), 1);
}
