//! `mount.NAME`, `service`, and the other settings, in a template or a profile.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use twinrail_proto::domain::{
    self, Application, FileSystemType, LunNumber, Memory, MountOption, Name, OnFailure, Priority, ProfileNames,
    QuorumGrace, RestartLimit,
};
use twinrail_proto::grpc::convert::{HasApplication, Path, Problems, read_application};

use super::{is_default, strange};
use crate::cluster_file::values::{Grace, Restarts};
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
#[serde(deny_unknown_fields)]
pub struct Mount {
    pub vhba: Name,
    pub lun: LunNumber,
    /// 0 for the whole LUN.
    #[serde(default, skip_serializing_if = "is_default")]
    pub partition: u8,
    #[serde(default, skip_serializing_if = "is_default")]
    pub read_only: bool,
    #[serde(default, skip_serializing_if = "is_default")]
    pub options: BTreeSet<MountOption>,
    #[serde(default, skip_serializing_if = "is_default")]
    pub raw: bool,
    #[serde(default, skip_serializing_if = "is_default")]
    pub format: Option<FileSystemType>,
}

pub fn read_mounts(mounts: &BTreeMap<Name, Mount>) -> BTreeMap<Name, domain::Mount> {
    let mount = |Mount { vhba, lun, partition, read_only, options, raw, format }| domain::Mount {
        vhba,
        lun,
        partition: Some(partition).filter(|it| *it > 0),
        read_only,
        options,
        raw,
        format,
    };
    mounts.iter().map(|(name, it)| (name.clone(), mount(it.clone()))).collect()
}

pub fn write_mounts(mounts: BTreeMap<Name, domain::Mount>) -> BTreeMap<Name, Mount> {
    let mount = |domain::Mount { vhba, lun, partition, read_only, options, raw, format }| Mount {
        vhba,
        lun,
        partition: partition.unwrap_or_default(),
        read_only,
        options,
        raw,
        format,
    };
    mounts.into_iter().map(|(name, it)| (name, mount(it))).collect()
}

pub fn describe(message: &impl HasApplication) -> Result<Application, Failure> {
    let mut problems = Problems::default();
    let application = read_application(message, &Path::Root("response"), &mut problems);
    problems
        .finish(application)
        .map_err(|errors| strange(Vec::from_iter(errors.iter().map(ToString::to_string)).join("; ")))
}
