//! Profile `a` is on s1 and `b` on s2. All four servers are shared spares.

use twinrail_proto::domain::Binding;
use twinrail_raft_store::state::{TaskChange, Vocabulary};

use super::*;
use crate::tests::{apply, name};
use crate::what_if::tests::{agents, cluster, quorum, world};

/// The handovers of all leaving servers.
fn operations(state: &State, machines: &str) -> Vec<Operation> {
    let (servers, directors) = machines.split(' ').map(name).partition(|machine| machine.as_str().starts_with('s'));
    let leaving = Machines { servers, directors };
    let mut agents = agents(state);
    agents.retain(|server, _| !leaving.servers.contains(server));
    let scene = Scene { world: world(), quorum: &quorum(), agents: &agents, leaving: leaving.clone(), now: 0 };
    handovers(state, scene, &leaving.servers)
}

fn moves(state: &State, machines: &str) -> String {
    let describe = |operation: Operation| match operation {
        Operation::AdvanceMove { profile, step: MoveStep::HandOver { spare }, .. } => format!("{profile} to {spare}"),
        other => panic!("{other:?}"),
    };
    operations(state, machines).into_iter().map(describe).collect::<Vec<_>>().join(", ")
}

#[test]
fn a_protected_profile_is_handed_over_if_the_quorum_and_a_spare_remain() {
    for (options, leaving, expected) in [
        ("", "s1", "a to s3"),
        ("", "s1 s3", "a to s4"),
        ("", "s1 s2", "a to s3, b to s4"),
        ("grace compact", "s1", "a to s3"),
        ("stay", "s1", ""),
        ("", "s1 d1 d2", ""),
        ("compact", "s1 s3", ""),
        ("", "s1 s2 s3", ""),
    ] {
        assert_eq!(moves(&cluster(options), leaving), expected, "{options}: {leaving}");
    }
}

#[test]
fn nothing_is_handed_over_twice_or_in_a_stopped_cluster() {
    let mut state = cluster("");
    let handover = operations(&state, "s1").remove(0);
    apply(&mut state, handover);
    assert_eq!(state.profiles()[&name("a")].value.binding.as_ref().and_then(Binding::target), Some(&name("s3")));
    assert_eq!(moves(&state, "s1"), "");
    apply(&mut state, Operation::Finalize { level: Vocabulary::NEWEST.0, luns: Vec::new(), quorum_grace: None });
    assert_eq!(moves(&state, "s2"), "b to s4");
    apply(&mut state, Operation::ChangeTask(TaskChange::StopCluster));
    assert_eq!(moves(&state, "s2"), "");
}

#[test]
fn a_profile_is_not_chased_while_its_first_server_stays_off() {
    let mut state = cluster("");
    let handover = operations(&state, "s1").remove(0);
    apply(&mut state, handover);
    let (profile, mut agents) = (&state.profiles()[&name("a")].value, agents(&state));
    let began = profile.last_move.as_ref().unwrap().began;
    assert!(!is_chased(profile, &agents, began));
    agents.remove(&name("s1"));
    assert!(is_chased(profile, &agents, began + 1));
    assert!(!is_chased(profile, &agents, began + SITE_SHUTS_DOWN_WITHIN));
}

#[test]
fn directors_are_needed_for_the_quorum_or_for_an_uplink() {
    for (options, leaving, expected) in
        [("", "d1", false), ("", "d2 d3", true), ("uplink", "d1", true), ("uplink", "d2", false)]
    {
        let directors = leaving.split(' ').map(name).collect();
        assert_eq!(are_needed(&cluster(options), world(), &quorum(), &directors), expected, "{options}: {leaving}");
    }
}

#[test]
fn a_profile_is_doomed_if_it_loses_its_disks_for_long_or_its_permit() {
    for (options, leaving, powers_off, expected) in [
        ("disk", "d1", true, false),
        ("disk", "d1 d2", true, true),
        ("disk", "d1 d2", false, true),
        ("disk stay", "d1 d2", true, true),
        ("disk stay", "d1 d2", false, false),
        ("disk stay grace", "d1 d2", true, false),
        ("disk stay grace", "d1 d2 d3", true, true),
        ("", "d1 d2 d3", true, false),
    ] {
        let (state, directors) = (cluster(options), leaving.split(' ').map(name).collect());
        let found = doomed(&state, world(), &quorum(), agents(&state), &directors, powers_off);
        assert_eq!(found.contains(&name("a")), expected, "{options}: {leaving}, powers off: {powers_off}");
    }
}
