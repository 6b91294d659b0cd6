#[path = "../../../../../status/src/tests/fixture.rs"]
mod fixture;

use twinrail_proto::domain::{OnServerLoss, Timing};

use super::*;
use fixture::{apply, cluster, name};

/// Applies the operation, and returns what its plan lists.
fn change(state: &mut State, operation: Operation) -> Vec<String> {
    let Indirect { disruptions, warnings } = Indirect::of(state, &operation, true);
    apply(state, operation);
    disruptions.iter().chain(&warnings).map(|entry| format!("{:?} {}", entry.reason(), entry.resource)).collect()
}

#[test]
fn a_list_that_a_lan_requires_affects_all_its_vnics() {
    let state = &mut cluster();
    let list = |rules: &[&str]| AccessList {
        name: name("base"),
        rules: rules.iter().map(|rule| rule.parse().unwrap()).collect(),
        description: Default::default(),
    };
    assert_eq!(change(state, Operation::CreateAccessList(list(&["allow in", "allow out"]))), [""; 0]);
    let mut lan = state.lans()[&name("prod")].value.clone();
    lan.limits.access_list = Some(name("base"));
    apply(state, Operation::UpdateLan { lan, if_match: None });
    assert_eq!(
        change(state, Operation::UpdateAccessList { list: list(&["allow in"]), if_match: None }),
        ["VnicChanged profiles/a/vnics/a", "VnicChanged profiles/b/vnics/b", "RepliesDenied accessLists/base"]
    );
    assert_eq!(state.audit().next_back().unwrap().changed_fields, ["rules[1]"]);
    assert_eq!(
        change(state, Operation::UpdateAccessList { list: list(&["allow in", "allow out"]), if_match: None }),
        ["LimitsLoosened profiles/a/vnics/a", "LimitsLoosened profiles/b/vnics/b"]
    );
    let shut_out = Operation::UpdateAccessList { list: list(&["allow in tcp port 80"]), if_match: None };
    assert!(Indirect::of(state, &shut_out, true).warnings[0].text.contains("which filters a/a, b/b,"));
}

#[test]
fn the_last_uplink_leaves_no_failover() {
    let state = cluster();
    let mut lan = state.lans()[&name("prod")].value.clone();
    for expected in [0, 2] {
        lan.uplinks.pop_last();
        let operation = Operation::UpdateLan { lan: lan.clone(), if_match: None };
        assert_eq!(Indirect::of(&state, &operation, true).warnings.len(), expected);
    }
}

#[test]
fn each_way_to_lose_a_grace_is_named_once() {
    let state = &mut cluster();
    let set_grace = |seconds: u32| Operation::SetTiming {
        timing: Timing::default(),
        if_unset: false,
        before: None,
        server_lost_after_ms: None,
        quorum_grace: Some(seconds.try_into().unwrap()),
    };
    let application =
        Application { on_server_loss: OnServerLoss::Spare, ..state.profiles()[&name("a")].value.application.clone() };
    let protect =
        Operation::UpdateProfile { name: name("a"), application, if_match: None, description: Default::default() };
    assert_eq!(change(state, set_grace(600)), [""; 0]);
    assert_eq!(change(state, protect.clone()), ["GraceReduced profiles/a"]);
    assert_eq!(change(state, protect), [""; 0]);
    assert_eq!(change(state, set_grace(0)), ["GraceReduced profiles/b"]);
    assert_eq!(change(state, set_grace(600)), ["GraceReduced profiles/a"]);
}
