use twinrail_proto::domain::{Epoch, Grade};

use super::*;
use crate::agent::{AssignedAdapter, AssignedProfile, Assignment, Phase, Route};
use crate::lease::LEASE;
use crate::testing::{at, name};

const GRACE: Duration = Duration::from_secs(10);
const VHBA: AdapterId = AdapterId(2);

/// Has seen s1 boot, and has then had a quorum lease until 1,600 ms.
fn holder() -> GraceHolder {
    let mut holder = GraceHolder::default();
    holder.on_boot(&name("s1"), Some(Boot(1)), at(50));
    holder.on_quorum_lease(at(100), at(1_600));
    holder
}

fn lease(holder: &GraceHolder, asked_at: u64, now: u64) -> Option<Moment> {
    holder.server_lease(&name("s1"), GRACE, at(asked_at), LEASE, at(now))
}

#[test]
fn a_server_lease_counts_from_its_request_and_ends_with_the_grace() {
    let holder = holder();
    assert_eq!(lease(&holder, 2_000, 2_400), Some(at(3_500)));
    assert_eq!(lease(&holder, 2_000, 3_500), None, "the consent is too late");
    assert_eq!(lease(&holder, 2_401, 2_400), None, "the server has changed the time");
    assert_eq!(lease(&holder, 11_000, 11_000), Some(at(11_600)));
    assert_eq!(lease(&holder, 11_600, 11_600), None);
    assert_eq!(holder.server_lease(&name("s1"), Duration::ZERO, at(900), LEASE, at(900)), None);
}

#[test]
fn a_director_without_a_quorum_lease_since_its_start_has_no_grace() {
    let mut holder = GraceHolder::default();
    holder.on_boot(&name("s1"), Some(Boot(1)), at(50));
    assert_eq!(lease(&holder, 100, 100), None);
}

#[test]
fn a_new_boot_needs_a_quorum_lease_that_was_requested_later() {
    let mut holder = holder();
    holder.on_boot(&name("s1"), Some(Boot(1)), at(300));
    assert!(lease(&holder, 400, 400).is_some(), "only the agent has restarted");
    holder.on_boot(&name("s1"), Some(Boot(2)), at(500));
    holder.on_quorum_lease(at(450), at(1_950));
    assert_eq!(lease(&holder, 600, 600), None);
    holder.on_quorum_lease(at(550), at(2_050));
    assert!(lease(&holder, 600, 600).is_some());
    holder.on_boot(&name("s1"), None, at(700));
    assert_eq!(lease(&holder, 800, 800), None, "an older agent has attached");
}

fn route(home: &str, epoch: u64) -> Route {
    Route { home: Some(name(home)), epoch: Epoch(epoch) }
}

fn assign(consents: &mut Consents, revision: u64, phase: Phase, route: Route) {
    let adapters = vec![AssignedAdapter { adapter: VHBA, route, successors: vec![name("d2")], carrying: false }];
    let revision = Revision(revision);
    let profiles = vec![AssignedProfile { profile: name("db"), revision, phase, adapters }];
    consents.on_assignment(&Assignment { from: name("d1"), founded: 1, revision, profiles }, |_| true);
}

/// Has the profile at revision 5 with the home d1, which has a quorum lease.
fn consents() -> Consents {
    let mut consents = Consents::default();
    assign(&mut consents, 5, Phase::Active, route("d1", 1));
    consents.on_quorum_lease(&name("d1"), true, at(0));
    consents
}

/// Whether the director gets the profile and the vHBA.
fn ask(consents: &mut Consents, director: &str, revision: u64, now: u64) -> (bool, bool) {
    let request =
        Request { asked_at: at(7), profiles: [(name("db"), Revision(revision))].into(), ..Request::default() };
    let consent = consents.on_request(&name(director), &request, LEASE, at(now));
    assert_eq!(consent.asked_at, at(7));
    (!consent.profiles.is_empty(), consent.vhbas.contains(&VHBA))
}

#[test]
fn a_server_consents_only_to_the_revision_that_it_runs() {
    let mut consents = consents();
    assert_eq!(ask(&mut consents, "d1", 5, 1_000), (true, true));
    assert_eq!(ask(&mut consents, "d2", 5, 1_000), (true, false));
    assert_eq!(ask(&mut consents, "d1", 4, 1_000), (false, false));
    assert_eq!(ask(&mut consents, "d1", 6, 1_000), (false, false));
    assign(&mut consents, 6, Phase::Releasing, route("d1", 1));
    assert_eq!(ask(&mut consents, "d1", 5, 1_000), (false, false));
    assert_eq!(ask(&mut consents, "d1", 6, 1_000), (false, false));
}

#[test]
fn a_vhba_leaves_a_failed_home_for_a_successor_and_returns() {
    let mut consents = consents();
    consents.set_reachable(&name("d1"), false, at(1_000));
    assert_eq!(ask(&mut consents, "d2", 5, 1_299), (true, false));
    assert_eq!(ask(&mut consents, "d3", 5, 1_300), (true, false), "d3 is not a successor");
    assert_eq!(ask(&mut consents, "d2", 5, 1_300), (true, true));
    assert_eq!(consents.stand_in(VHBA, &route("d1", 1)), Some(&name("d2")));

    consents.on_quorum_lease(&name("d1"), false, at(2_000));
    consents.set_reachable(&name("d1"), true, at(2_000));
    assert_eq!(ask(&mut consents, "d2", 5, 2_700), (true, true), "the home has restarted, and has no quorum");
    consents.on_quorum_lease(&name("d1"), true, at(3_000));
    assert_eq!(ask(&mut consents, "d2", 5, 3_499), (true, true));
    assert_eq!(ask(&mut consents, "d2", 5, 3_500), (true, false));
    assert_eq!(consents.stand_ins().count(), 0);
}

