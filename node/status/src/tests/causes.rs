//! Each fault is listed once, at its cause.

use twinrail_failover::Moment;
use twinrail_proto::domain::{
    AdapterId, Director, DirectorId, Rail, ResourceKind, Revision, VlanId, VlanMode, VnicSettings,
};
use twinrail_proto::grpc::v1::Reason;
use twinrail_raft_store::state::{Command, Operation, ServiceAction, State, VnicSpec, Vocabulary};

use super::list::settled;
use super::{apply, cluster, deploy, healthy, key, name};
use crate::detect;
use crate::disks::DiskWatch;
use crate::observed::*;

const VNICS: [AdapterId; 2] = [AdapterId(1), AdapterId(3)];
const VHBAS: [AdapterId; 2] = [AdapterId(2), AdapterId(4)];

fn after(damage: impl FnOnce(&mut Observed)) -> Vec<String> {
    let state = cluster();
    let mut observed = healthy(&state);
    damage(&mut observed);
    settled(&detect(&state, &observed))
}

fn reports(observed: &mut Observed) -> impl Iterator<Item = &mut ProfileReport> {
    observed.servers.values_mut().flat_map(|server| server.profiles.values_mut())
}

fn fail_applications(observed: &mut Observed) {
    let failed = Application::Failed { cause: Cause::new(Reason::ServiceFailed, "it exited"), gave_up: None };
    reports(observed).for_each(|report| report.application = failed.clone());
}

fn lose_sessions(observed: &mut Observed) {
    fail_applications(observed);
    for (report, vhba) in reports(observed).zip(VHBAS) {
        report.faults.insert(vhba, Cause::new(Reason::HomeNotReady, ""));
    }
    observed.sessions.extend(VHBAS.map(|vhba| (vhba, Session { problem: Some("refused".into()), outstanding: 0 })));
}

fn cut_san(observed: &mut Observed, directors: &[&str]) {
    for director in directors {
        let uplinks = &mut observed.directors.get_mut(&name(director)).unwrap().uplinks;
        uplinks.insert(key(ResourceKind::San, "fast"), Some("no answer".to_owned()));
    }
}

#[test]
fn a_healthy_cluster_has_no_problem() {
    assert_eq!(after(|_| ()), [""; 0]);
}

#[test]
fn an_outage_is_attributed_to_its_deepest_cause() {
    assert_eq!(
        after(fail_applications),
        ["Critical profiles/a ServiceFailed a", "Critical profiles/b ServiceFailed b"]
    );
    assert_eq!(after(lose_sessions), ["Critical sans/fast SanSessionFailed a b"]);
    let array_off = |observed: &mut Observed| {
        lose_sessions(observed);
        cut_san(observed, &["d1", "d2", "d3"]);
    };
    assert_eq!(after(array_off), ["Critical sans/fast UplinkDown a b"]);
    let no_quorum = |observed: &mut Observed| {
        lose_sessions(observed);
        observed.no_quorum = Some(Cause::new(Reason::NoQuorum, ""));
    };
    assert_eq!(after(no_quorum), ["Critical cluster NoQuorum a b"]);
}

#[test]
fn a_profile_in_its_grace_has_an_outage_only_if_something_else_fails() {
    let lose_quorum = |observed: &mut Observed, director: &str| {
        observed.no_quorum = Some(Cause::new(Reason::NoQuorum, ""));
        observed.graces.insert(name("a"), [(name(director), std::time::Duration::from_secs(60))].into());
    };
    assert_eq!(after(|observed| lose_quorum(observed, "d1")), ["Critical cluster NoQuorum b"]);
    assert_eq!(after(|observed| lose_quorum(observed, "d3")), ["Critical cluster NoQuorum a b"], "s1 does not use d3");
    let with_failure = after(|observed| {
        lose_quorum(observed, "d1");
        fail_applications(observed);
    });
    assert_eq!(with_failure, ["Critical cluster NoQuorum b", "Critical profiles/a ServiceFailed a"]);
}

#[test]
fn a_fault_is_critical_only_if_a_profile_depends_on_it() {
    assert_eq!(after(|observed| cut_san(observed, &["d3"])), ["Warning directors/d3 UplinkDown"]);
    let servers_off = ["Critical servers/s1 ServerOffline a b", "Warning servers/s2 ServerOffline"];
    assert_eq!(after(|observed| observed.servers.clear()), servers_off);
    let dead = DirectorView { failure: Some(Cause::new(Reason::DirectorUnreachable, "")), ..Default::default() };
    let without = |director| after(|observed| drop(observed.directors.insert(name(director), dead.clone())));
    assert_eq!(without("d3"), ["Warning directors/d3 DirectorUnreachable"]);
    assert_eq!(without("d1"), ["Critical directors/d1 DirectorUnreachable a"]);
}

