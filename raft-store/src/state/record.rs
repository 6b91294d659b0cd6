//! The stored and replicated part of the state, as plain data. The rest is derived from it.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use serde::{Deserialize, Serialize};
use twinrail_proto::domain::{
    AdapterId, Director, DirectorId, FailoverReceipt, KeyId, Lan, MacAddress, Name, Pool, Profile, QosPolicy,
    ResourceKey, Revision, San, Server, Template, Timing, UnixMillis, User, Wwn,
};

use super::Change;
use super::bandwidth::{Link, LinkSpeeds};

/// The point at which a recovered or restored cluster left the one before.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Branch {
    pub id: u64,
    /// The last revision that it has of the cluster before.
    pub from: Revision,
}

/// A client's id of one request: 1 to 128 printable ASCII characters (a UUID is what clients should send, AIP-155).
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct RequestId(pub String);

fn is_zero(number: &u64) -> bool {
    *number == 0
}

/// A resource with the revisions and times of its first and last change.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Versioned<T> {
    pub value: T,
    pub created: Revision,
    /// What its etag is made of.
    pub modified: Revision,
    pub created_at: UnixMillis,
    pub modified_at: UnixMillis,
}

pub(super) type Table<T> = BTreeMap<Name, Versioned<T>>;

/// Added fields get their default when an older snapshot is read.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Record {
    pub cluster: Option<Name>,
    /// The bootstrap time, if recorded. It distinguishes clusters of the same name.
    pub founded_at: Option<UnixMillis>,
    /// Of the last command that was accepted.
    pub revision: Revision,
    /// The newest time of an accepted command.
    pub last_at: UnixMillis,
    /// The highest adapter id ever given.
    pub last_adapter: AdapterId,
    pub directors: Table<Director>,
    pub retired_directors: BTreeSet<DirectorId>,
    pub servers: Table<Server>,
    pub lans: Table<Lan>,
    pub sans: Table<San>,
    pub pools: Table<Pool>,
    pub qos_policies: Table<QosPolicy>,
    pub templates: Table<Template>,
    pub profiles: Table<Profile>,
    pub failovers: Table<FailoverReceipt>,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub users: Table<User>,
    /// Of servers, the oldest first.
    #[serde(skip_serializing_if = "VecDeque::is_empty")]
    pub revoked_keys: VecDeque<KeyId>,
    /// Their ids, the oldest first.
    #[serde(skip_serializing_if = "VecDeque::is_empty")]
    pub spent_tokens: VecDeque<u64>,
    /// Released identities and when each may be used again.
    pub quarantined_macs: BTreeMap<MacAddress, UnixMillis>,
    pub quarantined_wwns: BTreeMap<Wwn, UnixMillis>,
    /// The previous owners of quarantined identities, as far as this director recorded them. Used only for a leader's
    /// proposals.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub former_macs: BTreeMap<MacAddress, Former>,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub former_wwns: BTreeMap<Wwn, Former>,
    /// None: each machine goes by its configuration.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub timing: Option<ClusterTiming>,
    /// None: the default.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub server_lost_after_ms: Option<u64>,
    /// The finalised vocabulary. None: the cluster was bootstrapped before 0.3, and no upgrade was finalised since.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub level: Option<u32>,
    /// One entry for each recovery or restore, oldest first.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub branches: Vec<Branch>,
    /// The offset added to the revisions that are sent to servers.
    #[serde(skip_serializing_if = "is_zero")]
    pub told_ahead: u64,
    /// After a restore or recovery: the servers that have not reported their profiles yet.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub awaited_servers: BTreeSet<Name>,
    #[serde(skip_serializing_if = "QosRecord::is_empty")]
    pub qos: QosRecord,
    pub answers: BTreeMap<Revision, Answer>,
    pub audit: VecDeque<AuditEntry>,
}

/// These are not part of any resource, so they change no etag and cause no event.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct QosRecord {
    pub link_speeds: LinkSpeeds,
    pub suspended: BTreeMap<AdapterId, Link>,
    pub revision: Revision,
}

impl QosRecord {
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }
}

/// The current and previous cluster-wide timing.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct ClusterTiming {
    pub now: Timing,
    pub before: Option<Timing>,
    pub changed_at: UnixMillis,
}

/// The adapter that had an identity.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Former {
    /// `profiles/web-1/vnics/eth0`
    pub adapter: String,
    pub id: AdapterId,
    /// It was the adapter's WWNN, and not its WWPN.
    pub node: bool,
    /// The vHBA's SAN: see `rules::QUARANTINE_RECORDS_SAN`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub san: Option<Name>,
}

/// What is remembered of an accepted command that had a request id.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Answer {
    pub request_id: RequestId,
    /// The command's digest of what was asked for, so that the same id with another request is noticed.
    pub intent: u64,
    pub touched: Vec<(ResourceKey, Change)>,
}

/// One line of the audit trail: an accepted command that changed something.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AuditEntry {
    pub revision: Revision,
    pub at: UnixMillis,
    /// Who asked.
    pub actor: String,
    /// For example `bind profiles/web-1 to s1`.
    pub summary: String,
    /// What was asked for, for example `profiles/web-1`.
    pub resource: String,
    /// For example `1 created, 3 updated`.
    pub outcome: String,
}
