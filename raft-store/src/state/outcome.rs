//! The result of applying a command.

use serde::{Deserialize, Serialize};
use twinrail_proto::domain::{Resource, ResourceKey, Revision, UnixMillis};

use super::Rejection;

pub type Outcome = Result<Applied, Rejection>;

/// The result of an accepted command.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Applied {
    /// The command's revision. For a replay, that of the original command; for a preview, that of the current state.
    pub revision: Revision,
    /// Whether this is the stored response to a retry. Nothing changed, and `events` show the current resources.
    pub replayed: bool,
    /// One event for each changed resource, ordered by kind and name. Empty if no resource changed.
    pub events: Vec<Event>,
    /// The same changes for display, one entry for each changed field. Empty for a replay.
    pub effects: Vec<Effect>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Change {
    Created,
    Updated,
    Deleted,
}

impl Change {
    pub(super) fn between(was_there: bool, is_there: bool) -> Self {
        match (was_there, is_there) {
            (false, _) => Self::Created,
            (true, true) => Self::Updated,
            (true, false) => Self::Deleted,
        }
    }
}

/// Whether a command's outcome needs its effects.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Audience {
    /// A client waits for the response, which includes the effects.
    People,
    /// No client waits. The effects are omitted, because formatting them costs more than the change itself.
    Nobody,
}

/// A change of one resource.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Event {
    pub key: ResourceKey,
    pub change: Change,
    /// The resource after the change, or `None` if it was deleted.
    pub resource: Option<Resource>,
    pub created: Revision,
    /// The resource's etag. For a deleted resource, the revision that deleted it.
    pub modified: Revision,
    pub created_at: UnixMillis,
    pub modified_at: UnixMillis,
}

/// A change of one field of one resource, as text. `validate_only` shows these in advance.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Effect {
    /// For example `profiles/web-1/vnics/eth0`.
    pub resource: String,
    /// What happened to the resource, not to the field.
    pub change: Change,
    /// None for a resource that has no fields of its own.
    pub field: Option<String>,
    pub before: Option<String>,
    pub after: Option<String>,
}
