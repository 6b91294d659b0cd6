//! The replicated state of the cluster, and the only way to change it.
//!
//! ```text
//!   Command ──▶ operations on a Draft ──▶ Changes ──commit──▶ Record (stored, replicated)
//!                        │                   │                   └─▶ Index (derived)
//!                        ▼                   ▼
//!                    Rejection      events and effects
//! ```
//!
//! [`State::apply`] is a pure and deterministic function of the state and a [`Command`]: time and randomness are inside
//! the command. What it guarantees:
//!
//! * A rejection changes nothing, not even the clock: operations work on a draft, which is dropped.
//! * The same commands in the same order give equal states, also across a snapshot; [`State::hash`] compares them.
//! * [`State::validate`] states the invariants, and holds after every command.
//! * A clone shares almost everything with its original, and a change copies only what it touches.
//! * Everything is bounded; [`limits`] names the bounds.

mod answers;
mod apply;
mod audit;
mod bandwidth;
mod batch;
pub(crate) mod branch;
mod ca_change;
mod ca_rotation;
mod cluster_stop;
mod command;
pub mod compatibility;
mod digest;
mod disks;
mod draft;
mod effects;
mod former;
mod grace;
mod identity;
mod index;
mod invariants;
pub mod limits;
mod move_step;
mod operations;
mod outcome;
mod pool_history;
mod pool_usage;
mod premises;
mod problems;
mod record;
mod references;
mod rejection;
mod restored;
mod shared;
mod sources;
mod specs;
mod storage;
mod storage_change;
mod storage_record;
mod stored_resource;
mod task_change;
mod tasks;
mod time;
mod vocabulary;

use std::net::IpAddr;
use std::time::Duration;

use imbl::OrdMap;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use twinrail_proto::domain::{
    AccessList, Adapter, AdapterId, ApiToken, Director, FailoverReceipt, KeyId, Lan, MacAddress, Name, Pool, Profile,
    QosPolicy, Revision, San, Server, Template, Timing, UnixMillis, User, Wwn,
};

pub use bandwidth::{Link, LinkLoad, LinkSpeeds, reservable};
pub use ca_change::CaChange;
pub use cluster_stop::ClusterStop;
pub use command::{Batch, Command, Operation, ServiceAction};
pub use compatibility::{Vocabulary, rules};
pub use disks::LunRefusal;
pub use invariants::Violation;
pub use move_step::MoveStep;
pub use outcome::{Applied, Audience, Change, Effect, Event, Outcome};
pub use pool_usage::PoolUsage;
pub use record::{AuditEntry, Branch, Former, FormerGrace, RequestId, Table, Versioned};
pub use rejection::{Rejection, RejectionKind, Unfitness};
pub use shared::Shared;
pub use sources::Kept;
pub use specs::{Premise, ProfileSpec, VhbaSpec, VnicSpec};
pub use storage_change::{CloneSpec, JobStep, StepResult, StorageChange, UnknownVolume};
pub use task_change::TaskChange;

use index::Index;
use record::Record;

/// How long the previous timing still counts after a change: one hour, while a lease lasts at most a minute.
const HEED_FORMER_TIMING: UnixMillis = 3_600_000;

/// Longer than a restart of an agent or the failover of a switch.
const DEFAULT_SERVER_LOST_AFTER: Duration = Duration::from_secs(10);

/// A change of this many profiles takes a few milliseconds.
const MANY_PROFILES: usize = 64;

/// The replicated state of one cluster. Only the record is serialised; the index is rebuilt on load.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct State {
    record: Record,
    index: Index,
}

macro_rules! tables {
    ($($table:ident: $type:ty),*) => {
        $(pub fn $table(&self) -> &Table<$type> {
            &self.record.$table
        })*
    };
}

impl State {
    tables!(
        directors: Director, servers: Server, lans: Lan, sans: San, pools: Pool, qos_policies: QosPolicy,
        templates: Template, profiles: Profile, failovers: FailoverReceipt, users: User, access_lists: AccessList
    );

    /// The cluster's name, or `None` before it is bootstrapped.
    pub fn cluster(&self) -> Option<&str> {
        self.record.cluster.as_ref().map(Name::as_str)
    }

    /// The bootstrap time, which distinguishes clusters of the same name.
    pub fn founded_at(&self) -> Option<UnixMillis> {
        self.record.founded_at
    }

    /// The IDs of present and removed directors.
    pub fn director_ids(&self) -> impl Iterator<Item = u64> {
        self.directors().values().map(|it| &it.value.id).chain(&self.record.retired_directors).map(|it| it.0)
    }

    /// The revision of the last accepted command.
    pub fn revision(&self) -> Revision {
        self.record.revision
    }

    /// The state's current time: the latest time of any accepted command.
    pub fn last_at(&self) -> UnixMillis {
        self.record.last_at
    }

    /// The highest vocabulary that the operator has allowed. All directors have it, including unreachable ones.
    pub fn level(&self) -> Vocabulary {
        self.record.level.map_or(Vocabulary::RELEASE_0_2, Vocabulary)
    }

    /// The cluster-wide timing. If `None`, each machine uses its configuration file.
    pub fn timing(&self) -> Option<Timing> {
        self.record.timing.map(|it| it.now)
    }

