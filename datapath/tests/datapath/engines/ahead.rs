//! The switch ahead of the commit on the user-space datapath.

use twinrail_datapath::rail::chaos::Fault;
use twinrail_datapath::{Carry, Cause, DirectorAdapter, Grant, ServerAdapter};
use twinrail_proto::domain::{Rail, VlanMode};

use super::world::{MS, World, carried, frame, used};

const HOST: u32 = 99;
const BOTH_WAYS: [usize; 3] = [1; 3];

/// Director 1 is the successor of adapter 1.
fn with_successor(mut world: World) -> World {
    world.add_director();
    world.publish_director(1, vec![DirectorAdapter { state: Carry::Standby, ..carried(1, 1, VlanMode::Native, 0) }]);
    world.publish_server(0, vec![ServerAdapter { successors: vec!["d2".parse().unwrap()], ..used(1, 1, Some(0)) }]);
    world.run(100 * MS);
    world.clear();
    world
}

/// Sends a frame to the LAN, and a unicast and a broadcast from it. Counts those that pass through this director.
fn passes(world: &mut World, director: usize) -> [usize; 3] {
    let frames = [(1, HOST), (HOST, 1), (HOST, 0)].map(|(from, to)| frame(from, to, None, b"probe"));
    world.clear();
    world.device(0, 1).put(frames[0].clone());
    frames[1..].iter().for_each(|it| world.port(director).put(it.clone()));
    world.run(MS);
    let arrived = [World::taken(&world.port(director)), World::taken(&world.device(0, 1))].concat();
    frames.map(|sent| arrived.iter().filter(|it| **it == sent).count())
}

#[test]
fn a_successor_forwards_within_30_ms_and_through_the_commit() {
    for phase in 0..10 {
        let mut world = with_successor(World::small(phase));
        assert_eq!(passes(&mut world, 1), [0; 3]);
        world.run(phase * MS);
        assert_eq!(passes(&mut world, 0), BOTH_WAYS);
        world.directors[0].stopped = true;
        world.run(29 * MS);
        assert!(!World::announcements(&world.port(1)).is_empty(), "phase {phase}");
        assert_eq!(passes(&mut world, 1), BOTH_WAYS);
        world.publish_director(1, vec![carried(1, 2, VlanMode::Native, 0)]);
        assert_eq!(passes(&mut world, 1), BOTH_WAYS, "the director has applied the commit first");
        world.publish_server(0, vec![used(1, 2, Some(1))]);
        world.run(MS);
        assert_eq!(passes(&mut world, 1), BOTH_WAYS);
    }
}

#[test]
fn a_home_without_a_lease_is_left_and_announces_the_return() {
    let mut world = with_successor(World::small(1));
    world.leases = false;
    world.directors[1].datapath.extend_lease(Grant { asked_at: world.now(), until: world.now() + 9000 * MS });
    world.run(3000 * MS);
    assert_eq!(passes(&mut world, 1), BOTH_WAYS);
    world.leases = true;
    world.run(200 * MS);
    assert!(!World::announcements(&world.port(0)).is_empty());
    assert_eq!([passes(&mut world, 0), passes(&mut world, 1)], [BOTH_WAYS, [0; 3]]);
}

/// A server does not report to a former home that is no longer a candidate.
#[test]
fn a_director_without_a_lease_learns_from_announcements() {
    let mut other = with_successor(World::small(1));
    other.directors[0].stopped = true;
    other.run(50 * MS);
    let announcement = World::announcements(&other.port(1)).remove(0);

    let mut world = with_successor(World::small(1));
    world.leases = false;
    world.servers[0].stopped = true;
    world.run(3000 * MS);
    world.port(0).put(announcement);
    world.run(MS);
    world.publish_director(0, vec![DirectorAdapter { state: Carry::Standby, ..carried(1, 2, VlanMode::Native, 0) }]);
    assert!(world.directors[0].datapath.counters().adapters.is_empty(), "it still counts the vNIC as its own");
}

#[test]
fn a_failed_rail_costs_a_successor_no_reports() {
    let mut world = with_successor(World::small(1));
    world.run(3100 * MS);
    let received = |world: &World| world.directors[1].datapath.counters().messages_received;
    let before = received(&world);
    world.set_faults(&[(Some(Rail::A), None, Fault::CutIn)]);
    world.run(100 * MS);
    assert_eq!(received(&world) - before, 10, "only the hellos on rail B");
    assert_eq!(passes(&mut world, 0), BOTH_WAYS);
    world.directors[0].stopped = true;
    world.run(30 * MS);
    assert_eq!(passes(&mut world, 1), BOTH_WAYS, "the choice names the rails too");
}

#[test]
fn a_choice_ends_with_the_binding() {
    let mut world = with_successor(World::small(2));
    world.directors[0].stopped = true;
    world.run(50 * MS);
    world.publish_director(1, vec![carried(1, 2, VlanMode::Native, 1)]);
    assert_eq!(passes(&mut world, 1), [0; 3]);
    assert_eq!(world.directors[1].datapath.counters().drops[&Cause::WrongServer], 1);
}

#[test]
fn a_server_that_paused_stays_and_so_does_one_with_older_directors() {
    let mut world = with_successor(World::small(3));
    world.servers[0].stopped = true;
    world.run(19 * MS);
    world.servers[0].stopped = false;
    world.run(50 * MS);
    assert!(World::announcements(&world.port(1)).is_empty());
    let mut world = with_successor(World::without_standby(3));
    assert_eq!(passes(&mut world, 0), BOTH_WAYS);
    world.directors[0].stopped = true;
    world.run(100 * MS);
    assert_eq!(passes(&mut world, 1), [0; 3]);
}

#[test]
fn a_new_agent_leaves_a_home_that_has_no_lease() {
    let mut world = with_successor(World::small(4));
    world.leases = false;
    world.directors[1].datapath.extend_lease(Grant { asked_at: world.now(), until: world.now() + 9000 * MS });
    world.run(2000 * MS);
    world.restart_server(0);
    world.publish_server(0, vec![ServerAdapter { successors: vec!["d2".parse().unwrap()], ..used(1, 1, Some(0)) }]);
    world.run(100 * MS);
    assert_eq!(passes(&mut world, 1), BOTH_WAYS);
}

#[test]
fn a_successor_that_becomes_the_home_announces_while_the_agent_is_away() {
    let mut world = with_successor(World::small(5));
    world.restart_server(0);
    world.publish_server(0, vec![]);
    while world.directors[1].datapath.paths().iter().any(|it| it.up && it.peer.name().as_str() == "s1") {
        world.run(MS / 5);
    }
    world.servers[0].stopped = true;
    world.publish_director(1, vec![carried(1, 2, VlanMode::Native, 0)]);
    world.run(60 * MS);
    assert_eq!(World::announcements(&world.port(1)).len(), 1);
}
