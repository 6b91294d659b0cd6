//! The disks and addresses that the cluster has granted to a deployed profile.

use std::collections::BTreeSet;
use std::net::IpAddr;

use serde::{Deserialize, Serialize};

use super::AdapterId;

/// A server requests claims, and uses a disk or an address only after its claim is committed. Claims follow the
/// profile through moves, and end with its undeployment.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Claims {
    /// The cluster-wide names of the disks that the profile mounts for writing. No two profiles claim the same disk.
    pub disks: BTreeSet<String>,
    /// The addresses for which a probe found no other owner on the LAN.
    pub addresses: BTreeSet<(AdapterId, IpAddr)>,
    /// The user ID under which the service last worked with these disks. Another server must use the same ID.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub uid: Option<u32>,
}

impl Claims {
    pub fn is_empty(&self) -> bool {
        self.disks.is_empty() && self.addresses.is_empty() && self.uid.is_none()
    }
}
