//! An entry of the cluster's list of problems. See `twinrail.v1.ClusterProblem`.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::{Name, UnixMillis};

/// The number of profiles, and of adapters, that a stored or cleared problem names.
const MAX_NAMED: usize = 32;

/// Ordered with the most severe first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Severity {
    Critical,
    Warning,
    Info,
}

/// Observations with equal keys are the same problem. The severity is included, so that a warning that becomes an
/// outage is notified again, and loses its acknowledgement.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct ProblemKey {
    pub severity: Severity,
    /// A resource name, or `cluster`.
    pub subject: String,
    /// The number of a `twinrail.v1.Reason`.
    pub reason: i32,
    pub part: String,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClusterProblem {
    pub name: Name,
    pub key: ProblemKey,
    pub profiles: BTreeSet<Name>,
    /// Resource names.
    pub adapters: BTreeSet<String>,
    pub text: String,
    pub next_step: String,
    pub started: UnixMillis,
    pub cleared: Option<UnixMillis>,
    pub occurrences: u32,
    /// The start and end of the latest occurrences before this one, oldest first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub earlier: Vec<(UnixMillis, UnixMillis)>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Acknowledgement {
    pub actor: String,
    pub at: UnixMillis,
}

impl ClusterProblem {
    /// A copy whose size does not depend on the size of the cluster.
    pub fn abridged(&self) -> Self {
        Self {
            profiles: self.profiles.iter().take(MAX_NAMED).cloned().collect(),
            adapters: self.adapters.iter().take(MAX_NAMED).cloned().collect(),
            ..self.clone()
        }
    }
}
