use std::collections::BTreeMap;

use proptest::prelude::*;
use twinrail_failover::placement::{rebalance, rebalance_traffic};
use twinrail_proto::domain::AdapterId;

use super::world::{World, name, world};

const MEGABIT: u64 = 1_000_000;

/// Three directors with four adapters each. Those of d1 have these rates in kbit/s, and the others are idle.
fn busy_d1(kilobits: [u64; 4]) -> (World, BTreeMap<AdapterId, u64>) {
    let world = World::uniform(3, 6, 2).settled();
    let on_d1 = world.adapters.iter().filter(|adapter| adapter.home.director == Some(name("d1")));
    let rates = on_d1.zip(kilobits).map(|(adapter, rate)| (adapter.id, rate * 1_000)).collect();
    (world, rates)
}

/// The traffic of each director that has any, in Mb/s, busiest first.
fn traffic(world: &World, rates: &BTreeMap<AdapterId, u64>) -> Vec<u64> {
    let mut sums = BTreeMap::new();
    for (id, rate) in rates {
        *sums.entry(&world.adapter(*id).home.director).or_insert(0) += rate;
    }
    let mut sums: Vec<u64> = sums.into_values().map(|sum| sum / MEGABIT).collect();
    sums.sort_by(|a, b| b.cmp(a));
    sums
}

#[test]
fn traffic_is_spread_where_the_counts_are_even() {
    let (mut world, rates) = busy_d1([400_000, 300_000, 200_000, 100_000]);
    assert!(rebalance(&world.view()).is_empty());
    world.commit(|view| rebalance_traffic(view, &rates));
    assert_eq!(traffic(&world, &rates), [400, 300, 300]);
}

#[test]
fn nothing_moves_without_a_real_gain() {
    for kilobits in [[9_000_000, 0, 0, 0], [9_000_000, 50, 50, 50], [200, 200, 200, 200], [0; 4]] {
        let (world, rates) = busy_d1(kilobits);
        assert!(rebalance_traffic(&world.view(), &rates).is_empty(), "{kilobits:?}");
    }
}

proptest! {
    #[test]
    fn adapters_go_to_candidates_and_a_second_plan_is_empty(mut world in world(), megabits: [u8; 16]) {
        let rates = world.adapters.iter().zip(megabits.iter().cycle());
        let rates = rates.map(|(adapter, rate)| (adapter.id, u64::from(*rate) * MEGABIT)).collect();
        let plan = rebalance_traffic(&world.view(), &rates);
        for planned in &plan.moves {
            let candidates = world.candidates(world.adapter(planned.adapter));
            prop_assert!(planned.to.as_ref().is_some_and(|to| candidates.contains(to)));
        }
        world.apply(&plan);
        prop_assert!(rebalance_traffic(&world.view(), &rates).is_empty());
    }
}
