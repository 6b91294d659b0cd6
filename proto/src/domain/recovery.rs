//! How a profile's application recovers from failures, and what operators and the cluster have done about it.

use std::collections::BTreeSet;

use derive_more::Display;
use serde::{Deserialize, Serialize};

use super::{Memory, Name, QuorumGrace, Revision};

pub const DEFAULT_RESTARTS: u32 = 3;
pub const MAX_RESTARTS: u32 = 100;
/// How often a failing application moves. After that, the fault is probably in the application or its data.
pub const MAX_RECOVERY_MOVES: usize = 3;
/// The number of profiles that one profile can start after. Each is part of its server's assignment.
pub const MAX_DEPENDENCIES: usize = 8;

/// The settings of a profile or template.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Recovery {
    pub on_failure: OnFailure,
    /// `None`: [`DEFAULT_RESTARTS`].
    pub max_restarts: Option<u32>,
    /// The cluster never puts two profiles of this group on one server.
    pub apart: Option<Name>,
    /// After an automatic move, the old server becomes a spare if it is empty.
    pub spare_old_server: bool,
    pub maintenance: bool,
    /// `None`: see [`Application::quorum_grace`](super::Application::quorum_grace).
    #[serde(skip_serializing_if = "Option::is_none")]
    pub quorum_grace: Option<QuorumGrace>,
    /// The profiles that the service needs.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub after: BTreeSet<Name>,
    /// What the profile needs on a server.
    #[serde(skip_serializing_if = "Memory::is_none")]
    pub memory: Memory,
    #[serde(skip_serializing_if = "Priority::is_normal")]
    pub priority: Priority,
}

/// The order in which profiles get the room on spares. The first sorts lowest.
#[derive(Clone, Copy, Debug, Default, Display, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Priority {
    #[display("high")]
    High,
    #[default]
    #[display("normal")]
    Normal,
    #[display("low")]
    Low,
}

impl Priority {
    pub const ALL: [Self; 3] = [Self::High, Self::Normal, Self::Low];

    pub fn is_normal(&self) -> bool {
        *self == Self::Normal
    }
}

#[derive(Clone, Copy, Debug, Default, Display, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum OnFailure {
    #[default]
    #[display("nothing")]
    Nothing,
    #[display("restart")]
    Restart,
    /// Restart, and then move to a spare.
    #[display("move")]
    Move,
}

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

impl Recovery {
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    /// `None`: a failed service is not restarted.
    pub fn restart_limit(&self) -> Option<u32> {
        (self.on_failure != OnFailure::Nothing).then(|| self.max_restarts.unwrap_or(DEFAULT_RESTARTS))
    }

    /// Whether two profiles with these settings belong on different servers.
    pub fn is_apart_from(&self, other: &Self) -> bool {
        self.apart.is_some() && self.apart == other.apart
    }

    /// These settings, overridden by all that `other` sets.
    pub(super) fn with(self, other: Self) -> Self {
        Self {
            on_failure: if other.on_failure == OnFailure::Nothing { self.on_failure } else { other.on_failure },
            max_restarts: other.max_restarts.or(self.max_restarts),
            apart: other.apart.or(self.apart),
            spare_old_server: self.spare_old_server || other.spare_old_server,
            maintenance: self.maintenance || other.maintenance,
            quorum_grace: other.quorum_grace.or(self.quorum_grace),
            after: &self.after | &other.after,
            memory: if other.memory.is_none() { self.memory } else { other.memory },
            priority: if other.priority.is_normal() { self.priority } else { other.priority },
        }
    }

    /// These settings, without those that `other` sets.
    pub(super) fn without(self, other: &Self) -> Self {
        Self {
            on_failure: if other.on_failure == OnFailure::Nothing { self.on_failure } else { OnFailure::Nothing },
            max_restarts: self.max_restarts.filter(|_| other.max_restarts.is_none()),
            apart: self.apart.filter(|_| other.apart.is_none()),
            spare_old_server: self.spare_old_server && !other.spare_old_server,
            maintenance: self.maintenance && !other.maintenance,
            quorum_grace: self.quorum_grace.filter(|_| other.quorum_grace.is_none()),
            after: &self.after - &other.after,
            memory: if other.memory.is_none() { self.memory } else { Memory::NONE },
            priority: if other.priority.is_normal() { self.priority } else { Priority::Normal },
        }
    }
}

impl ServiceState {
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }
}