#[test]
fn a_vhba_stays_at_a_home_that_asks_and_leaves_one_that_stops_asking() {
    let mut consents = consents();
    ask(&mut consents, "d1", 5, 1_000);
    consents.on_quorum_lease(&name("d1"), false, at(1_500));
    assert_eq!(ask(&mut consents, "d2", 5, 2_799), (true, false));
    assert_eq!(ask(&mut consents, "d2", 5, 2_800), (true, true));
    assert_eq!(ask(&mut consents, "d1", 5, 2_900), (true, false));
    consents.set_reachable(&name("d2"), false, at(3_000));
    assert_eq!(ask(&mut consents, "d1", 5, 3_300), (true, true));
}

/// Whether the vHBA goes to d2 when that offers to stand in.
fn offer(consents: &mut Consents, now: u64) -> bool {
    let request = Request {
        asked_at: at(7),
        profiles: [(name("db"), Revision(5))].into(),
        offers: [VHBA].into(),
        ..Request::default()
    };
    consents.on_request(&name("d2"), &request, LEASE, at(now)).vhbas.contains(&VHBA)
}

#[test]
fn an_offer_is_accepted_only_if_the_home_seems_to_be_off() {
    let (mut consents, home) = (consents(), name("d1"));
    assert!(!offer(&mut consents, 900), "only the successor has lost the home");

    consents.set_reachable(&home, false, at(1_000));
    assert!(consents.needs_probe(&home) && !offer(&mut consents, 1_010), "nothing is known of the home's kernel");
    consents.on_probe_sent(&home, at(1_010));
    assert!(!offer(&mut consents, 1_011), "the probe may still be answered");
    consents.on_probe_answered(&home);
    assert!(!consents.needs_probe(&home) && !offer(&mut consents, 1_020), "the home's process is stalled");
    assert!(!offer(&mut consents, 1_900), "a late offer");
    consents.set_reachable(&home, true, at(1_950));

    consents.set_reachable(&home, false, at(2_000));
    assert!(consents.needs_probe(&home));
    consents.on_probe_sent(&home, at(2_000));
    assert_eq!(ask(&mut consents, "d2", 5, 2_020), (true, false), "only the server has lost the home");
    assert!(offer(&mut consents, 2_020));
}

#[test]
fn a_new_epoch_ends_a_choice() {
    let mut consents = consents();
    consents.set_reachable(&name("d1"), false, at(0));
    ask(&mut consents, "d2", 5, 1_000);
    assign(&mut consents, 6, Phase::Active, route("d1", 1));
    assert_eq!(consents.stand_ins().count(), 1, "another change keeps it");
    assign(&mut consents, 7, Phase::Active, route("d3", 2));
    assert_eq!(consents.stand_ins().count(), 0);
}

#[test]
fn a_home_whose_paths_have_returned_can_serve_without_a_new_report() {
    let mut consents = consents();
    consents.set_reachable(&name("d1"), false, at(1_000));
    consents.set_reachable(&name("d1"), true, at(1_100));
    assert_eq!(ask(&mut consents, "d2", 5, 9_000), (true, false));
}

#[test]
fn a_director_lacks_a_lease_only_if_it_says_so_and_does_not_ask() {
    let mut consents = consents();
    let lacks_lease = |consents: &Consents, now| consents.lacks_lease(&name("d2"), &name("db"), at(now));
    assert!(!lacks_lease(&consents, 1_000));
    consents.on_quorum_lease(&name("d2"), false, at(1_000));
    assert!(lacks_lease(&consents, 1_000));
    ask(&mut consents, "d2", 5, 2_000);
    assert!(!lacks_lease(&consents, 3_000) && lacks_lease(&consents, 4_000));
}

#[test]
fn without_a_quorum_adapters_follow_the_better_uplink() {
    use Grade::{Blocked, Good, Poor, Recovering};
    let mut consents = consents();
    let directors = [&name("d1"), &name("d2")];
    let mut now = 0;
    // The directors' grades, their duration in seconds, and whether a vNIC and a vHBA have left the home by then.
    for (grades, seconds, expected) in [
        ([Blocked, Good], 3, (true, false)),
        ([Blocked, Blocked], 9, (false, false)),
        ([Blocked, Poor], 6, (true, true)),
        ([Recovering, Good], 9, (false, true)),
        ([Good, Good], 1, (false, false)),
    ] {
        for _ in 0..seconds {
            now += 1_000;
            for (director, grade) in directors.into_iter().zip(grades) {
                let profiles = [(name("db"), Revision(5))].into();
                let request = Request { profiles, grades: [(VHBA, grade)].into(), ..Request::default() };
                consents.on_request(director, &request, LEASE, at(now));
            }
        }
        let is_avoided = consents.avoided(VHBA, &directors, at(now)) == [name("d1")];
        assert_eq!((is_avoided, consents.stand_ins().count() == 1), expected, "{grades:?}");
    }
}
