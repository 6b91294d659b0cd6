//! The LUNs that a profile has written (safety rules "One writer, one service" and "The same volume").
//!
//! ```text
//!   first write ──▶ the device daemon holds it ──▶ FoundLun ──▶ LunRecord ──▶ LunRule ──▶ it passes or fails
//!                                                  report       commit        assignment
//! ```

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::{AdapterId, LunNumber, Profile, Revision, Vhba};

/// What the cluster knows of one LUN of a vHBA.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LunRecord {
    pub adapter: AdapterId,
    pub lun: u32,
    /// The volume that the profile has written. `None`: an operator has accepted the next one.
    pub volume: Option<String>,
    /// Where a volume with a local name was found: one of [`SanKind::targets`](super::SanKind::targets).
    pub target: Option<String>,
    /// The claim for writing. It follows the profile through moves, and ends with the undeployment.
    pub is_writer: bool,
    /// The LUN counts as shared although the vHBA does not declare it. See [`FoundLun::is_shared`].
    pub is_shared: bool,
    /// When an operator last accepted a volume. 0: never.
    pub accepted_at: Revision,
}

/// A LUN to be claimed for writing.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FoundLun {
    pub adapter: AdapterId,
    pub lun: u32,
    /// A worldwide designator, or `DESIGNATOR//FINGERPRINT`.
    pub volume: String,
    /// An application uses persistent reservations on it, or several profiles had it at the upgrade from 0.5.
    pub is_shared: bool,
}

/// A change of a profile's claims on LUNs.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LunClaims {
    pub claimed: Vec<FoundLun>,
    pub released: Vec<(AdapterId, u32)>,
}

/// What the device daemon may do with a LUN. Without a rule, any volume may be read, and a write must wait.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LunRule {
    /// No other volume may be used.
    pub volume: Option<String>,
    /// When this changes, a disk that waits for its volume is given up.
    pub accepted_at: u64,
    pub is_writer: bool,
    /// The profile cannot become the writer now.
    pub is_refused: bool,
}

pub type LunRules = BTreeMap<u16, LunRule>;

impl LunRecord {
    pub fn new(adapter: AdapterId, lun: u32) -> Self {
        Self { adapter, lun, volume: None, target: None, is_writer: false, is_shared: false, accepted_at: Revision(0) }
    }
}

impl LunClaims {
    pub fn is_empty(&self) -> bool {
        self.claimed.is_empty() && self.released.is_empty()
    }
}

impl Profile {
    pub fn vhba_with_id(&self, adapter: AdapterId) -> Option<&Vhba> {
        self.vhbas.values().find(|vhba| vhba.id == adapter)
    }

    pub fn lun_record(&self, adapter: AdapterId, lun: u32) -> Option<&LunRecord> {
        self.lun_records.iter().find(|record| record.adapter == adapter && record.lun == lun)
    }

    /// Whether the profile tolerates other writers of the LUN.
    pub fn shares_lun(&self, adapter: AdapterId, lun: u32) -> bool {
        let declared = self.vhba_with_id(adapter).zip(LunNumber::new(lun).ok());
        declared.is_some_and(|(vhba, lun)| vhba.luns.shared.contains(&lun))
            || self.lun_record(adapter, lun).is_some_and(|record| record.is_shared)
    }

    /// Whether the LUN has a mount that is not read-only, or is the root disk of a diskless server.
    pub fn mounts_for_writing(&self, adapter: AdapterId, lun: u32) -> bool {
        let is_writable = |name: &str| match self.application.mounts.iter().find(|(mount, _)| mount.as_str() == name) {
            Some((_, mount)) => !mount.read_only,
            None => self.boots(),
        };
        let mut sources = self.mount_sources().into_iter();
        sources.any(|(name, source)| source.adapter == adapter && source.lun == lun && is_writable(name))
    }
}