    /// How long all directors must have lost a server before its profiles move to a spare.
    pub fn server_lost_after(&self) -> Duration {
        self.record.server_lost_after_ms.map_or(DEFAULT_SERVER_LOST_AFTER, Duration::from_millis)
    }

    /// The previous timing, which a disconnected machine may still use. It expires long after the longest lease.
    pub fn former_timing(&self) -> Option<Timing> {
        let recent =
            self.record.timing.filter(|it| self.record.last_at < it.changed_at.saturating_add(HEED_FORMER_TIMING));
        recent?.before
    }

    /// The audit trail, newest last. The oldest entries are dropped.
    pub fn audit(&self) -> impl DoubleEndedIterator<Item = &AuditEntry> + ExactSizeIterator {
        self.record.audit.iter().map(|entry| &**entry)
    }

    /// Released MACs, each with the end of its quarantine. Expired entries stay listed until the next accepted command.
    pub fn quarantined_macs(&self) -> &OrdMap<MacAddress, UnixMillis> {
        &self.record.quarantined_macs
    }

    /// See [`Self::quarantined_macs`].
    pub fn quarantined_wwns(&self) -> &OrdMap<Wwn, UnixMillis> {
        &self.record.quarantined_wwns
    }

    /// Looks up an adapter and its profile by the ID that rail messages use.
    pub fn adapter(&self, id: AdapterId) -> Option<(&Profile, Adapter<'_>)> {
        let profile = &self.record.profiles.get(self.index.adapters.get(&id)?)?.value;
        let adapter = profile.adapters().find(|adapter| adapter.id == id)?;
        Some((profile, adapter))
    }

    /// The server whose machine has this name in its configuration file: the current name, or the one before a rename.
    pub fn server_called(&self, name: &Name) -> Option<&Server> {
        let named = self.servers().get(name);
        named
            .or_else(|| self.servers().values().find(|it| it.value.renamed_from.as_ref() == Some(name)))
            .map(|it| &it.value)
    }

    /// The director on the same machine as this server.
    pub fn director_beside(&self, server: &Name) -> Option<&Director> {
        let mut directors = self.directors().values().map(|stored| &stored.value);
        directors.find(|director| director.server.as_ref() == Some(server))
    }

    /// The user who has this key. `name` comes from the certificate and is only a hint: the user may have been renamed.
    pub fn user_with(&self, key: KeyId, name: &Name) -> Option<&User> {
        let named = self.users().get(name).into_iter();
        named.chain(self.users().values()).map(|it| &it.value).find(|it| it.key == Some(key))
    }

    /// The API token with this hash, with its user and its name.
    pub fn api_token(&self, hash: KeyId) -> Option<(&User, (&Name, &ApiToken))> {
        self.users().values().find_map(|user| Some((&user.value, user.value.token_with(hash)?)))
    }

    /// Whether this key belonged to a deleted server or a forgotten machine.
    pub fn is_revoked(&self, key: KeyId) -> bool {
        self.record.revoked_keys.contains(&key)
    }

    /// The profiles bound to this server, including those being released but not those moving to it.
    pub fn profiles_on(&self, server: &Name) -> impl Iterator<Item = &Profile> {
        self.occupants(server).filter(move |it| it.binding.as_ref().is_some_and(|it| it.server == *server))
    }

    /// The profiles whose live move has this server as its target.
    pub fn profiles_prepared_on(&self, server: &Name) -> impl Iterator<Item = &Profile> {
        self.occupants(server).filter(move |it| it.prepared().is_some_and(|it| it.server == *server))
    }

    /// The profiles that were created from this template.
    pub fn members_of(&self, template: &Name) -> impl Iterator<Item = &Name> {
        self.index.members.get(template).into_iter().flatten()
    }

    /// The profiles that have a route through this gateway, on any LAN.
    pub fn routing_through(&self, gateway: IpAddr) -> impl Iterator<Item = &Profile> {
        self.index.gateways.get(&gateway).into_iter().flatten().map(|name| &self.record.profiles[name].value)
    }

    /// Whether the operation may change so many profiles that it must not run on a thread that renews leases.
    pub fn is_wide(&self, operation: &Operation) -> bool {
        match operation {
            Operation::TakeBack { operation, .. } => self.is_wide(operation),
            Operation::UpdateTemplate { template, .. } => self.members_of(&template.name).nth(MANY_PROFILES).is_some(),
            Operation::ApplyBatch(batch) => batch.changes.len() + self.profiles().len() > MANY_PROFILES,
            Operation::Rename { .. } | Operation::Finalize { .. } => self.profiles().len() > MANY_PROFILES,
            _ => false,
        }
    }

    fn occupants(&self, server: &Name) -> impl Iterator<Item = &Profile> {
        let names = self.index.occupants.get(server).into_iter().flatten();
        names.filter_map(|name| self.record.profiles.get(name)).map(|versioned| &versioned.value)
    }

    /// Equal on all directors that have applied the same commands.
    pub fn hash(&self) -> u64 {
        digest::digest(&self.record)
    }
}

impl Serialize for State {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.record.serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for State {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let record = Record::deserialize(deserializer)?;
        let index = Index::build(&record);
        Ok(Self { record, index })
    }
}
