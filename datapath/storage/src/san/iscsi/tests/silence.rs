//! A silent portal is left within the 2 s that `multipathd` needs at its best settings; a slow one is not left.

use super::{MILLISECOND, RETRY, World};
use crate::san::{Report, SessionEnd};

/// Has a session at a, long after the takeover.
fn settled(groups: &[u16]) -> World {
    let mut world = World::new(groups, groups.len());
    world.log_in();
    world.pass(2_000);
    world.read();
    assert!(matches!(world.next_report(), Report::Completed { .. }));
    world
}

/// The ms from a read that gets no answer to the next session.
fn gap(world: &mut World) -> u64 {
    let start = world.now;
    world.read();
    assert!(matches!(world.next_report(), Report::Ended(_)));
    world.pass(RETRY);
    world.log_in();
    (world.now - start) / MILLISECOND
}

#[test]
fn a_silent_portal_is_left_for_one_that_answers() {
    for (groups, least) in [(&[1, 1][..], 1_000), (&[1, 2], 1_650), (&[1, 2, 3], 1_650)] {
        let mut world = settled(groups);
        world.portals[..groups.len() - 1].iter_mut().for_each(|it| it.cut());
        let gap = gap(&mut world);
        assert!((least..least + 350).contains(&gap), "{groups:?}: {gap} ms");
    }
}

#[test]
fn a_takeover_does_not_wait_for_one_silent_portal_after_the_other() {
    for groups in [&[1, 2][..], &[1, 2, 3, 4]] {
        let mut world = World::new(groups, groups.len());
        world.portals[..groups.len() - 1].iter_mut().for_each(|it| it.cut());
        let took = world.take_over();
        assert!((1_650..2_000).contains(&took), "{groups:?}: {took} ms");
        assert!(world.log_in() < 400, "it had no session at the silent ones");
    }
}

#[test]
fn a_session_that_was_heard_to_the_end_is_waited_for_the_whole_time() {
    let mut world = settled(&[1, 2]);
    world.portals.remove(0);
    assert!(matches!(world.next_report(), Report::Ended(_)));
    let took = world.log_in();
    assert!(took >= 1_600, "{took} ms");
}

#[test]
fn a_portal_that_answers_a_probe_is_not_left_and_gets_no_more_of_them() {
    let mut world = settled(&[1, 2]);
    let accepted = world.portals[0].accepted;
    world.portals[0].stalled = accepted;
    world.read();
    assert_eq!(world.pass(4_000), []);
    assert_eq!(world.portals[0].accepted, accepted + 1);
    world.portals[0].stalled = 0;
    assert!(matches!(world.next_report(), Report::Completed { .. }));
}

#[test]
fn where_no_portal_answers_the_session_has_its_whole_patience() {
    let mut world = settled(&[1, 2]);
    world.portals.iter_mut().for_each(|it| it.cut());
    world.read();
    assert_eq!(world.pass(5_000), []);
    assert!(matches!(world.next_report(), Report::Ended(SessionEnd::Silent(_))));
}
