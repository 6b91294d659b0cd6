//! Which disks wait for their volumes.
//!
//! A disk that anything uses must wait, because one failed write can shut a file system down. A disk that nothing uses
//! can go: on an array without masking, other hosts' LUNs come and go all the time.

use std::collections::{BTreeMap, BTreeSet};

use twinrail_storage::disks::{DiskState, Outage};

use super::exports::Place;
use super::usage;

/// What the agent knows of the LUNs that have mounts. It overrides the use of their disks.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct MountedLuns {
    /// They wait even if nothing has them open, as a raw disk between two uses.
    pub kept: BTreeSet<u16>,
    /// They may be the wrong volume, and must yield to the right one although the agent's own check has them open.
    pub expendable: BTreeSet<u16>,
}

pub fn lacks_volume(disk: &DiskState) -> bool {
    disk.unit.is_some() && matches!(disk.outage, Some(Outage::Missing | Outage::OtherVolume))
}

/// The argument of [`Vhba::set_expendable`](twinrail_storage::disks::Vhba::set_expendable).
pub fn expendable(
    disks: &BTreeMap<u16, DiskState>,
    places: &BTreeMap<u16, Place>,
    mounted: &MountedLuns,
) -> BTreeSet<(u16, u64)> {
    let is_needed = |lun: &u16| {
        let Place { socket, device, problem: _ } = &places[lun];
        let is_kept = mounted.kept.contains(lun) && device.is_some();
        is_kept || !mounted.expendable.contains(lun) && !usage::uses(device.as_deref(), socket.as_deref()).is_empty()
    };
    let expendable = disks.iter().filter(|(lun, disk)| lacks_volume(disk) && !is_needed(lun));
    expendable.map(|(&lun, disk)| (lun, disk.generation)).collect()
}
