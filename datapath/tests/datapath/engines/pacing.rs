//! Limits on rails that pass no qdisc.

use twinrail_datapath::{AdapterQos, Cause, QosTable};
use twinrail_proto::domain::{AdapterId, VlanMode};

use super::world::{MS, World, carried, frame, used};

const HOST: u32 = 99;

/// Adapter 1 has a limit, and adapter 2 has none.
fn limited(max_mbps: u32) -> World {
    let mut world = World::small(1);
    let policy = AdapterQos { max_mbps, burst_kib: 8, ..AdapterQos::default() };
    world.qos = Some(QosTable { policies: [(AdapterId(1), policy)].into(), ..QosTable::default() });
    world.publish_director(0, vec![carried(1, 1, VlanMode::Native, 0), carried(2, 1, VlanMode::Native, 1)]);
    world.publish_server(0, vec![used(1, 1, Some(0))]);
    world
}

#[test]
fn a_limit_holds_in_both_directions_and_keeps_the_order() {
    let mut world = limited(8);
    for number in 0..1000_u32 {
        let payload = number.to_be_bytes().repeat(1000);
        world.device(0, 1).put(frame(1, HOST, None, &payload));
        world.port(0).put(frame(HOST, 1, None, &payload));
        world.port(0).put(frame(HOST, 2, None, &payload));
        world.run(MS);
    }
    for frames in [world.port(0), world.device(0, 1)].map(|it| World::taken(&it)) {
        let bytes = frames.concat().len();
        assert!(bytes.abs_diff(1_000_000) < 20_000 && frames.is_sorted(), "{bytes} bytes in a second");
    }
    assert_eq!(World::taken(&world.device(1, 2)).len(), 1000);
    assert!(world.dropped(Cause::OverLimit) > 700 && world.dropped_at_server(0, Cause::OverLimit) > 700);
}

#[test]
fn delayed_frames_are_dropped_when_the_lease_or_the_binding_ends() {
    for cause in [Cause::LeaseExpired, Cause::Released] {
        let mut world = limited(1);
        world.leases = cause != Cause::LeaseExpired;
        world.run(1490 * MS);
        (0..20).for_each(|_| world.port(0).put(frame(HOST, 1, None, &[7; 4000])));
        world.run(10 * MS);
        if cause == Cause::Released {
            world.publish_director(0, Vec::new());
        }
        let passed = World::taken(&world.device(0, 1)).len() as u64;
        world.run(1000 * MS);
        assert_eq!((passed, World::taken(&world.device(0, 1)).len(), world.dropped(cause)), (3, 0, 17));
    }
}
