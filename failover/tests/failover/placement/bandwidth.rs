//! Placement of adapters with guaranteed bandwidth.

use proptest::collection::vec;
use proptest::prelude::*;
use twinrail_failover::placement::{on_director_lost, rebalance, refresh};
use twinrail_proto::domain::DirectorRole;

use super::world::{Adapter, Director, Use, World, name, world};

/// Directors with this bandwidth on their rails, and adapters with these guarantees and homes.
fn site(rails: &[u64], adapters: &[(u32, &str)]) -> World {
    let mut world = World::uniform(rails.len(), adapters.len(), 1);
    world.directors.iter_mut().zip(rails).for_each(|(it, rail)| it.rail = Some(*rail));
    for (it, (guarantee, home)) in world.adapters.iter_mut().zip(adapters) {
        (it.guarantee, it.home.director) = (*guarantee, home.parse().ok());
    }
    world
}

fn homes(world: &World) -> Vec<&str> {
    world.adapters.iter().map(|it| it.home.director.as_ref().unwrap().as_str()).collect()
}

#[test]
fn room_counts_more_than_balance() {
    let mut world = site(&[80, 80], &[(20, ""), (20, ""), (20, ""), (70, "")]);
    assert_eq!(homes(&world.clone().settled()), ["d2", "d2", "d2", "d1"]);
    world.director("d1").port = Some(60);
    assert_eq!(homes(&world.settled()), ["d1", "d1", "d1", "d2"]);
}

#[test]
fn the_first_successors_have_room_for_all_adapters_of_a_home() {
    let mut world = site(&[200, 40, 100, 50], &[(50, "d1"); 3]).settled();
    let first: Vec<String> = world.adapters.iter().map(|it| it.home.successors[0].to_string()).collect();
    world.commit(|view| on_director_lost(view, &name("d1")));
    assert_eq!(homes(&world), first);
    assert_eq!(excess(&world), [0; 4]);
}

#[test]
fn an_adapter_fails_over_without_room_and_a_rebalance_restores_its_guarantee() {
    let mut world = site(&[80, 80], &[(50, "d1"), (50, "d2"), (0, "d1")]).settled();
    world.commit(|view| on_director_lost(view, &name("d1")));
    assert_eq!(homes(&world), ["d2"; 3]);
    world.adapters[2].home.director = Some(name("d1"));
    world.commit(rebalance);
    assert_eq!(excess(&world), [0, 0]);
}

#[test]
fn a_spare_keeps_a_guarantee_until_an_active_director_has_room() {
    let mut world = site(&[40, 80, 80], &[(50, "d1"), (50, "d2")]);
    world.director("d3").role = DirectorRole::Spare;
    world.commit(|view| on_director_lost(view, &name("d1")));
    world.commit(rebalance);
    assert_eq!(homes(&world), ["d3", "d2"]);
    world.director("d1").rail = Some(80);
    world.commit(rebalance);
    assert_eq!(homes(&world), ["d1", "d2"]);
}

/// By how much each director's rail is overcommitted.
fn excess(world: &World) -> Vec<u64> {
    let of = |director: &Director| {
        let is_there = |it: &&Adapter| it.used != Use::Idle && it.home.director.as_ref() == Some(&director.name);
        let sum: u32 = world.adapters.iter().filter(is_there).map(|it| it.guarantee).sum();
        u64::from(sum).saturating_sub(director.rail.unwrap())
    };
    world.directors.iter().map(of).collect()
}

proptest! {
    #[test]
    fn plans_converge_and_bandwidth_strands_no_adapter(
        mut world in world(), rails in vec(0..200u64, 7), guarantees in vec(0..5u32, 40),
    ) {
        let stranded = refresh(&world.view()).stranded;
        world.directors.iter_mut().zip(rails).for_each(|(it, rail)| it.rail = Some(rail));
        world.adapters.iter_mut().zip(guarantees).for_each(|(it, tens)| it.guarantee = tens * 10);
        prop_assert_eq!(world.commit(refresh).stranded, stranded);
        prop_assert!(world.commit(refresh).is_empty());
        let before = excess(&world);
        world.commit(rebalance);
        prop_assert!(excess(&world).iter().zip(before).all(|(after, before)| *after <= before));
        prop_assert!(world.commit(rebalance).is_empty());
    }
}