#[test]
fn a_replaced_director_is_a_problem_until_it_has_its_uplinks() {
    let mut state = cluster();
    let director = Director { id: DirectorId(4), ..state.directors()[&name("d3")].value.clone() };
    apply(&mut state, Operation::DeleteDirector { name: name("d3"), if_match: None });
    apply(&mut state, Operation::CreateDirector(director));
    let listed = |state: &State| {
        let mut problems = settled(&detect(state, &healthy(state)));
        problems.retain(|problem| problem.contains("directors/"));
        problems
    };
    assert_eq!(listed(&state), ["Warning directors/d3 NoUplinks"]);
    let mut lan = state.lans()[&name("prod")].value.clone();
    lan.uplinks.insert(name("d3"), "lan0".to_owned());
    apply(&mut state, Operation::UpdateLan { lan, if_match: None });
    assert_eq!(listed(&state), ["Info directors/d3 NoUplinks"]);
}

#[test]
fn a_claim_to_the_address_of_another_vnic_is_listed_at_the_claimant() {
    let claim = Claim { claimant: VNICS[1], address: [10, 0, 0, 7].into(), owner: VNICS[0] };
    assert_eq!(after(|observed| observed.claims.push(claim)), ["Warning profiles/b/vnics/b AddressClaimed b"]);
}

#[test]
fn profiles_that_an_earlier_release_put_together_are_listed_if_their_subnets_conflict() {
    let mut state = cluster();
    for (profile, vlan) in [("a", VlanMode::Native), ("b", VlanMode::Access(VlanId::new(99).unwrap()))] {
        let vnic = state.profiles()[&name(profile)].value.vnics[&name(profile)].clone();
        let spec = VnicSpec::new(VnicSettings { vlan, ..vnic.settings }, vnic.mac_source);
        let spec = VnicSpec { addresses: vec!["10.9.0.5/24".parse().unwrap()], ..spec };
        let operation = Operation::UpdateVnic { profile: name(profile), name: name(profile), spec, if_match: None };
        let rules = Vocabulary::RELEASE_0_5.rules();
        let command =
            Command { request_id: None, at: 1, actor: "test".to_owned(), intent: 0, rules, operation, premise: None };
        state.apply(Revision(state.revision().0 + 1), &command).unwrap();
    }
    assert_eq!(settled(&detect(&state, &healthy(&state))), ["Warning servers/s1 SubnetConflict a b"]);
}

#[test]
fn a_silent_machine_with_both_roles_has_one_problem() {
    let mut state = cluster();
    let director = Director { server: Some(name("s2")), ..state.directors()[&name("d1")].value.clone() };
    apply(&mut state, Operation::UpdateDirector { director, if_match: None });
    let mut observed = healthy(&state);
    let dead = DirectorView { failure: Some(Cause::new(Reason::DirectorUnreachable, "")), ..Default::default() };
    observed.directors.insert(name("d1"), dead);
    assert_eq!(settled(&detect(&state, &observed)), ["Critical directors/d1 DirectorUnreachable a"]);
    observed.servers.remove(&name("s2"));
    assert_eq!(settled(&detect(&state, &observed)), ["Critical servers/s2 ServerOffline a"]);
}

#[test]
fn a_missing_vlan_is_an_outage_at_the_home_and_a_risk_elsewhere() {
    let at = |director: Option<&str>| {
        let cause = Cause::new(Reason::VlanUnreachable, "");
        let fault =
            LanFault { lan: name("prod"), director: director.map(name), cause, next_step: None, vnics: VNICS.into() };
        after(|observed| observed.lan_faults.push(fault))
    };
    assert_eq!(at(Some("d2")), ["Critical directors/d2 VlanUnreachable b"]);
    assert_eq!(at(Some("d3")), ["Warning directors/d3 VlanUnreachable a b"]);
    assert_eq!(at(None), ["Critical lans/prod VlanUnreachable a b"]);
}

#[test]
fn paths_are_attributed_to_a_rail_or_a_cable() {
    let cut = |ends: &[&str]| {
        let touches = |path: &Path, end| [&path.machine.name, &path.director.name].contains(&&name(end));
        let is_cut = |path: &Path| path.rail == Rail::B && ends.iter().all(|end| touches(path, end));
        after(|observed| observed.paths.iter_mut().for_each(|path| path.up = !is_cut(path)))
    };
    assert_eq!(cut(&[]), ["Warning cluster RailDown"]);
    assert_eq!(cut(&["d2"]), ["Warning directors/d2 PathDown"]);
    assert_eq!(cut(&["s1"]), ["Warning servers/s1 PathDown"]);
    assert_eq!(cut(&["s2", "d1"]), ["Warning servers/s2 PathDown"]);
}

#[test]
fn a_server_without_a_path_to_a_home_has_an_outage() {
    let paths = Rail::ALL.map(|rail| (name("d1"), rail, false));
    let cut = |observed: &mut Observed| observed.servers.get_mut(&name("s1")).unwrap().paths.extend(paths);
    assert_eq!(after(cut), ["Critical servers/s1 PathDown a"]);
}

#[test]
fn an_outage_without_a_known_cause_is_still_listed() {
    let unreported = |observed: &mut Observed| reports(observed).next().unwrap().application = Application::Unreported;
    assert_eq!(after(unreported), ["Critical profiles/a ProfileUnavailable a"]);
}

