//! Profiles and adapters as clients request them, before their identities are allocated, and the premise of a request.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use twinrail_proto::domain::{
    Application, Description, HostAddress, LunChoice, MacAddress, MacSource, Name, Revision, VnicSettings, Wwn,
    WwnSource,
};

/// A vNIC as a client requests it. The MAC is allocated when the command is applied.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct VnicSpec {
    #[serde(flatten)]
    pub settings: VnicSettings,
    pub mac: MacSource,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub addresses: Vec<HostAddress>,
    /// May contain `{profile}`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub device_name: Option<String>,
}

impl VnicSpec {
    /// A vNIC without addresses or a device name of its own.
    pub fn new(settings: VnicSettings, mac: MacSource) -> Self {
        Self { settings, mac, addresses: Vec::new(), device_name: None }
    }
}

/// A vHBA as a client requests it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct VhbaSpec {
    pub san: Name,
    pub qos: Option<Name>,
    pub wwn: WwnSource,
    pub luns: LunChoice,
}

/// A profile as a client requests it: an optional template, and adapters in addition to the template's.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProfileSpec {
    pub template: Option<Name>,
    pub vnics: BTreeMap<Name, VnicSpec>,
    pub vhbas: BTreeMap<Name, VhbaSpec>,
    /// Omit the template's other adapters. Only for initial templates.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub listed_only: bool,
    /// Specific MACs for the template's vNICs. They must come from pools.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub template_macs: BTreeMap<Name, MacAddress>,
    /// Specific WWNs for the template's vHBAs, as (WWPN, WWNN). They must come from pools.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub template_wwns: BTreeMap<Name, (Wwn, Wwn)>,
    /// Specific IP addresses for the template's vNICs.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub template_addresses: BTreeMap<Name, Vec<HostAddress>>,
    /// Merged into the template's application.
    #[serde(default, skip_serializing_if = "Application::is_empty")]
    pub application: Application,
    #[serde(default, skip_serializing_if = "Description::is_empty")]
    pub description: Description,
}

/// What a plan has assumed: see `premises`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Premise {
    /// Nothing that the command changes was modified after this revision.
    pub(super) revision: Revision,
    /// Neither was this server, and it has no other profiles than these.
    pub(super) server: Option<(Name, BTreeSet<Name>)>,
}
