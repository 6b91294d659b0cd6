//! Faults that pull cables.

use twinrail_lab::Segment;
use twinrail_proto::domain::Rail;

use super::{Fault, Interruption, Struck};
use crate::nemesis::schedule::{Step, pick};

pub const RAIL_CUT: Fault = Fault {
    name: "rail-cut",
    means: "one of the two rails is down for every machine",
    inflict: |world, step| {
        world.lab.cut_rail(rail(step))?;
        Ok(Struck::seen(format!("rail {}", rail(step)), Interruption::Planned))
    },
    heal: |world, step, _| world.lab.restore_rail(rail(step)),
};

pub const CABLE_CUT: Fault = Fault {
    name: "cable-cut",
    means: "one director or server loses one of its two rail cables",
    inflict: |world, step| {
        let machines = [world.directors(), world.lab.layout.servers.clone()].concat();
        let machine = pick(&machines, step.draw / 2)?;
        world.lab.cut_cable(machine, Segment::Rail(rail(step)))?;
        Ok(Struck::seen(machine, Interruption::Planned))
    },
    heal: |world, step, struck| world.lab.restore_cable(&struck.subject, Segment::Rail(rail(step))),
};

pub const RAILS_CUT: Fault = Fault {
    name: "rails-cut",
    means: "a director loses both rails but still reaches the LAN and the array, the hardest case for fencing",
    inflict: |world, step| {
        let director = world.target(step)?;
        Rail::ALL.iter().try_for_each(|it| world.lab.cut_cable(&director, Segment::Rail(*it)).map(drop))?;
        Ok(Struck::cut_off(&director))
    },
    heal: |world, _, struck| world.lab.reconnect(&struck.subject),
};

pub const CUT_OFF: Fault = Fault {
    name: "cut-off",
    means: "a director keeps running with its rail, LAN and SAN cables disconnected",
    inflict: |world, step| {
        let director = world.target(step)?;
        world.lab.cut_off(&director)?;
        Ok(Struck::cut_off(&director))
    },
    heal: |world, _, struck| world.lab.reconnect(&struck.subject),
};

pub const UPLINK_CUT: Fault = Fault {
    name: "uplink-cut",
    means: "a director's LAN port loses its link while its rails stay up",
    inflict: |world, step| {
        let director = world.target(step)?;
        world.lab.cut_cable(&director, Segment::Lan)?;
        Ok(Struck { off_lan: vec![director.clone()], ..Struck::seen(director, Interruption::Failover) })
    },
    heal: |world, _, struck| world.lab.restore_cable(&struck.subject, Segment::Lan),
};

/// The rail that a step is about.
fn rail(step: &Step) -> Rail {
    if step.draw.is_multiple_of(2) { Rail::A } else { Rail::B }
}
