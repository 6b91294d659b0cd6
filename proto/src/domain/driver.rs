//! What a director and a SAN's driver say to each other: see docs/reference/drivers.md.

use serde::{Deserialize, Serialize};

use super::LunNumber;

/// Every call is idempotent, and has the meaning of its namesake in CSI's controller service.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "verb", rename_all = "lowercase")]
pub enum DriverCall {
    Create { name: String, bytes: u64 },
    Map { name: String, initiator: String },
    Unmap { name: String, initiator: String },
    Grow { name: String, bytes: u64 },
    Snapshot { name: String, source: String },
    Clone { name: String, source: String, bytes: u64 },
    Delete { name: String },
    List,
}

/// Each verb sets only its own fields.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct DriverAnswer {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub bytes: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub lun: Option<LunNumber>,
    /// The array shows the LUN to the other initiators of its target too.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub visible_to_all: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub volumes: Option<Vec<ListedVolume>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub error: Option<DriverRefusal>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ListedVolume {
    pub name: String,
    pub bytes: u64,
    #[serde(default)]
    pub snapshot: bool,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub initiator: Option<String>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
#[error("{message}")]
pub struct DriverRefusal {
    /// The name of a gRPC status code.
    #[serde(default)]
    pub code: String,
    pub message: String,
}

impl DriverRefusal {
    pub const FULL: &str = "RESOURCE_EXHAUSTED";
}

impl DriverCall {
    pub fn verb(&self) -> &'static str {
        match self {
            Self::Create { .. } => "create",
            Self::Map { .. } => "map",
            Self::Unmap { .. } => "unmap",
            Self::Grow { .. } => "grow",
            Self::Snapshot { .. } => "snapshot",
            Self::Clone { .. } => "clone",
            Self::Delete { .. } => "delete",
            Self::List => "list",
        }
    }
}
