//! The volumes that a profile's mounts have used.

use serde::{Deserialize, Serialize};

use super::{AdapterId, LunNumber, Name, Profile};

/// The name under which the boot LUN of a diskless server counts as a mount.
pub const ROOT_MOUNT: &str = "root";

/// Where a mount finds its volume.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct MountSource {
    pub adapter: AdapterId,
    pub lun: u32,
    /// 0: the whole LUN.
    pub partition: u32,
}

/// A server records a volume before it first mounts it, and no server mounts another volume in its place.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Volume {
    pub source: MountSource,
    /// The cluster-wide name of the disk. `None`: an operator has accepted the volume that the server finds next.
    pub name: Option<String>,
}

impl MountSource {
    pub fn is_same_lun(self, other: Self) -> bool {
        self.adapter == other.adapter && self.lun == other.lun
    }
}

impl Profile {
    /// The source of each mount, and of the boot LUN.
    pub fn mount_sources(&self) -> Vec<(&str, MountSource)> {
        let source = |vhba: &Name, lun: LunNumber, partition: Option<u8>| {
            let adapter = self.vhbas.get(vhba)?.id;
            Some(MountSource { adapter, lun: lun.get().into(), partition: partition.map_or(0, u32::from) })
        };
        let mounts = self.application.mounts.iter();
        let mounts =
            mounts.filter_map(|(name, mount)| Some((name.as_str(), source(&mount.vhba, mount.lun, mount.partition)?)));
        let root = self.vhbas.iter().find_map(|(name, vhba)| Some((ROOT_MOUNT, source(name, vhba.luns.boot?, None)?)));
        mounts.chain(root).collect()
    }
}
