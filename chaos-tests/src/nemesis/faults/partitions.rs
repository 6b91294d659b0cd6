//! Faults that cut paths on the rails. In the three partitions between directors, servers still reach all directors.
//!
//! ```text
//!   minority      ring                            bridge
//!   a | b c       each hears only its neighbour   a ── b ── c: the two ends do not reach each other
//! ```
//!
//! With five directors or more, the ring is a majorities ring: each director reaches its neighbours on both sides, so
//! each sees a different majority. Three directors cannot form such a ring, so each receives only from the one before
//! it.

use anyhow::Result;

use super::{Fault, Interruption, Struck};
use crate::nemesis::schedule::{Step, pick};
use crate::nemesis::world::{World, borrowed};

pub const PATH_CUT: Fault = Fault {
    name: "path-cut",
    means: "one server and one director cannot reach each other on either rail; all other paths work",
    inflict: |world, step| {
        let director = world.target(step)?;
        let server = pick(&world.lab.layout.servers, step.draw)?;
        world.lab.partition(&[&director], &[server])?;
        Ok(Struck::seen(format!("{server} and {director}"), Interruption::Failover))
    },
    heal: |world, _, _| world.lab.heal(),
};

pub const ONE_WAY_CUT: Fault = Fault {
    name: "one-way-cut",
    means: "a director can only receive, or only send, on the rails",
    inflict: |world, step| {
        let director = world.target(step)?;
        let rest = [world.others(&director), world.lab.layout.servers.clone()].concat();
        let (one, rest) = ([director.as_str()], borrowed(&rest));
        let mute = step.draw.is_multiple_of(2);
        let way: (&[&str], &[&str]) = if mute { (&one, &rest) } else { (&rest, &one) };
        world.lab.cut_ways(&[way])?;
        // Others may hear it, and say so.
        Ok(Struck { voteless: Vec::new(), ..Struck::cut_off(&director) })
    },
    heal: |world, _, _| world.lab.heal(),
};

pub const MINORITY: Fault = Fault {
    name: "partition-minority",
    means: "fewer than half of the directors are cut off from the others; servers reach all",
    inflict: |world, step| {
        let mut few = partition(world, step, minority)?;
        few.truncate((few.len() - 1) / 2);
        let seen = Struck::seen(few.join(", "), Interruption::Failover);
        Ok(Struck { away: few.clone(), cut_off: few.clone(), voteless: few, ..seen })
    },
    heal: |world, _, _| world.lab.heal(),
};

pub const RING: Fault = Fault {
    name: "partition-ring",
    means: "each director reaches only its neighbours in a ring; servers reach all directors",
    inflict: |world, step| {
        let names = partition(world, step, ring)?;
        Ok(Struck { away: names.clone(), ..Struck::seen(names.join(", "), Interruption::Outage) })
    },
    heal: |world, _, _| world.lab.heal(),
};

pub const BRIDGE: Fault = Fault {
    name: "partition-bridge",
    means: "the directors are split into two halves, with one director that reaches both",
    inflict: |world, step| {
        let names = partition(world, step, bridge)?;
        Ok(Struck::seen(format!("{} in the middle", names[0]), Interruption::Outage))
    },
    heal: |world, _, _| world.lab.heal(),
};

/// The cut directions: the first group cannot reach the second.
type Ways = Vec<(Vec<String>, Vec<String>)>;

/// Cuts the directors apart in this shape. Returns their names, the step's target first.
fn partition(world: &mut World, step: &Step, shape: fn(&[String]) -> Ways) -> Result<Vec<String>> {
    let director = world.target(step)?;
    let names = [vec![director.clone()], world.others(&director)].concat();
    let ways = shape(&names);
    let ways: Vec<(Vec<&str>, Vec<&str>)> = ways.iter().map(|(a, b)| (borrowed(a), borrowed(b))).collect();
    let ways: Vec<(&[&str], &[&str])> = ways.iter().map(|(a, b)| (a.as_slice(), b.as_slice())).collect();
    world.lab.cut_ways(&ways)?;
    Ok(names)
}

fn minority(names: &[String]) -> Ways {
    both(names.split_at((names.len() - 1) / 2))
}

fn bridge(names: &[String]) -> Ways {
    both(names[1..].split_at((names.len() - 1) / 2))
}

fn both((these, those): (&[String], &[String])) -> Ways {
    vec![(these.to_vec(), those.to_vec()), (those.to_vec(), these.to_vec())]
}

/// Each name and those that it does not reach.
fn ring(names: &[String]) -> Ways {
    let count = names.len();
    let reaches = |from: usize, to: usize| {
        let ahead = (to + count - from) % count;
        ahead == 1 || (count >= 5 && ahead == count - 1)
    };
    let unreached = |from: usize| {
        let others = (0..count).filter(|to| *to != from && !reaches(from, *to));
        (vec![names[from].clone()], others.map(|to| names[to].clone()).collect())
    };
    (0..count).map(unreached).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn names(count: usize) -> Vec<String> {
        (1..=count).map(|it| format!("d{it}")).collect()
    }

    #[test]
    fn a_ring_of_three_is_heard_in_one_direction_alone() {
        let ways = ring(&names(3));
        let told: Vec<String> = ways.iter().map(|(a, b)| format!("{} not {}", a.join(","), b.join(","))).collect();
        assert_eq!(told, ["d1 not d3", "d2 not d1", "d3 not d2"]);
    }

    #[test]
    fn a_ring_of_five_leaves_everybody_a_majority_and_no_two_the_same() {
        for (from, unreached) in ring(&names(5)) {
            assert_eq!(unreached.len(), 2, "{from:?}");
        }
    }

    #[test]
    fn a_bridge_reaches_both_halves() {
        for (one, other) in bridge(&names(5)) {
            assert!(
                (one.len(), other.len()) == (2, 2) && !one.concat().contains("d1") && !other.concat().contains("d1")
            );
        }
    }
}
