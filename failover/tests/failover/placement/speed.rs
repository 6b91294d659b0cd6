use std::time::Duration;

use twinrail_failover::Health;
use twinrail_failover::placement::{on_director_lost, rebalance, refresh};

use super::world::{World, name};

/// Many times the expected duration, but far less than a quadratic algorithm would need for 4,000 adapters.
const GENEROUS: Duration = Duration::from_millis(500);

/// The CPU time that this thread has used, which excludes time spent on other programs.
fn processor_time() -> Duration {
    let said = std::fs::read_to_string("/proc/thread-self/schedstat").expect("Linux says it");
    Duration::from_nanos(said.split(' ').next().expect("a number").parse().expect("nanoseconds"))
}

fn timed<T>(what: &str, work: impl FnOnce() -> T) -> T {
    let start = processor_time();
    let result = work();
    let took = processor_time() - start;
    println!("{what}: {took:?}");
    assert!(took < GENEROUS, "{what} took {took:?}");
    result
}

#[test]
fn four_thousand_adapters_are_planned_in_milliseconds() {
    let mut world = World::uniform(3, 1000, 4);
    let plan = timed("first homes of 4000", || refresh(&world.view()));
    world.apply(&plan);
    world.director("d1").health = Health::Failed;
    let plan = timed("loss of a third of 4000", || on_director_lost(&world.view(), &name("d1")));
    assert!((1330..=1340).contains(&plan.moves.len()));
    world.apply(&plan);
    let plan = timed("lists of the others", || refresh(&world.view()));
    world.apply(&plan);
    world.director("d1").health = Health::Alive;
    let plan = timed("rebalance", || rebalance(&world.view()));
    assert_eq!(plan.moves.len(), 1333);
    timed("nothing to do", || refresh(&world.view()));
}
