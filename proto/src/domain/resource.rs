use std::collections::BTreeMap;

use derive_more::Display;
use serde::{Deserialize, Serialize};

use super::{
    AccessList, Application, Description, Director, FailoverReceipt, HostAddress, LanLimits, MacAddress, Name, Profile,
    San, Server, User, VhbaTemplate, VnicTemplate, Wwn,
};

/// A network outside. `lans/{name}`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Lan {
    pub name: Name,
    /// Director → the network device by which it reaches this LAN. A director without one cannot be a home for its vNICs.
    pub uplinks: BTreeMap<Name, String>,
    /// Overrides the detected speed of the ports.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub port_mbps: Option<u32>,
    #[serde(default, skip_serializing_if = "LanLimits::is_empty")]
    pub limits: LanLimits,
    #[serde(default, skip_serializing_if = "Description::is_empty")]
    pub description: Description,
}

/// Ranges from which identities are drawn. `pools/{name}`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Pool {
    pub name: Name,
    pub ranges: PoolRanges,
    /// How long a released identity rests before it may be drawn again, in seconds.
    pub quarantine_seconds: u64,
    #[serde(default, skip_serializing_if = "Description::is_empty")]
    pub description: Description,
}

/// The inclusive ranges of a pool.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum PoolRanges {
    Mac(Vec<(MacAddress, MacAddress)>),
    Wwn(Vec<(Wwn, Wwn)>),
    /// All addresses are in one subnet.
    Ip(Vec<(HostAddress, HostAddress)>),
}

/// A quality-of-service class. `qosPolicies/{name}`. Zero means "no limit" for maxima, "no guarantee" for minima.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct QosPolicy {
    pub name: Name,
    pub min_mbps: u32,
    pub max_mbps: u32,
    pub burst_kib: u32,
    /// 1 to 7 overrides the IEEE 802.1Q priority of tagged frames to the LAN.
    pub priority: u8,
    /// False for a policy from before 0.3, which has no effect until the operator enforces it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub enforced: bool,
    #[serde(default, skip_serializing_if = "Description::is_empty")]
    pub description: Description,
}

impl QosPolicy {
    /// The bandwidth that each of its adapters reserves.
    pub fn guarantee(&self) -> u32 {
        if self.enforced { self.min_mbps } else { 0 }
    }
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum TemplateMode {
    /// Copied once, when a profile is made.
    #[default]
    Initial,
    /// Changes reach the profiles made from it.
    Updating,
}

/// What profiles are made from. `templates/{name}`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Template {
    pub name: Name,
    pub mode: TemplateMode,
    pub vnics: BTreeMap<Name, VnicTemplate>,
    pub vhbas: BTreeMap<Name, VhbaTemplate>,
    #[serde(default, skip_serializing_if = "Application::is_empty")]
    pub application: Application,
    #[serde(default, skip_serializing_if = "Description::is_empty")]
    pub description: Description,
}

impl Template {
    /// Whether its new profiles take `on_failure` from it. An updating one without restarts leaves that to each profile.
    pub fn sets_on_failure(&self) -> bool {
        self.mode == TemplateMode::Initial || self.application.settings.restart_limit().is_some()
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ResourceKind {
    Director,
    Server,
    Lan,
    San,
    Pool,
    QosPolicy,
    Template,
    Profile,
    Failover,
    User,
    AccessList,
}

impl ResourceKind {
    /// The collection of its resource names (AIP-122).
    pub fn collection(self) -> &'static str {
        match self {
            Self::Director => "directors",
            Self::Server => "servers",
            Self::Lan => "lans",
            Self::San => "sans",
            Self::Pool => "pools",
            Self::QosPolicy => "qosPolicies",
            Self::Template => "templates",
            Self::Profile => "profiles",
            Self::Failover => "failovers",
            Self::User => "users",
            Self::AccessList => "accessLists",
        }
    }

    /// The word for one of it, as people say it in messages and on the command line.
    pub fn noun(self) -> &'static str {
        match self {
            Self::Director => "director",
            Self::Server => "server",
            Self::Lan => "LAN",
            Self::San => "SAN",
            Self::Pool => "pool",
            Self::QosPolicy => "QoS policy",
            Self::Template => "template",
            Self::Profile => "profile",
            Self::Failover => "failover",
            Self::User => "user",
            Self::AccessList => "access list",
        }
    }
}

/// Names one resource: `profiles/web-1`.
#[derive(Clone, Debug, Display, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[display("{}/{name}", kind.collection())]
pub struct ResourceKey {
    pub kind: ResourceKind,
    pub name: Name,
}

/// A whole resource, as an event carries it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Resource {
    Director(Director),
    Server(Server),
    Lan(Lan),
    San(San),
    Pool(Pool),
    QosPolicy(QosPolicy),
    Template(Template),
    Profile(Box<Profile>),
    Failover(Box<FailoverReceipt>),
    User(User),
    AccessList(AccessList),
}

impl Resource {
    pub fn key(&self) -> ResourceKey {
        let (kind, name) = match self {
            Self::Director(it) => (ResourceKind::Director, &it.name),
            Self::Server(it) => (ResourceKind::Server, &it.name),
            Self::Lan(it) => (ResourceKind::Lan, &it.name),
            Self::San(it) => (ResourceKind::San, &it.name),
            Self::Pool(it) => (ResourceKind::Pool, &it.name),
            Self::QosPolicy(it) => (ResourceKind::QosPolicy, &it.name),
            Self::Template(it) => (ResourceKind::Template, &it.name),
            Self::Profile(it) => (ResourceKind::Profile, &it.name),
            Self::Failover(it) => (ResourceKind::Failover, &it.name),
            Self::User(it) => (ResourceKind::User, &it.name),
            Self::AccessList(it) => (ResourceKind::AccessList, &it.name),
        };
        ResourceKey { kind, name: name.clone() }
    }
}
