use std::time::Duration;

use twinrail_common::upgrade::FIRST_REPORTS;
use twinrail_control::reboot::Fate;
use twinrail_proto::domain::{Moves, Name, Reboot, Revision, Roll, RollMachine, RollStep};

use super::step::{self, Action, Move, Observation, Process};

const TIMEOUT: Duration = Duration::from_secs(10);

fn name(text: &str) -> Name {
    text.parse().unwrap()
}

fn director(text: &str) -> RollMachine {
    RollMachine::Director(name(text))
}

fn at(step: RollStep) -> Roll {
    let remaining = ["d1", "d2", "d3"].map(director).into();
    Roll { version: "new".into(), remaining, step, step_timeout_ms: 10_000, ..Default::default() }
}

fn next(upgrade: &Roll, seen: &Observation) -> Action {
    step::next(upgrade, &upgrade.remaining[0], seen)
}

fn restart() -> RollStep {
    RollStep::Restart { instance: "first".into() }
}

/// d1 is drained and empty, and runs this process.
fn running(instance: &str, version: &str) -> Observation {
    Observation {
        leader: name("d2"),
        revision: Revision(7),
        evacuation: [].into(),
        moves: Vec::new(),
        is_drained: true,
        is_evacuated: false,
        adapters: 0,
        obstacle: None,
        process: Ok(Process {
            instance: instance.into(),
            running_version: version.into(),
            installed_version: "new".into(),
            ..Process::default()
        }),
        elapsed: FIRST_REPORTS,
        last_error: None,
    }
}

fn old() -> Observation {
    running("first", "old")
}

fn new() -> Observation {
    running("second", "new")
}

fn assert_times_out(step: RollStep, seen: Observation, cause: &str) {
    let action = next(&at(step), &Observation { elapsed: TIMEOUT, ..seen });
    assert!(matches!(&action, Action::Fail(_, text) if text.contains(cause)), "{cause}: {action:?}");
}

#[test]
fn a_director_is_drained_restarted_checked_and_resumed() {
    let advance = |step| Action::Advance(Box::new(at(step)));
    for (step, seen, action) in [
        (RollStep::Drain, Observation { is_drained: false, ..old() }, Action::Drain),
        (RollStep::Drain, old(), advance(restart())),
        (restart(), old(), Action::Restart { instance: "first".into() }),
        (restart(), new(), advance(RollStep::Check)),
        (RollStep::Check, Observation { elapsed: Duration::ZERO, ..new() }, Action::Wait),
        (RollStep::Check, new(), advance(RollStep::Resume)),
        (RollStep::Resume, new(), Action::Resume),
    ] {
        assert_eq!(next(&at(step), &seen), action);
    }
}

#[test]
fn a_new_leader_puts_itself_last() {
    let action = next(&at(RollStep::Resume), &Observation { is_drained: false, ..new() });
    let expected = Roll { remaining: vec![director("d3"), director("d2")], done: 1, ..at(RollStep::Drain) };
    assert_eq!(expected.progress(), "draining d3 (2 of 3)");
    assert_eq!(action, Action::Advance(Box::new(expected)));
}

#[test]
fn a_surprise_holds_the_upgrade_and_then_fails_it() {
    let faulty = Observation { obstacle: Some("a fault".into()), ..old() };
    for (step, seen, cause) in [
        (RollStep::Drain, Observation { is_drained: false, ..faulty.clone() }, "a fault"),
        (RollStep::Drain, faulty.clone(), "a fault"),
        (restart(), faulty.clone(), "a fault"),
        (RollStep::Check, faulty.clone(), "a fault"),
        (RollStep::Resume, faulty, "a fault"),
        (RollStep::Drain, Observation { adapters: 1, ..old() }, "still serves"),
        (RollStep::Drain, Observation { leader: name("d1"), ..old() }, "still the leader"),
        (RollStep::Drain, Observation { process: Ok(Default::default()), ..old() }, "version has changed"),
        (restart(), Observation { process: Err("refused".into()), ..old() }, "did not answer"),
        (restart(), running("second", "old"), "started with version old"),
    ] {
        assert_eq!(next(&at(step.clone()), &seen), Action::Wait, "{step:?}: {cause}");
        assert_times_out(step, seen, cause);
    }
}

#[test]
fn an_action_without_effect_is_not_repeated_forever() {
    assert_times_out(restart(), old(), "after 0 of 3 directors: it did not stop");
    assert_times_out(restart(), Observation { last_error: Some("no quorum".into()), ..old() }, "no quorum");
}

#[test]
fn an_upgrade_is_stored_as_in_earlier_releases() {
    let stored = serde_json::to_value(at(RollStep::Drain)).unwrap();
    assert_eq!((&stored["remaining"], stored.get("reboot")), (&serde_json::json!(["d1", "d2", "d3"]), None));
}

