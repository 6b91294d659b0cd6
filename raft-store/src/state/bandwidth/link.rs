//! The links on which bandwidth is guaranteed.

use std::collections::BTreeMap;
use std::fmt::{self, Display};

use serde::{Deserialize, Serialize};
use twinrail_proto::domain::{Name, ResourceKey, ResourceKind};

/// The share of a link that guarantees may take. The rest is for control traffic and adapters without a guarantee.
const RESERVABLE_PERCENT: u64 = 80;

/// Detected speeds in Mb/s, keyed by `servers/s1`, `directors/d1` or `directors/d1/eno1`.
pub type LinkSpeeds = BTreeMap<String, u32>;

/// The two rails of a machine count as one link, so that its guarantees survive the loss of either.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Link {
    ServerRail(Name),
    DirectorRail(Name),
    Port { director: Name, device: String },
}

/// A link of known speed, with the sum of its guarantees.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LinkLoad {
    pub link: Link,
    pub speed_mbps: u32,
    pub guaranteed_mbps: u64,
}

/// The bandwidth that is available for guarantees on a link of this speed.
pub fn reservable(speed_mbps: u32) -> u64 {
    u64::from(speed_mbps) * RESERVABLE_PERCENT / 100
}

impl Link {
    pub fn port(director: &Name, device: &str) -> Self {
        Self::Port { director: director.clone(), device: device.to_owned() }
    }

    pub fn machine(&self) -> ResourceKey {
        match self {
            Self::ServerRail(server) => ResourceKey { kind: ResourceKind::Server, name: server.clone() },
            Self::DirectorRail(director) | Self::Port { director, .. } => {
                ResourceKey { kind: ResourceKind::Director, name: director.clone() }
            }
        }
    }

    pub(super) fn key(&self) -> String {
        match self {
            Self::Port { device, .. } => format!("{}/{device}", self.machine()),
            Self::ServerRail(_) | Self::DirectorRail(_) => self.machine().to_string(),
        }
    }
}

impl LinkLoad {
    pub fn excess(&self) -> u64 {
        self.guaranteed_mbps.saturating_sub(reservable(self.speed_mbps))
    }
}

impl Display for LinkLoad {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { link, speed_mbps, guaranteed_mbps } = self;
        let link = match link {
            Link::ServerRail(server) => format!("one rail of server '{server}'"),
            Link::DirectorRail(director) => format!("one rail of director '{director}'"),
            Link::Port { director, device } => format!("port {device} of director '{director}'"),
        };
        write!(
            f,
            "guarantees of {guaranteed_mbps} Mb/s in total do not fit {link}, which allows {} Mb/s \
             ({RESERVABLE_PERCENT} % of {speed_mbps} Mb/s)",
            reservable(*speed_mbps)
        )
    }
}
