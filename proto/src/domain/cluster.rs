use std::net::IpAddr;

use serde::{Deserialize, Serialize};

use super::{Description, DirectorId, KeyId, Labels, Name};

/// One of the two independent fabrics.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Rail {
    A,
    B,
}

impl Rail {
    pub const ALL: [Self; 2] = [Self::A, Self::B];

    /// 0 for rail A, 1 for rail B.
    pub fn index(self) -> usize {
        self as usize
    }

    pub fn other(self) -> Self {
        Self::ALL[1 - self.index()]
    }
}

impl std::fmt::Display for Rail {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.pad(match self {
            Self::A => "A",
            Self::B => "B",
        })
    }
}

/// Where a machine is found on each rail. The port is the same for all machines of a cluster (configuration).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RailAddresses {
    pub a: IpAddr,
    pub b: IpAddr,
}

impl RailAddresses {
    pub fn on(&self, rail: Rail) -> IpAddr {
        match rail {
            Rail::A => self.a,
            Rail::B => self.b,
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum DirectorRole {
    /// Carries adapters.
    Active,
    /// Hot spare: takes adapters only on failover.
    Spare,
    /// Votes, carries nothing.
    Witness,
}

/// What the operator wants of a director, beside its role.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum AdminState {
    #[default]
    Enabled,
    /// Gets no adapters and gives away those that it has: for maintenance.
    Drained,
}

/// A gateway machine. `directors/{name}`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Director {
    pub name: Name,
    pub id: DirectorId,
    pub role: DirectorRole,
    pub admin_state: AdminState,
    pub rails: RailAddresses,
    /// The public API as clients reach it, `host:port`.
    pub api_address: String,
    /// The identity of its store on disk, given when it first joined: a second machine that claims the same id is refused by it.
    pub store_id: Option<String>,
    /// Overrides the detected speed of a rail.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rail_mbps: Option<u32>,
    #[serde(default, skip_serializing_if = "Description::is_empty")]
    pub description: Description,
    /// The server on the same machine. It need not exist.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub server: Option<Name>,
    #[serde(default, skip_serializing_if = "Labels::is_empty")]
    pub labels: Labels,
}

/// A machine that uses adapters. `servers/{name}`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Server {
    pub name: Name,
    /// Which machine may attach under this name: claimed by the first agent that does. None: nobody has yet.
    pub machine_id: Option<String>,
    /// Where its agent was last found; None before it first attached.
    pub rails: Option<RailAddresses>,
    /// A hot spare: takes the profile of a server that it stands in for, gets none by itself.
    pub spare: bool,
    /// Most adapters that may be bound to it.
    pub max_adapters: u32,
    /// Machines that had this name and may not take it again, the newest last.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub forgotten_machines: Vec<String>,
    /// What its machine's configuration calls it, where it was renamed since that was read.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub renamed_from: Option<Name>,
    /// In a secure cluster only the holder of this key is the server. None: it has not joined.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub key: Option<KeyId>,
    #[serde(default, skip_serializing_if = "Labels::is_empty")]
    pub labels: Labels,
    /// Overrides the detected speed of a rail.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rail_mbps: Option<u32>,
    #[serde(default, skip_serializing_if = "Description::is_empty")]
    pub description: Description,
    /// It runs its own profiles, and takes those of other servers while it has room. Excludes `spare`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub shared_spare: bool,
    /// From an evacuation until a refill, or until an operator puts a profile on it. A shared spare then takes nothing.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub evacuated: bool,
    /// Its own problems are expected, and the cluster does not choose it for a profile.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub maintenance: bool,
}

impl Server {
    /// As its machine knows it. No other server has this name.
    pub fn name_there(&self) -> &Name {
        self.renamed_from.as_ref().unwrap_or(&self.name)
    }
}