#[test]
fn counters_reveal_a_disk_that_fails_or_hangs() {
    let mut observed = healthy(&cluster());
    let mut watch = DiskWatch::default();
    for (seconds, completed, errors, outstanding, expected) in [
        (0, 5, 9, 0, None),
        (60, 5, 9, 0, None),
        (64, 5, 9, 1, None),
        (65, 5, 9, 1, Some(Reason::DiskStalled)),
        (66, 6, 9, 1, None),
        (67, 7, 10, 0, Some(Reason::DiskErrors)),
        (77, 7, 10, 0, None),
        (78, 0, 0, 0, None),
    ] {
        reports(&mut observed)
            .next()
            .unwrap()
            .disks
            .insert(VHBAS[0], DiskCounters { completed, errors, ..DiskCounters::default() });
        observed.sessions.insert(VHBAS[0], Session { problem: None, outstanding });
        let faults = watch.update(&observed, Moment::from_millis(seconds * 1000));
        assert_eq!(faults.get(&VHBAS[0]).map(Cause::reason), expected, "after {seconds} s");
    }
}

#[test]
fn the_array_is_not_blamed_for_the_writes_of_a_second_writer() {
    let mut observed = healthy(&cluster());
    let mut watch = DiskWatch::default();
    for (errors, has_refused) in [(0, false), (1, true)] {
        let counters = DiskCounters { errors, has_refused, ..DiskCounters::default() };
        reports(&mut observed).next().unwrap().disks.insert(VHBAS[0], counters);
        assert!(watch.update(&observed, Moment::default()).is_empty());
    }
}

#[test]
fn a_disk_that_is_idle_after_an_error_still_fails_under_a_new_leader() {
    let idle = |observed: &mut Observed| {
        let counters = DiskCounters { completed: 7, errors: 1, failing_lun: Some(1), ..DiskCounters::default() };
        reports(observed).next().unwrap().disks.insert(VHBAS[0], counters);
        observed.failing_disks = DiskWatch::default().update(observed, Moment::default());
    };
    assert_eq!(after(idle), ["Critical sans/fast DiskErrors a"]);
}

#[test]
fn a_lun_that_is_always_busy_is_stalled_although_commands_complete() {
    let busy = |observed: &mut Observed| {
        let counters = DiskCounters { completed: 7, stall: Some("BUSY".to_owned()), ..DiskCounters::default() };
        reports(observed).next().unwrap().disks.insert(VHBAS[0], counters);
        observed.failing_disks = DiskWatch::default().update(observed, Moment::default());
    };
    assert_eq!(after(busy), ["Critical sans/fast DiskStalled a"]);
}

#[test]
fn a_failed_check_is_a_fault_only_after_the_start() {
    let state = cluster();
    let problems = |application| {
        let mut observed = healthy(&state);
        let report = observed.servers.get_mut(&name("s1")).unwrap().profiles.get_mut(&name("a")).unwrap();
        report.application = application;
        report.warnings.push(Cause::new(Reason::CheckFailed, "connection refused"));
        settled(&detect(&state, &observed))
    };
    let starting = Application::Busy { step: "start".to_owned(), waits_for: None };
    assert_eq!(problems(starting), ["Critical profiles/a ProfileUnavailable a"]);
    assert_eq!(problems(Application::Ready), ["Critical profiles/a CheckFailed a"]);
}

#[test]
fn a_silent_diskless_server_may_be_booting() {
    let mut state = cluster();
    deploy(&mut state, "os", 3);
    let mut observed = healthy(&state);
    observed.servers.remove(&name("s1"));
    let causes = detect(&state, &observed).into_causes();
    let advice: Vec<&str> = causes.values().filter_map(|finding| finding.next_step.as_deref()).collect();
    assert!(matches!(advice[..], [step] if step.contains("while it starts a kernel")), "{advice:?}");
}

#[test]
fn a_profile_that_waits_is_listed_with_the_problem_of_its_dependency() {
    let mut state = cluster();
    deploy(&mut state, "c", 3);
    for (profile, dependency) in [("b", "a"), ("c", "b")] {
        let mut application = state.profiles()[&name(profile)].value.application.clone();
        application.settings.after.insert(name(dependency));
        let description = Default::default();
        apply(&mut state, Operation::UpdateProfile { name: name(profile), application, if_match: None, description });
    }
    let list = |state: &State, of_first: Application| {
        let mut observed = healthy(state);
        let cause = Cause::new(Reason::WaitingForProfile, "");
        let waits = Application::Busy { step: "start".to_owned(), waits_for: Some(cause.clone()) };
        let all = [of_first, Application::Failed { cause, gave_up: None }, waits];
        reports(&mut observed).zip(all).for_each(|(report, application)| report.application = application);
        settled(&detect(state, &observed))
    };
    let failed = Application::Failed { cause: Cause::new(Reason::ServiceFailed, ""), gave_up: None };
    assert_eq!(list(&state, failed), ["Critical profiles/a ServiceFailed a b c"]);
    apply(&mut state, Operation::ControlService { profile: name("a"), action: ServiceAction::Stop, if_match: None });
    assert_eq!(
        list(&state, Application::Ready),
        ["Critical profiles/a WaitingForProfile b c", "Info profiles/a ApplicationStopped a"]
    );
}
