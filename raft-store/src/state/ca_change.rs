//! The commands of a CA rotation.

use serde::{Deserialize, Serialize};
use twinrail_proto::domain::{CaMember, CaStep};

/// `fingerprint` identifies the new CA, so that a late command does not affect another rotation.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum CaChange {
    /// Changes nothing but `force` if this rotation is already in progress.
    Begin { fingerprint: String, force: bool },
    /// Rejected after the first step.
    Cancel,
    /// Records the steps that members have completed.
    Report { fingerprint: String, completed: Vec<(CaMember, CaStep)> },
    /// Ends the step. Rejected while a director has not completed it; unless the rotation is forced, also while any other
    /// member has not.
    Advance { fingerprint: String, step: CaStep },
}

impl CaChange {
    /// Whether the audit trail records it.
    pub(super) fn is_audited(&self) -> bool {
        matches!(self, Self::Begin { .. } | Self::Cancel | Self::Advance { step: CaStep::Retire, .. })
    }
}
