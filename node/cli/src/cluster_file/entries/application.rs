//! `mount.NAME`, `service`, and the other settings, in a template or a profile.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use twinrail_proto::domain::{
    self, Application, DEFAULT_VHBA, FileSystemType, LunNumber, Memory, MountOption, Name, OnFailure, Priority,
    ProfileNames, QuorumGrace, RestartLimit,
};
use twinrail_proto::grpc::convert::{HasApplication, Path, Problems, read_application};

use super::{is_default, strange};
use crate::cluster_file::values::{Grace, Restarts, Size};
use crate::failure::Failure;

/// The file's notation for a type in the table of settings.
pub trait InFile {
    type Value;
    fn from_file(value: Self::Value) -> Self;
    /// `None`: the file omits the key.
    fn into_file(self) -> Option<Self::Value>;
}

macro_rules! as_stored {
    ($($type:ty),*) => {$(
        impl InFile for $type {
            type Value = Self;

            fn from_file(value: Self) -> Self {
                value
            }

            fn into_file(self) -> Option<Self> {
                Some(self)
            }
        }
    )*};
}

as_stored!(bool, Memory, OnFailure, Option<Name>, Priority, ProfileNames);

impl InFile for RestartLimit {
    type Value = Restarts;

    fn from_file(Restarts(limit): Restarts) -> Self {
        limit
    }

    fn into_file(self) -> Option<Restarts> {
        Some(Restarts(self))
    }
}

impl InFile for Option<QuorumGrace> {
    type Value = Grace;

    fn from_file(Grace(grace): Grace) -> Self {
        Some(grace)
    }

    fn into_file(self) -> Option<Grace> {
        self.map(Grace)
    }
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(try_from = "MountKeys", into = "MountKeys")]
pub struct Mount(pub domain::Mount);

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct MountKeys {
    vhba: Option<Name>,
    #[serde(skip_serializing_if = "is_default")]
    lun: Option<LunNumber>,
    #[serde(skip_serializing_if = "is_default")]
    size: Option<Size>,
    /// 0 for the whole LUN.
    #[serde(default, skip_serializing_if = "is_default")]
    partition: u8,
    #[serde(default, skip_serializing_if = "is_default")]
    read_only: bool,
    #[serde(default, skip_serializing_if = "is_default")]
    options: BTreeSet<MountOption>,
    #[serde(default, skip_serializing_if = "is_default")]
    raw: bool,
    #[serde(default, skip_serializing_if = "is_default")]
    format: Option<FileSystemType>,
}

impl TryFrom<MountKeys> for Mount {
    type Error = &'static str;

    fn try_from(keys: MountKeys) -> Result<Self, Self::Error> {
        let MountKeys { vhba, lun, size, partition, read_only, options, raw, format } = keys;
        let (vhba, lun) = match (vhba, lun, size) {
            (Some(vhba), Some(lun), None) => (vhba, lun),
            (_, _, Some(Size(0))) => return Err("the size is 0"),
            (vhba, None, Some(_)) => {
                (vhba.unwrap_or(Name::new(DEFAULT_VHBA).expect("it is a name")), LunNumber::default())
            }
            _ => return Err("a mount needs either `size`, or `vhba` and `lun`"),
        };
        let (partition, size) = (Some(partition).filter(|it| *it > 0), size.map(|Size(bytes)| bytes));
        Ok(Self(domain::Mount { vhba, lun, partition, read_only, options, raw, format, size }.with_default_format()))
    }
}

impl From<Mount> for MountKeys {
    fn from(Mount(mount): Mount) -> Self {
        let domain::Mount { vhba, lun, partition, read_only, options, raw, format, size } = mount;
        let (lun, partition) = (size.is_none().then_some(lun), partition.unwrap_or_default());
        Self { vhba: Some(vhba), lun, size: size.map(Size), partition, read_only, options, raw, format }
    }
}

pub fn read_mounts(mounts: &BTreeMap<Name, Mount>) -> BTreeMap<Name, domain::Mount> {
    mounts.iter().map(|(name, Mount(mount))| (name.clone(), mount.clone())).collect()
}

pub fn write_mounts(mounts: BTreeMap<Name, domain::Mount>) -> BTreeMap<Name, Mount> {
    mounts.into_iter().map(|(name, mount)| (name, Mount(mount))).collect()
}

pub fn describe(message: &impl HasApplication) -> Result<Application, Failure> {
    let mut problems = Problems::default();
    let application = read_application(message, &Path::Root("response"), &mut problems);
    problems
        .finish(application)
        .map_err(|errors| strange(Vec::from_iter(errors.iter().map(ToString::to_string)).join("; ")))
}
