//! Outages that last long enough for `honest-status`, but less than the 60 s after which a server fails its disk I/O.

use std::time::Duration;

use rustix::process::Signal;
use twinrail_lab::consistency::check::LUN;
use twinrail_lab::layout::ARRAY_NAME;
use twinrail_lab::storage::TARGET;

use super::{Fault, Interruption, Struck, database};

pub const ALL: [Fault; 5] = [MAJORITY_DOWN, ARRAY_DOWN, ARRAY_FREEZE, TARGET_DELETED, LUN_MISSING];
pub const MINIMUM_HOLD: Duration = Duration::from_secs(30);

pub const MAJORITY_DOWN: Fault = Fault {
    name: "majority-down",
    means: "all directors but one lose power or are cut off for 30 s",
    ..database::QUORUM_LOSS
};

pub const ARRAY_DOWN: Fault =
    Fault { name: "array-down", means: "the array crashes or is unreachable for 30 s", ..database::ARRAY_OUTAGE };

pub const ARRAY_FREEZE: Fault = Fault {
    name: "array-freeze",
    means: "the array freezes for 30 s, while its kernel still accepts connections",
    inflict: |world, _| {
        world.lab.signal_all(ARRAY_NAME, Signal::STOP)?;
        Ok(Struck::seen("the array", Interruption::Outage))
    },
    heal: |world, _, _| world.lab.signal_all(ARRAY_NAME, Signal::CONT),
};

pub const TARGET_DELETED: Fault = Fault {
    name: "target-deleted",
    means: "the array's target is deleted for 30 s, while its portal still answers",
    inflict: |world, _| {
        world.array.withdraw_target(TARGET)?;
        Ok(Struck::seen("the array", Interruption::Outage))
    },
    heal: |world, _, _| world.array.restore_target(TARGET),
};

pub const LUN_MISSING: Fault = Fault {
    name: "lun-missing",
    means: "the array restarts, and admits logins 30 s before it presents the LUN",
    inflict: |world, _| {
        world.array.restart_without(TARGET, LUN, None)?;
        Ok(Struck::seen("the array", Interruption::Outage))
    },
    heal: |world, _, _| world.array.present(TARGET, LUN),
};
