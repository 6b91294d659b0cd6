//! `mount.NAME`, `service`, and the recovery and spare settings, in a template or a profile.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use twinrail_proto::domain::{self, Application, FileSystemType, LunNumber, MountOption, Name};
use twinrail_proto::grpc::convert::{ApplicationFields, Path, Problems, read_application};

use super::{is_default, strange};
use crate::failure::Failure;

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

pub fn describe(fields: ApplicationFields) -> Result<Application, Failure> {
    let mut problems = Problems::default();
    let application = read_application(fields, &Path::Root("response"), &mut problems);
    problems
        .finish(application)
        .map_err(|errors| strange(Vec::from_iter(errors.iter().map(ToString::to_string)).join("; ")))
}
