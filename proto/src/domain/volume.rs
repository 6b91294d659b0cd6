//! The volumes that a profile's mounts have used.

use serde::{Deserialize, Serialize};

use super::{AdapterId, LunNumber, Mount, Name, Profile};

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
    /// Set when a mount with a local name gets another source: as in [`LunRecord::target`](super::LunRecord::target).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub target: Option<String>,
}

/// Whether no volume of any other array has this name.
pub fn is_worldwide_volume(name: &str) -> bool {
    !name.contains('/')
}

/// Compares two names of the form `DESIGNATOR/UUID/FINGERPRINT`. A part that is empty or absent is unknown.
pub fn is_same_volume(recorded: &str, found: &str) -> bool {
    recorded.split('/').zip(found.split('/')).all(|(before, now)| before == now || before.is_empty() || now.is_empty())
}

pub fn describe_volume(name: &str) -> String {
    let parts = name.split('/').zip(["", "UUID ", "fingerprint "]).filter(|(part, _)| !part.is_empty());
    format!("[{}]", parts.map(|(part, label)| format!("{label}{part}")).collect::<Vec<_>>().join(", "))
}

impl MountSource {
    pub fn is_same_lun(self, other: Self) -> bool {
        self.adapter == other.adapter && self.lun == other.lun
    }
}

impl Profile {
    /// `None`: the driver has not provided the mount's volume yet.
    pub fn lun_of(&self, name: &Name, mount: &Mount) -> Option<LunNumber> {
        if mount.size.is_none() {
            return Some(mount.lun);
        }
        self.storage.volumes.get(name)?.place.map(|(_, lun)| lun)
    }

    /// The source of each mount, and of the boot LUN.
    pub fn mount_sources(&self) -> Vec<(&str, MountSource)> {
        let source = |vhba: &Name, lun: LunNumber, partition: Option<u8>| {
            let adapter = self.vhbas.get(vhba)?.id;
            Some(MountSource { adapter, lun: lun.get().into(), partition: partition.map_or(0, u32::from) })
        };
        let mounts = self.application.mounts.iter();
        let mounts = mounts.filter_map(|(name, mount)| {
            Some((name.as_str(), source(&mount.vhba, self.lun_of(name, mount)?, mount.partition)?))
        });
        let root = self.vhbas.iter().find_map(|(name, vhba)| Some((ROOT_MOUNT, source(name, vhba.luns.boot?, None)?)));
        mounts.chain(root).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_volume_has_changed_if_any_known_part_of_its_name_has() {
        for (recorded, found, expected) in [
            ("naa.61", "naa.61", true),
            ("naa.61", "naa.62", false),
            ("naa.31/a", "naa.31/a", true),
            ("naa.31/a", "naa.31/b", false),
            ("naa.31/a", "naa.32/a", false),
            ("naa.31/a/1", "naa.31//2", false),
            ("naa.31/a", "naa.31/a/1", true),
            ("/a", "naa.31/a", true),
            ("naa.31/a", "/b", false),
        ] {
            assert_eq!(is_same_volume(recorded, found), expected, "{recorded} and {found}");
        }
    }
}
