//! The stored and replicated part of the state, as plain data. The rest is derived from it.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use imbl::{OrdMap, OrdSet, Vector};
use serde::{Deserialize, Serialize};
use twinrail_proto::domain::{
    AccessList, Acknowledgement, AdapterId, CaRotation, ClusterProblem, Director, DirectorId, FailoverReceipt, KeyId,
    Lan, MacAddress, Name, Pool, Profile, QosPolicy, QuorumGrace, ResourceKey, Revision, San, Server, Task, Template,
    Timing, UnixMillis, User, Wwn,
};

use super::bandwidth::{Link, LinkSpeeds};
use super::cluster_stop::ClusterStop;
use super::identity::History;
use super::storage_record::StorageRecord;
use super::{Change, Shared};

/// The point at which a recovered or restored cluster diverged from the former cluster.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Branch {
    pub id: u64,
    /// The last revision that the branch shares with the former cluster.
    pub from: Revision,
}

/// The quorum grace. It is not part of any resource, so it changes no etag and causes no event.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct GraceRecord {
    pub cluster: QuorumGrace,
    /// See [`ClusterGrace`](twinrail_proto::domain::ClusterGrace).
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub includes_protected: bool,
    pub former: BTreeMap<DirectorId, FormerGrace>,
    /// The profiles for which `former` counts, each with its longest earlier grace. `None`: it counts for all.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub former_of_profiles: Option<BTreeMap<Name, QuorumGrace>>,
    /// The machines that are confirmed off, each with the revision of the confirmation. They get and give no grace.
    pub directors_off: BTreeMap<DirectorId, Revision>,
    pub servers_off: BTreeMap<Name, Revision>,
    /// The last change of this record.
    pub revision: Revision,
}

/// The longest grace and lease that a director may be using if it has not applied `revision`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct FormerGrace {
    pub grace: QuorumGrace,
    /// 0 if the lease was not shortened.
    pub lease_ms: u64,
    pub revision: Revision,
}

impl GraceRecord {
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }
}

/// A client's ID for one request: 1 to 128 printable ASCII characters. Clients should send a UUID (AIP-155).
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
    /// The resource's etag is derived from this revision.
    pub modified: Revision,
    pub created_at: UnixMillis,
    pub modified_at: UnixMillis,
}

pub type Table<T> = OrdMap<Name, Shared<Versioned<T>>>;

/// The stored state. A field that an older snapshot lacks gets its default. It is cloned for every command, so a field that
/// can be large is [`Shared`], or a collection of `imbl` if it also changes often.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Record {
    pub cluster: Option<Name>,
    /// The bootstrap time, if recorded. It distinguishes clusters of the same name.
    pub founded_at: Option<UnixMillis>,
    /// The revision of the last accepted command.
    pub revision: Revision,
    /// The latest time of any accepted command.
    pub last_at: UnixMillis,
    /// The highest adapter ID ever issued.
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
    #[serde(skip_serializing_if = "OrdMap::is_empty")]
    pub users: Table<User>,
    #[serde(skip_serializing_if = "OrdMap::is_empty")]
    pub access_lists: Table<AccessList>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ca_rotation: Option<CaRotation>,
    /// The revoked keys of servers, oldest first.
    #[serde(skip_serializing_if = "VecDeque::is_empty")]
    pub revoked_keys: VecDeque<KeyId>,
    /// The IDs of used join tokens, oldest first.
    #[serde(skip_serializing_if = "VecDeque::is_empty")]
    pub spent_tokens: VecDeque<u64>,
    /// Released identities and when each may be used again.
    pub quarantined_macs: OrdMap<MacAddress, UnixMillis>,
    pub quarantined_wwns: OrdMap<Wwn, UnixMillis>,
    /// The previous owners of quarantined identities, as far as this director recorded them. Used only for a leader's
    /// proposals.
    #[serde(skip_serializing_if = "OrdMap::is_empty")]
    pub former_macs: OrdMap<MacAddress, Former>,
    #[serde(skip_serializing_if = "OrdMap::is_empty")]
    pub former_wwns: OrdMap<Wwn, Former>,
    #[serde(skip_serializing_if = "History::is_empty")]
    pub history: History,
    /// If `None`, each machine uses its configuration file.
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
    pub awaited_servers: Shared<BTreeSet<Name>>,
    #[serde(skip_serializing_if = "QosRecord::is_empty")]
    pub qos: Shared<QosRecord>,
    #[serde(skip_serializing_if = "GraceRecord::is_empty")]
    pub grace: GraceRecord,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub problems: Shared<BTreeMap<Name, ClusterProblem>>,
    /// By the name of a stored problem.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub acknowledgements: Shared<BTreeMap<Name, Acknowledgement>>,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub tasks: Shared<BTreeMap<Revision, Task>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub stop: Option<ClusterStop>,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub sources: Shared<BTreeMap<String, Source>>,
    #[serde(skip_serializing_if = "StorageRecord::is_empty")]
    pub storage: StorageRecord,
    pub answers: OrdMap<Revision, Shared<Answer>>,
    pub audit: Vector<Shared<AuditEntry>>,
}

/// A cluster file, or another source of batches.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(super) struct Source {
    /// When it was last applied.
    pub revision: Revision,
    /// All that it has listed, and that still exist.
    pub resources: OrdSet<ResourceKey>,
}

/// The stored QoS data. It is not part of any resource, so it changes no etag and causes no event.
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

/// The previous owner of a quarantined identity.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Former {
    /// The adapter's resource name, such as `profiles/web-1/vnics/eth0`.
    pub adapter: String,
    pub id: AdapterId,
    /// Whether the identity was the adapter's WWNN.
    pub node: bool,
    /// The vHBA's SAN: see `rules::QUARANTINE_RECORDS_SAN`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub san: Option<Name>,
}

/// The stored response to an accepted command that had a request ID.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Answer {
    pub request_id: RequestId,
    /// The digest of the request, to detect reuse of the ID for a different request.
    pub intent: u64,
    pub touched: Vec<(ResourceKey, Change)>,
}

/// One line of the audit trail: an accepted command that changed something.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AuditEntry {
    pub revision: Revision,
    pub at: UnixMillis,
    /// The requester.
    pub actor: String,
    /// For example `bind profiles/web-1 to s1`.
    pub summary: String,
    /// The resource that the request named, for example `profiles/web-1`.
    pub resource: String,
    /// For example `1 created, 3 updated`.
    pub outcome: String,
    /// The fields that an update changed, for example `mtu`, or the resources that a batch changed.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub changed_fields: Vec<String>,
}
