//! Faults of `--postgresql` in which every machine, link and session stays up, and only the clients fail.

use std::time::Duration;

use anyhow::Result;
use twinrail_lab::Segment;
use twinrail_lab::array::{ArrayControl, Operation};
use twinrail_lab::layout::LAN_HOST_NAME;
use twinrail_lab::postgresql;
use twinrail_lab::storage::PROFILE;

use super::{Fault, Interruption, Struck};
use crate::nemesis::world::World;

pub const ALL: [Fault; 4] = [ARRAY_BUSY, WRITES_HANG, FILE_SYSTEM_FROZEN, GATEWAY_LOST];
/// Longer than `honest-status` allows for listing them.
pub const MINIMUM_HOLD: Duration = Duration::from_secs(36);

pub const ARRAY_BUSY: Fault = Fault {
    name: "array-busy",
    means: "the array answers every write with BUSY for 36 s",
    inflict: |world, _| {
        ArrayControl::answer_busy(&world.lab, Some(world.array.portal().ip()))?;
        Ok(Struck::seen("the array", Interruption::Outage))
    },
    heal: |world, _, _| ArrayControl::answer_busy(&world.lab, None),
};

pub const WRITES_HANG: Fault = Fault {
    name: "writes-hang",
    means: "the LUN completes no write for 36 s, while the array answers everything else",
    inflict: |world, _| {
        let control = ArrayControl::open(&world.lab)?;
        control.hold(Operation::Write)?;
        world.array_control = Some(control);
        Ok(Struck::seen("the LUN", Interruption::Outage))
    },
    heal: |world, _, _| world.array_control.take().map_or(Ok(()), |control| control.release(Operation::Write)),
};

pub const FILE_SYSTEM_FROZEN: Fault = Fault {
    name: "file-system-frozen",
    means: "the database's file system is frozen for 36 s, while its check passes",
    inflict: |world, _| fsfreeze(world, "--freeze").map(|()| Struck::seen("the file system", Interruption::Outage)),
    heal: |world, _, _| fsfreeze(world, "--unfreeze"),
};

pub const GATEWAY_LOST: Fault = Fault {
    name: "gateway-lost",
    means: "the gateway and the client leave the database's VLAN for 36 s, while the directors' ports stay up",
    inflict: |world, _| {
        world.lab.cut_cable(LAN_HOST_NAME, Segment::Lan)?;
        Ok(Struck::seen("the gateway", Interruption::Outage))
    },
    heal: |world, _, _| world.lab.restore_cable(LAN_HOST_NAME, Segment::Lan),
};

fn fsfreeze(world: &World, option: &str) -> Result<()> {
    let server = postgresql::server(&world.cli()?)?;
    let mount = world.lab.run_dir().join(format!("{server}/mnt/{PROFILE}/data"));
    world.lab.script(&server, &format!("fsfreeze {option} {}", mount.display())).map(drop)
}
