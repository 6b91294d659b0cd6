//! What operators and the cluster have done about a profile's service.

use serde::{Deserialize, Serialize};

use super::{Name, Revision};

/// How often a failing application moves. After that, the fault is probably in the application or its data.
pub const MAX_RECOVERY_MOVES: usize = 3;

/// The operator's requests for a profile's service, and the cluster's attempts to recover it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct ServiceState {
    pub stopped: bool,
    /// The last request to start or restart. The server then resets its limits, and starts a failed service.
    pub started_at: Option<Revision>,
    /// The last request to restart.
    pub restarted_at: Option<Revision>,
    /// The old server of each move that followed a failure, since the application was last stable.
    pub failed_on: Vec<Name>,
}

impl ServiceState {
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }
}
