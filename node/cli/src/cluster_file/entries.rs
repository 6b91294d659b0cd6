//! The entries of the file, named as on the command line: `--mac-pool` is `mac_pool`. Defaults are left out.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use serde::{Deserialize, Serialize};
use twinrail_proto::domain::{LunNumber, MacAddress, Mtu, Name, SanFence, SanPort, TemplateMode, VlanId, Wwn};

use super::values::{Block, Mask, Quarantine, Range, Size};

/// Sections by noun and name: `[lan.prod]`.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct ClusterFile {
    pub lan: BTreeMap<Name, Lan>,
    pub san: BTreeMap<Name, San>,
    pub pool: BTreeMap<Name, Pool>,
    pub qos: BTreeMap<Name, Qos>,
    pub template: BTreeMap<Name, Template>,
    pub profile: BTreeMap<Name, Profile>,
}

fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Lan {
    /// Of every director that may carry adapters and has no uplink of its own here.
    #[serde(skip_serializing_if = "is_default")]
    pub port: Option<String>,
    #[serde(skip_serializing_if = "is_default")]
    pub uplink: BTreeMap<Name, String>,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct San {
    /// As of a LAN.
    #[serde(skip_serializing_if = "is_default")]
    pub port: Option<SanPort>,
    #[serde(skip_serializing_if = "is_default")]
    pub uplink: BTreeMap<Name, SanPort>,
    #[serde(skip_serializing_if = "is_default", with = "super::values::fence")]
    pub fence: SanFence,
    #[serde(skip_serializing_if = "is_default")]
    pub initiator_prefix: String,
    #[serde(skip_serializing_if = "is_default")]
    pub chap_user: Option<String>,
    /// Read where the cluster does not know the user's secret. No cluster gives it away, so it is never exported.
    #[serde(skip_serializing_if = "is_default")]
    pub chap_secret_file: Option<PathBuf>,
    #[serde(skip_serializing_if = "is_default")]
    pub header_digest: bool,
    #[serde(skip_serializing_if = "is_default")]
    pub data_digest: bool,
    #[serde(skip_serializing_if = "is_default")]
    pub disk: BTreeMap<Name, Disk>,
    #[serde(skip_serializing_if = "is_default")]
    pub mask: BTreeSet<Mask>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Disk {
    pub size: Size,
    #[serde(default, skip_serializing_if = "is_default")]
    pub block: Block,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Pool {
    #[serde(skip_serializing_if = "is_default")]
    pub mac_range: Vec<Range<MacAddress>>,
    #[serde(skip_serializing_if = "is_default")]
    pub wwn_range: Vec<Range<Wwn>>,
    #[serde(skip_serializing_if = "is_default")]
    pub quarantine: Quarantine,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Qos {
    #[serde(skip_serializing_if = "is_default")]
    pub min_mbps: u32,
    #[serde(skip_serializing_if = "is_default")]
    pub max_mbps: u32,
    #[serde(skip_serializing_if = "is_default")]
    pub burst_kib: u32,
    #[serde(skip_serializing_if = "is_default")]
    pub priority: u32,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Template {
    #[serde(skip_serializing_if = "is_initial")]
    pub mode: TemplateMode,
    #[serde(skip_serializing_if = "is_default")]
    pub vnic: BTreeMap<Name, Vnic>,
    #[serde(skip_serializing_if = "is_default")]
    pub vhba: BTreeMap<Name, Vhba>,
}

fn is_initial(mode: &TemplateMode) -> bool {
    *mode == TemplateMode::Initial
}

impl Default for Template {
    fn default() -> Self {
        Self { mode: TemplateMode::Initial, vnic: BTreeMap::new(), vhba: BTreeMap::new() }
    }
}

/// The adapters that stand there are all that a new profile gets; where nothing is said of them (None), it gets those of its template.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Profile {
    #[serde(skip_serializing_if = "is_default")]
    pub template: Option<Name>,
    #[serde(skip_serializing_if = "is_default")]
    pub vnic: Option<BTreeMap<Name, Vnic>>,
    #[serde(skip_serializing_if = "is_default")]
    pub vhba: Option<BTreeMap<Name, Vhba>>,
}

/// Of a template, or of a profile. One that an updating template rules has nothing but its identity.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Vnic {
    #[serde(skip_serializing_if = "is_default")]
    pub mac: Option<MacAddress>,
    #[serde(skip_serializing_if = "is_default")]
    pub mac_pool: Option<Name>,
    #[serde(skip_serializing_if = "is_default")]
    pub lan: Option<Name>,
    #[serde(skip_serializing_if = "is_default")]
    pub vlan: Option<VlanId>,
    #[serde(skip_serializing_if = "is_default")]
    pub trunk: BTreeSet<VlanId>,
    #[serde(skip_serializing_if = "is_default")]
    pub mtu: Mtu,
    #[serde(skip_serializing_if = "is_default")]
    pub qos: Option<Name>,
}

/// As [`Vnic`].
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Vhba {
    #[serde(skip_serializing_if = "is_default")]
    pub wwpn: Option<Wwn>,
    #[serde(skip_serializing_if = "is_default")]
    pub wwnn: Option<Wwn>,
    #[serde(skip_serializing_if = "is_default")]
    pub wwn_pool: Option<Name>,
    #[serde(skip_serializing_if = "is_default")]
    pub san: Option<Name>,
    #[serde(skip_serializing_if = "is_default")]
    pub luns: BTreeSet<LunNumber>,
    #[serde(skip_serializing_if = "is_default")]
    pub boot_lun: Option<LunNumber>,
    #[serde(skip_serializing_if = "is_default")]
    pub qos: Option<Name>,
}
