//! The acts of an operator on an ordinary day, while clients go on.

use twinrail_lab::storage::VHBA;

use super::{Fault, Interruption, Struck};
use crate::nemesis::schedule::pick;

pub const DRAIN: Fault = Fault {
    name: "drain",
    means: "an operator drains a director, resumes it, and rebalances the cluster",
    inflict: |world, step| {
        let director = world.target(step)?;
        world.obey(&format!("director drain {director}"))?;
        Ok(Struck::seen(director, Interruption::Planned))
    },
    heal: |world, _, struck| {
        world.obey(&format!("director resume {}", struck.subject))?;
        world.obey("cluster rebalance")
    },
};

pub const DRAIN_AND_LOSS: Fault = Fault {
    name: "drain-and-loss",
    means: "a director loses power while another is being drained",
    inflict: |world, step| {
        let drained = world.target(step)?;
        let lost = pick(&world.others(&drained), step.draw)?.clone();
        world.obey(&format!("director drain {drained} --no-wait"))?;
        world.lab.power_cut(&lost)?;
        let subject = format!("{drained} drained, {lost} lost");
        Ok(Struck { subject, ..Struck::lost(&lost) })
    },
    heal: |world, _, struck| {
        struck.away.iter().try_for_each(|name| world.lab.power_on(name))?;
        let drained = struck.subject.split(' ').next().unwrap_or_default();
        world.obey(&format!("director resume {drained}"))
    },
};

pub const MOVE: Fault = Fault {
    name: "move",
    means: "an operator moves all adapters to one director, then rebalances the cluster",
    inflict: |world, step| {
        let director = world.target(step)?;
        world.obey(&format!("vhba move {VHBA} --to {director}"))?;
        for vnic in &world.vnics {
            world.obey(&format!("vnic move {vnic} --to {director}"))?;
        }
        Ok(Struck::seen(format!("all to {director}"), Interruption::Planned))
    },
    heal: |world, _, _| world.obey("cluster rebalance"),
};

pub const TRANSFER_LEADERSHIP: Fault = Fault {
    name: "transfer-leadership",
    means: "an operator transfers the leadership twice in a row",
    inflict: |world, _| {
        let leader = world.leader()?;
        world.obey("director transfer-leadership")?;
        Ok(Struck::seen(format!("from {leader}"), Interruption::Planned))
    },
    heal: |world, _, _| world.obey("director transfer-leadership"),
};