/// The reboot of a machine with server s1 and director d1. Profile `a` moves back to it.
fn reboot_at(step: RollStep) -> Roll {
    let first = RollMachine::Server { server: name("s1"), director: Some(name("d1")) };
    let reboot = Some(Reboot { returning: [name("a")].into(), has_evacuated: true, ..Reboot::default() });
    Roll { remaining: vec![first, director("d2")], step, step_timeout_ms: 60_000, reboot, ..Roll::default() }
}

fn booted(instance: &str) -> Observation {
    Observation {
        process: Ok(Process { instance: instance.into(), is_hook_done: true, ..Process::default() }),
        ..old()
    }
}

fn moves(to: &str) -> Moves {
    [(name("a"), name(to))].into()
}

fn with_profile(fate: Fate) -> Observation {
    Observation { evacuation: [(name("a"), fate)].into(), ..booted("first") }
}

fn with_move(state: Move) -> Observation {
    Observation { moves: vec![(name("a"), state)], ..booted("first") }
}

#[test]
fn a_machine_is_emptied_patched_rebooted_and_refilled() {
    let advance = |step| Action::Advance(Box::new(reboot_at(step)));
    let evacuate = || RollStep::Evacuate { moves: moves("s2"), since: Revision(7) };
    let refill = || RollStep::Refill { moves: moves("s1"), since: Revision(7) };
    let movable = || with_profile(Fate::Moves { to: name("s2"), returns: true });
    let resumed = || Observation { is_drained: false, ..booted("second") };
    let reboot = Some(Reboot { rebooted: [name("s1")].into(), ..Reboot::default() });
    let second = Roll { remaining: vec![director("d2")], done: 1, reboot, ..reboot_at(RollStep::Plan) };
    for (step, seen, action) in [
        (RollStep::Plan, movable(), advance(evacuate())),
        (evacuate(), with_move(Move::NotBegun), Action::SetEvacuated(true)),
        (evacuate(), Observation { is_evacuated: true, ..with_move(Move::NotBegun) }, Action::Move(moves("s2"))),
        (evacuate(), with_move(Move::UnderWay), Action::Wait),
        (evacuate(), booted("first"), advance(RollStep::Drain)),
        (RollStep::Drain, resumed(), Action::Drain),
        (RollStep::Drain, booted("first"), advance(RollStep::Hook)),
        (RollStep::Hook, Observation { process: Ok(Process::default()), ..old() }, Action::Wait),
        (RollStep::Hook, movable(), advance(RollStep::Plan)),
        (RollStep::Hook, resumed(), advance(RollStep::Plan)),
        (RollStep::Hook, Observation { obstacle: Some("a fault".into()), ..booted("first") }, Action::Wait),
        (RollStep::Hook, with_profile(Fate::Stays), advance(restart())),
        (restart(), booted("first"), Action::Restart { instance: "first".into() }),
        (restart(), movable(), advance(RollStep::Plan)),
        (restart(), booted("second"), advance(RollStep::Check)),
        (RollStep::Resume, Observation { is_evacuated: true, ..resumed() }, Action::SetEvacuated(false)),
        (RollStep::Resume, resumed(), advance(refill())),
        (refill(), with_move(Move::NotBegun), Action::Move(moves("s1"))),
        (refill(), resumed(), Action::Advance(Box::new(second))),
    ] {
        assert_eq!(next(&reboot_at(step.clone()), &seen), action, "{step:?}");
    }
}

#[test]
fn a_reboot_stops_at_its_first_failure_and_names_the_way_to_continue() {
    let failed_hook = Ok(Process { hook_failure: Some("status 1".into()), ..Process::default() });
    let late = |seen| Observation { elapsed: Duration::from_secs(60), ..seen };
    let stuck = || with_profile(Fate::Stuck("no spare".into()));
    for (step, seen, cause) in [
        (RollStep::Plan, late(stuck()), "profile a cannot move: no spare"),
        (RollStep::Evacuate { moves: moves("s2"), since: Revision(7) }, with_move(Move::Failed("busy".into())), "busy"),
        (RollStep::Hook, Observation { process: failed_hook, ..old() }, "status 1"),
        (restart(), late(Observation { process: Err(String::new()), ..old() }), "has not come back from its reboot"),
    ] {
        let action = next(&reboot_at(step), &seen);
        let ending = format!("{cause}. Repair that, and run `twinrail cluster reboot --continue`");
        assert!(matches!(&action, Action::Fail(_, text) if text.ends_with(&ending)), "{action:?}");
    }
    assert!(matches!(next(&Roll { force: true, ..reboot_at(RollStep::Plan) }, &stuck()), Action::Advance(_)));
}

#[test]
fn a_long_wait_is_explained_once() {
    let seen = Observation { obstacle: Some("a fault".into()), elapsed: Duration::from_secs(20), ..booted("second") };
    let Action::Advance(explained) = next(&reboot_at(RollStep::Check), &seen) else { panic!("no explanation") };
    assert_eq!((&explained.step, explained.reboot.as_ref().unwrap().waits_for.as_str()), (&RollStep::Check, "a fault"));
    assert_eq!(next(&explained, &seen), Action::Wait);
}
