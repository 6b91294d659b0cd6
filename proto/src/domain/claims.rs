//! The disks and addresses that the cluster has granted to a deployed profile.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use serde::{Deserialize, Serialize};

use super::AdapterId;

/// The digests of what an application runs, by file.
pub type Digests = BTreeMap<String, u64>;
/// Limits on what a server can add to the state with the digests of one application.
pub const MAX_DIGESTS: usize = 128;
pub const MAX_DIGEST_NAME: usize = 255;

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
    /// Those of the service on the profile's server. A spare must have the same.
    #[serde(skip_serializing_if = "Digests::is_empty")]
    pub digests: Digests,
}

impl Claims {
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }
}
