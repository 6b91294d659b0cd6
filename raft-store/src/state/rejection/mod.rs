//! Rejections of commands, one variant for each meaning. The text says what was wrong, where, and what to do.
//! `classify` sorts the variants for the API.

mod classify;

use std::net::IpAddr;
use std::num::NonZeroU64;

use serde::{Deserialize, Serialize};
use twinrail_proto::domain::{AdapterId, DirectorId, Epoch, Name, ResourceKey, Revision};

pub use classify::RejectionKind;

use super::LinkLoad;

/// `field` is the path in the request; `adapter` and `holder` are resource names, and `by` is a list of them.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
#[serde(rename_all = "snake_case")]
pub enum Rejection {
    #[error("the request ID {problem}; use 1 to 128 printable ASCII characters, preferably a UUID")]
    RequestIdMalformed { problem: String },
    #[error(
        "request ID '{request_id}' was used at revision {revision} for another operation; use a new ID for each \
         request"
    )]
    RequestIdReused { request_id: String, revision: Revision },
    #[error("no response is stored for request ID '{request_id}'; send the full request again")]
    NotRemembered { request_id: String },
    #[error("this cluster is '{present}', not '{asked}'; check the cluster name in the configuration")]
    OtherCluster { present: Name, asked: String },
    #[error("{field}: {problem}")]
    Invalid { field: String, problem: String },

    #[error("there is no {} '{}'{}", key.kind.noun(), key.name, named_by(field))]
    NotFound { key: ResourceKey, field: Option<String> },
    #[error("there is no adapter {adapter}")]
    AdapterNotFound { adapter: String },
    #[error("there is no adapter with ID {adapter}; it may have been deleted, so read the current state and retry")]
    AdapterGone { adapter: AdapterId },
    #[error("{} '{}' already exists; choose another name, or update it", key.kind.noun(), key.name)]
    AlreadyExists { key: ResourceKey },
    #[error("{adapter} already exists; choose another name, or update it")]
    AdapterExists { field: String, adapter: String },
    #[error("{}; choose an ID that has never been used", id_taken(*id, holder))]
    DirectorIdTaken { id: DirectorId, holder: Option<Name> },
    #[error(
        "{key} was modified: it is at revision {present}, but the request expected {seen}; read it again and retry"
    )]
    StaleEtag { key: ResourceKey, seen: Revision, present: Revision },
    #[error("{key} has changed since this change was planned; try again")]
    PlanOutdated { key: ResourceKey },
    /// Of one change in a batch.
    #[error("{resource}: {cause}")]
    InBatch { resource: String, cause: Box<Rejection> },
    #[error("the cluster's timing was modified concurrently; read it again and retry")]
    TimingChanged,
    #[error("{adapter} is at epoch {present}, but the request expected {seen}; read the current state and retry")]
    StaleEpoch { adapter: String, seen: Epoch, present: Epoch },
    #[error("cannot complete the release of profile '{profile}' by server '{from}': {problem}")]
    StaleRelease { profile: Name, from: Name, problem: String },

    #[error("{field}: {identity} belongs to {holder}; choose another address, or allocate one from a pool")]
    IdentityInUse { field: String, identity: String, holder: String },
    #[error(
        "{field}: {identity} was recently released and is in quarantine for another {seconds} s; wait, or choose \
         another address"
    )]
    IdentityResting { field: String, identity: String, seconds: u64 },
    #[error("{field}: pool '{pool}' is exhausted{}", exhausted_text(pool, *resting, *first_returns_in, *retired))]
    PoolExhausted {
        field: String,
        pool: Name,
        resting: usize,
        first_returns_in: Option<u64>,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        retired: Option<NonZeroU64>,
    },
    #[error("{field}: pool '{pool}' does not contain {wanted}; choose a pool that does")]
    WrongPoolKind { field: String, pool: Name, wanted: String },
    #[error("{field}: the range {range} overlaps pool '{other}'; pools of one kind must not overlap")]
    PoolsOverlap { field: String, range: String, other: Name },
    #[error("cannot remove the range containing {identity} from pool '{pool}': {holder} uses that address")]
    RangeInUse { pool: Name, identity: String, holder: String },
    #[error("cannot release more addresses: the quarantine is full ({limit} addresses); retry in {first_returns_in} s")]
    QuarantineFull { limit: usize, first_returns_in: u64 },
    #[error("too many {what}: at most {limit} are allowed; delete some first")]
    LimitReached { field: Option<String>, what: String, limit: usize },
    #[error("{key} is in use by {by}{}; remove those references first", and_others(*others))]
    Referenced { key: ResourceKey, by: String, others: usize },
    #[error(
        "{adapter} is not allowed on {} '{}': {problem}; change the adapter, or ask that network's administrator",
        network.kind.noun(), network.name
    )]
    NotAllowedOnNetwork { adapter: String, network: ResourceKey, problem: String },
    /// Each of `adapters` is followed by its problem.
    #[error("the change would exclude {}{}; change those adapters first", adapters.join(", "), and_others(*others))]
    AdaptersExcluded { adapters: Vec<String>, others: usize },
    #[error("{problem}")]
    CaRotationRefused { problem: String },

    #[error(
        "{adapter} is managed by the updating template '{template}'; change the template instead (renaming an adapter \
         in the template replaces it, with a new MAC or new WWNs)"
    )]
    RuledByTemplate { adapter: String, template: Name },
    #[error("{field}: {adapter} already exists and is not from template '{template}'; rename or delete one of the two")]
    TemplateConflict { field: String, adapter: String, template: Name },
    #[error(
        "cannot change template '{template}' to updating: profiles were already created from it ({profiles}); create a \
         new template"
    )]
    ModeFixed { template: Name, profiles: usize },
    #[error("{field} of {key} is {present} and cannot be changed")]
    Immutable { field: String, key: ResourceKey, present: String },

    #[error(
        "profile '{profile}' is already bound to server '{server}'; use `twinrail profile move` to change its server"
    )]
    AlreadyBound { profile: Name, server: Name },
    #[error("profile '{profile}' is bound to server '{server}'; undeploy it first")]
    StillBound { profile: Name, server: Name },
    #[error("profile '{profile}' is not bound to a server; deploy it first")]
    NotBound { profile: Name },
    #[error("profile '{profile}' has no pending move or undeployment; a release that has begun cannot be cancelled")]
    NothingPending { profile: Name },
    #[error("profile '{profile}' is not at this step of a move; read the current state and retry")]
    StaleMove { profile: Name },
    #[error("{problem}")]
    TaskRefused { problem: String },
    #[error("there is no {what}")]
    StorageNotFound { what: String },
    #[error("{problem}")]
    StorageRefused { problem: String },
    #[error("profile '{profile}' is still moving; retry when that move has ended")]
    MoveInProgress { profile: Name },
    #[error(
        "profile '{profile}' is prepared for a live move to server '{target}'; migrate the guest, or cancel that move first"
    )]
    LiveMovePrepared { profile: Name, target: Name },
    #[error("profile '{profile}' cannot move live, because it does not belong to a virtual machine")]
    NotVm { profile: Name },
    #[error(
        "profile '{profile}' is deployed; undeploy it before changing `vm`, or a virtual machine's name, adapter names or MACs"
    )]
    VmDeployed { profile: Name },
    #[error("{field} is set by the updating template '{template}'; change the template instead")]
    SetByTemplate { field: String, template: Name },
    #[error("profile '{profile}' is already on server '{server}'; choose another server")]
    SameServer { profile: Name, server: Name },
    #[error(
        "server '{server}' is a spare, reserved for replacing failed servers; deploy profile '{profile}' on another \
         server, then move it if needed"
    )]
    ServerIsSpare { profile: Name, server: Name },
    #[error("server '{server}' {}, or use `twinrail profile deploy`", unavailable_text(server, *is_evacuated))]
    ServerInMaintenance { server: Name, is_evacuated: bool },
    #[error(
        "server '{server}' would have {needed} adapters, but its limit is {limit}; choose another server or raise \
         the limit"
    )]
    ServerFull { server: Name, needed: usize, limit: usize },
    #[error("{load}; lower a guarantee, or move adapters to another machine")]
    BandwidthExceeded { load: LinkLoad },
    #[error(
        "server '{server}' would have two devices named '{name}': {first} and {second}; choose another server, or give \
         one another device name with `twinrail vnic update --device-name`. A deployed adapter keeps its device name \
         until its profile is moved or undeployed, and a renamed profile with mounts or a service keeps its former name"
    )]
    DeviceNameTaken { server: Name, name: Name, first: String, second: String },
    #[error(
        "connections on server '{server}' could reach the wrong network: {conflict}; give one of the profiles \
         --own-network, or choose another server"
    )]
    SubnetConflict { server: Name, conflict: String },
    #[error(
        "server '{server}' was claimed by another machine; to replace that machine, run `twinrail server update \
         {server} --forget-machine`"
    )]
    ServerClaimed { server: Name },
    #[error(
        "this machine was removed from server '{server}' with `--forget-machine`; configure a different `name`, or \
         start with an empty `state_dir` to attach as '{server}' again"
    )]
    MachineForgotten { server: Name },
    #[error(
        "this machine's key was revoked, or is another server's; join again with a token from `twinrail token create --server {server}`"
    )]
    KeyRevoked { server: Name },
    #[error(
        "this token was used before; create a new one with `twinrail token create --server {server}`. If a machine has \
         already joined under that name, first run `twinrail server update {server} --forget-machine`"
    )]
    TokenSpent { server: Name },
    #[error(
        "server '{server}' still has the name '{name}' in its configuration file; set `name = \"{server}\"` there and \
         restart its agent, or choose another name"
    )]
    FormerName { name: Name, server: Name },
    #[error("director '{director}' was claimed by another store; a new or reinstalled machine must join with a new ID")]
    StoreClaimed { director: Name },
    #[error("{field}: {address} belongs to {holder}; every machine needs a unique address on each rail")]
    AddressTaken { field: String, address: IpAddr, holder: ResourceKey },

    #[error("director '{director}' is the home of {adapter}{}; drain it first", and_others(*others))]
    DirectorIsHome { director: Name, adapter: String, others: usize },
    #[error("director '{director}' is the last one that is not a witness; add another one first")]
    LastCarrier { director: Name },
    #[error(
        "director '{director}' could keep serving profiles during their quorum grace; if it is running, drain it first, \
         and if it is powered off, run `twinrail director confirm-off {director}`"
    )]
    DirectorHasGrace { director: Name },
    #[error("{field}: director '{director}' is the home of {adapter}{} and needs its uplink; move those adapters first", and_others(*others))]
    UplinkInUse { field: String, director: Name, adapter: String, others: usize },
    #[error("director '{director}' cannot serve {adapter}: it {reason}; choose another director")]
    Unfit { director: Name, adapter: String, reason: Unfitness },
    #[error("the placement plan lists adapter {adapter} twice")]
    NamedTwice { adapter: AdapterId },
    #[error("the placement plan lists {adapter}, which is not in profile '{profile}'")]
    ForeignAdapter { adapter: String, profile: Name },
    #[error("cannot assign a home to {adapter}: it has no server; deploy its profile first")]
    HomeWithoutServer { adapter: String },
    #[error("failover '{failover}' has no record of adapter {adapter} moving to director '{director}'")]
    NotInReceipt { failover: Name, director: Name, adapter: AdapterId },
    #[error("the failover record lists adapter {adapter}, but the placement plan does not")]
    ReceiptMismatch { adapter: AdapterId },
    #[error(
        "cannot delete {key}: it is a record in the failover history; the oldest records are removed automatically"
    )]
    NotDeletable { key: ResourceKey },
}

