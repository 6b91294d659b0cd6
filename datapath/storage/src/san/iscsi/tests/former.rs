//! Former sessions at other portal groups are ended before a login, or waited for.

use std::time::Duration;

use super::World;
use super::portal::Portal;
use crate::san::Report;
use crate::san::iscsi::Ungated;

#[test]
fn sessions_at_other_portal_groups_end_before_the_login() {
    let mut world = World::new(&[1, 2, 1], 1);
    let [a, b, c] = [0, 1, 2].map(|it| world.portals[it].address());
    let mut take_over = |others| {
        world.san.portals.set_others(others);
        world.take_over();
        world.log.join(", ")
    };
    assert_eq!(take_over(vec![a, b]), "b in, b out, a in", "nothing is known of the groups yet");
    assert_eq!(take_over(vec![a, b]), "b in, b out, a in");
    assert_eq!(take_over(vec![a, c]), "c in, c out, a in");
    assert_eq!(take_over(vec![a, c]), "a in", "one login ends all of its group");
}

#[test]
fn its_own_session_at_the_former_portal_ends_too() {
    let mut world = World::new(&[1, 2], 2);
    world.log_in();
    world.san.portals.fail(world.portals[0].address(), world.now);
    world.log_in();
    assert_eq!(world.log, ["a in", "a out", "b in"]);
}

#[test]
fn where_a_portal_is_not_reached_the_former_home_s_lease_is_waited_for_once() {
    for refuses in [true, false] {
        let mut world = World::new(&[1, 2], 1);
        world.san.portals.set_stopped_after(Duration::from_secs(4));
        if refuses {
            world.portals.pop();
        } else {
            world.portals[1].cut();
        }
        for _ in 0..2 {
            assert!(matches!(world.take_over(), 4_000..4_200));
            assert!(world.log_in() < 200, "no other director has been the home since");
        }
    }
}

#[test]
fn a_former_home_s_session_is_ended_however_late_the_first_login_comes() {
    let mut world = World::new(&[1, 2], 1);
    world.log_in();
    world.pass(10);
    world.since = world.now;
    world.pass(2_000);
    world.log_in();
    assert_eq!(world.log, ["b in", "b out", "a in"]);
}

#[test]
fn a_hung_portal_is_waited_for_once_for_each_session_that_may_be_there() {
    let mut world = World::new(&[1, 2], 2);
    world.log_in();
    world.pass(2_000);
    world.portals[0].stalled = usize::MAX;
    world.san.portals.fail(world.portals[0].address(), world.now);
    assert!(world.log_in() >= 15_000, "its last session was there");
    let took = world.log_in();
    assert!(took < 400, "{took} ms, though its last session was at the other one");
    world.portals[0].close_all();
    world.portals[0].stalled = 0;
    world.log_in();
    assert_eq!(world.log, ["a in", "a out", "b in"], "the session that was only waited for is ended");
    world.portals[0].stalled = usize::MAX;
    assert!(world.take_over() >= 15_000, "a former home's session may be there");
}

/// Logins of one identity at two portals of one group end each other.
#[test]
fn a_login_that_the_array_cuts_short_is_tried_once_more() {
    for (closes, time, log) in [(1, 0..300, "c in, c out, b in, b out, a in"), (2, 1_650..1_900, "c in, c out, a in")] {
        let mut world = World::new(&[1, 2, 2], 1);
        world.portals[1].closes = closes;
        let took = world.take_over();
        assert!(time.contains(&took), "{closes}: {took} ms");
        assert_eq!(world.log.join(", "), log);
    }
}

#[test]
fn logins_that_are_cut_short_late_do_not_add_up() {
    let mut world = World::new(&[1, 2, 3, 4], 1);
    world.portals[1..].iter_mut().for_each(|it| it.stalled = usize::MAX);
    world.begin_login();
    assert_eq!(world.pass(10_000), []);
    world.portals[1..].iter_mut().for_each(Portal::close_all);
    assert_eq!(world.pass(200), [Report::LoggedIn]);
}

#[test]
fn a_session_at_another_target_name_ends_too() {
    let mut world = World::new(&[1, 1], 1);
    world.san.portals.set_others(Vec::new());
    world.san.portals.set_other_targets([(world.portals[1].address(), "iqn.b".to_owned())].into());
    for _ in 0..2 {
        world.take_over();
        assert_eq!(world.log, ["b in", "b out", "a in"]);
    }
}

#[test]
fn a_former_home_without_a_lease_gate_must_answer_if_its_portal_does_not() {
    let mut world = World::new(&[1, 2], 1);
    let portals = vec![world.portals.pop().unwrap().address()];
    let mut former = Ungated { director: "d2".parse().unwrap(), portals, answered_at: Some(world.now) };
    world.san.portals.set_ungated(vec![former.clone()]);
    world.pass(100);
    world.since = world.now;
    for _ in 0..2 {
        world.begin_login();
        let Report::Ended(end) = world.next_report() else { panic!("the login did not wait") };
        assert!(end.to_string().contains("director d2 has no lease gate"), "{end}");
    }
    former.answered_at = Some(world.now);
    world.san.portals.set_ungated(vec![former]);
    assert!(world.log_in() < 200);
}
