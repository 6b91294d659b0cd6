//! The table of managed volumes. They are not resources, so they have no etags and cause no events.

use imbl::OrdMap;
use serde::{Deserialize, Serialize};
use twinrail_proto::domain::{ArrayVolume, Name, Revision};

use super::Shared;

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct StorageRecord {
    pub volumes: OrdMap<Name, Shared<ArrayVolume>>,
    /// The last change of [`State::open_luns`](super::State::open_luns).
    pub open_luns_revision: Revision,
}

impl StorageRecord {
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }
}