impl Rejection {
    pub(super) fn in_change_of(self, resource: &str) -> Self {
        Self::InBatch { resource: resource.to_owned(), cause: Box::new(self) }
    }
}

/// Why a director cannot serve an adapter.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
#[serde(rename_all = "snake_case")]
pub enum Unfitness {
    #[error("is a witness")]
    Witness,
    #[error("is drained")]
    Drained,
    #[error("has no uplink to {network}")]
    NoUplink {
        #[serde(rename = "cloud")]
        network: ResourceKey,
    },
    #[error("is listed twice, or as a successor of itself")]
    ListedTwice,
}

fn named_by(field: &Option<String>) -> String {
    field.as_ref().map(|field| format!(" (referenced by {field})")).unwrap_or_default()
}

fn unavailable_text(server: &Name, is_evacuated: bool) -> String {
    match is_evacuated {
        true => format!("is evacuated; try again after `twinrail server refill {server}`"),
        false => format!("is in maintenance; try again after `twinrail server update {server} --no-maintenance`"),
    }
}

fn id_taken(id: DirectorId, holder: &Option<Name>) -> String {
    match holder {
        Some(holder) => format!("director id {id} belongs to director '{holder}'"),
        None => format!("director id {id} belonged to a director that was removed"),
    }
}

fn exhausted_text(pool: &Name, resting: usize, first_returns_in: Option<u64>, retired: Option<NonZeroU64>) -> String {
    match first_returns_in {
        Some(seconds) => format!(
            ": {resting} of its addresses are in quarantine, and the first becomes available in {seconds} s; add a range \
             to it"
        ),
        None if let Some(retired) = retired => format!(
            ": {retired} of its WWNs belonged to other vHBAs; add a range to it, or remove those from the arrays and run \
             `twinrail pool release {pool}`"
        ),
        None => ": all its addresses are in use; add a range to it".to_owned(),
    }
}

fn and_others(others: usize) -> String {
    match others {
        0 => String::new(),
        _ => format!(" and {others} more"),
    }
}
