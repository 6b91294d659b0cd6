//! The progress of a rolling upgrade. It is replicated, because the leader is restarted too.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::Name;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Upgrade {
    /// The version that is installed on the directors.
    pub version: String,
    /// The directors that are not done, beginning with the current one.
    pub remaining: Vec<Name>,
    /// The number of directors that are done.
    pub done: usize,
    /// The step of the current director.
    pub step: UpgradeStep,
    pub step_timeout_ms: u64,
    pub restart_all: bool,
    /// Drain even if guarantees do not fit.
    pub force: bool,
    /// Digests of the uplinks, paths and adapters that did not work at the start. All others must work before each
    /// step. At most [`Upgrade::MAX_KNOWN_FAULTS`].
    pub known_faults: BTreeSet<u32>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum UpgradeStep {
    #[default]
    Drain,
    /// `instance` identifies the process to replace, so that a new leader does not restart the director again.
    Restart {
        instance: String,
    },
    Check,
    Resume,
}

impl Upgrade {
    /// Enough for a failed rail between 1,000 servers and 8 directors. An upgrade with more faults is refused.
    pub const MAX_KNOWN_FAULTS: usize = 8192;

    /// `restarting d2 (2 of 3)`
    pub fn progress(&self) -> String {
        let Some(director) = self.remaining.first() else { return "finishing".to_owned() };
        let step = match self.step {
            UpgradeStep::Drain => "draining",
            UpgradeStep::Restart { .. } => "restarting",
            UpgradeStep::Check => "checking",
            UpgradeStep::Resume => "resuming",
        };
        format!("{step} {director} ({} of {})", self.done + 1, self.done + self.remaining.len())
    }
}
