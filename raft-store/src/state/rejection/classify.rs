//! The classification of rejections for programs: a kind, a reason unique to each variant, and, where they apply, the
//! request's wrong field and the conflicting resource.

use serde::{Deserialize, Serialize};
use twinrail_proto::domain::{Name, ResourceKey, ResourceKind};

use super::Rejection;

/// The class of a rejection, which tells the caller what to do. It becomes the gRPC status code.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum RejectionKind {
    NotFound,
    AlreadyExists,
    InvalidArgument,
    /// The caller must change something else first.
    FailedPrecondition,
    /// The request was based on an older state: read again and retry.
    Aborted,
    ResourceExhausted,
    PermissionDenied,
}

impl Rejection {
    pub fn kind(&self) -> RejectionKind {
        self.classified().0
    }

    /// A stable code for programs (`google.rpc.ErrorInfo.reason`).
    pub fn reason(&self) -> &'static str {
        self.classified().1
    }

    fn classified(&self) -> (RejectionKind, &'static str) {
        use RejectionKind::*;
        match self {
            Self::RequestIdMalformed { .. } => (InvalidArgument, "REQUEST_ID_MALFORMED"),
            Self::RequestIdReused { .. } => (InvalidArgument, "REQUEST_ID_REUSED"),
            Self::NotRemembered { .. } => (Aborted, "REQUEST_NOT_REMEMBERED"),
            Self::OtherCluster { .. } => (FailedPrecondition, "OTHER_CLUSTER"),
            Self::Invalid { .. } => (InvalidArgument, "INVALID_VALUE"),
            Self::NotFound { .. } => (NotFound, "RESOURCE_NOT_FOUND"),
            Self::AdapterNotFound { .. } => (NotFound, "ADAPTER_NOT_FOUND"),
            Self::AdapterGone { .. } => (NotFound, "ADAPTER_GONE"),
            Self::AlreadyExists { .. } => (AlreadyExists, "RESOURCE_EXISTS"),
            Self::AdapterExists { .. } => (AlreadyExists, "ADAPTER_EXISTS"),
            Self::DirectorIdTaken { .. } => (AlreadyExists, "DIRECTOR_ID_TAKEN"),
            Self::StaleEtag { .. } => (Aborted, "STALE_ETAG"),
            Self::PlanOutdated { .. } => (Aborted, "PLAN_OUTDATED"),
            Self::InBatch { cause, .. } => cause.classified(),
            Self::TimingChanged => (Aborted, "TIMING_CHANGED"),
            Self::StaleEpoch { .. } => (Aborted, "STALE_EPOCH"),
            Self::StaleRelease { .. } => (Aborted, "STALE_RELEASE"),
            Self::StaleMove { .. } => (Aborted, "STALE_MOVE"),
            Self::TaskRefused { .. } => (FailedPrecondition, "TASK_REFUSED"),
            Self::StorageNotFound { .. } => (NotFound, "RESOURCE_NOT_FOUND"),
            Self::StorageRefused { .. } => (FailedPrecondition, "STORAGE_REFUSED"),
            Self::MoveInProgress { .. } => (FailedPrecondition, "MOVE_IN_PROGRESS"),
            Self::LiveMovePrepared { .. } => (FailedPrecondition, "LIVE_MOVE_PREPARED"),
            Self::NotVm { .. } => (FailedPrecondition, "NOT_A_VM"),
            Self::VmDeployed { .. } => (FailedPrecondition, "VM_DEPLOYED"),
            Self::SetByTemplate { .. } => (FailedPrecondition, "SET_BY_TEMPLATE"),
            Self::IdentityInUse { .. } => (AlreadyExists, "IDENTITY_IN_USE"),
            Self::IdentityResting { .. } => (FailedPrecondition, "IDENTITY_IN_QUARANTINE"),
            Self::PoolExhausted { .. } => (ResourceExhausted, "POOL_EXHAUSTED"),
            Self::WrongPoolKind { .. } => (InvalidArgument, "WRONG_POOL_KIND"),
            Self::PoolsOverlap { .. } => (InvalidArgument, "POOLS_OVERLAP"),
            Self::RangeInUse { .. } => (FailedPrecondition, "POOL_RANGE_IN_USE"),
            Self::QuarantineFull { .. } => (ResourceExhausted, "QUARANTINE_FULL"),
            Self::LimitReached { .. } => (ResourceExhausted, "LIMIT_REACHED"),
            Self::Referenced { .. } => (FailedPrecondition, "RESOURCE_IN_USE"),
            Self::NotAllowedOnNetwork { .. } => (FailedPrecondition, "NOT_ALLOWED_ON_NETWORK"),
            Self::AdaptersExcluded { .. } => (FailedPrecondition, "ADAPTERS_EXCLUDED"),
            Self::CaRotationRefused { .. } => (FailedPrecondition, "CA_ROTATION_REFUSED"),
            Self::RuledByTemplate { .. } => (FailedPrecondition, "RULED_BY_TEMPLATE"),
            Self::TemplateConflict { .. } => (FailedPrecondition, "TEMPLATE_CONFLICT"),
            Self::ModeFixed { .. } => (FailedPrecondition, "TEMPLATE_MODE_FIXED"),
            Self::Immutable { .. } => (InvalidArgument, "FIELD_IMMUTABLE"),
            Self::AlreadyBound { .. } => (FailedPrecondition, "PROFILE_ALREADY_BOUND"),
            Self::StillBound { .. } => (FailedPrecondition, "PROFILE_STILL_BOUND"),
            Self::NotBound { .. } => (FailedPrecondition, "PROFILE_NOT_BOUND"),
            Self::NothingPending { .. } => (FailedPrecondition, "NOTHING_PENDING"),
            Self::SameServer { .. } => (InvalidArgument, "SAME_SERVER"),
            Self::ServerIsSpare { .. } => (FailedPrecondition, "SERVER_IS_SPARE"),
            Self::ServerInMaintenance { .. } => (FailedPrecondition, "SERVER_IN_MAINTENANCE"),
            Self::ServerFull { .. } => (ResourceExhausted, "SERVER_FULL"),
            Self::BandwidthExceeded { .. } => (ResourceExhausted, "BANDWIDTH_EXCEEDED"),
            Self::DeviceNameTaken { .. } => (FailedPrecondition, "DEVICE_NAME_TAKEN"),
            Self::SubnetConflict { .. } => (FailedPrecondition, "SUBNET_CONFLICT"),
            Self::ServerClaimed { .. } => (PermissionDenied, "SERVER_CLAIMED"),
            Self::MachineForgotten { .. } => (PermissionDenied, "MACHINE_FORGOTTEN"),
            Self::KeyRevoked { .. } => (PermissionDenied, "KEY_REVOKED"),
            Self::TokenSpent { .. } => (PermissionDenied, "TOKEN_SPENT"),
            Self::FormerName { .. } => (AlreadyExists, "FORMER_NAME"),
            Self::StoreClaimed { .. } => (PermissionDenied, "DIRECTOR_CLAIMED"),
            Self::AddressTaken { .. } => (AlreadyExists, "ADDRESS_TAKEN"),
            Self::DirectorIsHome { .. } => (FailedPrecondition, "DIRECTOR_IS_HOME"),
            Self::DirectorHasGrace { .. } => (FailedPrecondition, "DIRECTOR_HAS_GRACE"),
            Self::LastCarrier { .. } => (FailedPrecondition, "LAST_DIRECTOR"),
            Self::UplinkInUse { .. } => (FailedPrecondition, "UPLINK_IN_USE"),
            Self::Unfit { .. } => (FailedPrecondition, "DIRECTOR_UNFIT"),
            Self::NamedTwice { .. } => (InvalidArgument, "ADAPTER_NAMED_TWICE"),
            Self::ForeignAdapter { .. } => (InvalidArgument, "FOREIGN_ADAPTER"),
            Self::HomeWithoutServer { .. } => (FailedPrecondition, "HOME_WITHOUT_SERVER"),
            Self::NotInReceipt { .. } => (InvalidArgument, "NOT_IN_RECEIPT"),
            Self::ReceiptMismatch { .. } => (InvalidArgument, "RECEIPT_MISMATCH"),
            Self::NotDeletable { .. } => (InvalidArgument, "NOT_DELETABLE"),
        }
    }

    /// The path of the request field that caused the rejection, if any: `profile.vnics[eth0].fixed_mac`.
    pub fn field(&self) -> Option<&str> {
        match self {
            Self::Invalid { field, .. }
            | Self::AdapterExists { field, .. }
            | Self::IdentityInUse { field, .. }
            | Self::IdentityResting { field, .. }
            | Self::PoolExhausted { field, .. }
            | Self::WrongPoolKind { field, .. }
            | Self::PoolsOverlap { field, .. }
            | Self::TemplateConflict { field, .. }
            | Self::Immutable { field, .. }
            | Self::AddressTaken { field, .. }
            | Self::UplinkInUse { field, .. } => Some(field),
            Self::NotFound { field, .. } | Self::LimitReached { field, .. } => field.as_deref(),
            Self::RequestIdMalformed { .. } | Self::RequestIdReused { .. } | Self::NotRemembered { .. } => {
                Some("request_id")
            }
            Self::StaleEtag { .. } => Some("etag"),
            Self::DirectorIdTaken { .. } => Some("director.id"),
            Self::OtherCluster { .. } => Some("cluster"),
            Self::TimingChanged => Some("cluster.timing"),
            Self::SameServer { .. } | Self::ServerIsSpare { .. } | Self::ServerFull { .. } => Some("server"),
            Self::RangeInUse { .. } => Some("pool.ranges"),
            Self::ModeFixed { .. } => Some("template.mode"),
            _ => None,
        }
    }

    /// The name of the missing or conflicting resource: `profiles/web-1`, `profiles/web-1/vnics/eth0`.
    pub fn resource(&self) -> Option<String> {
        match self {
            Self::NotFound { key, .. }
            | Self::AlreadyExists { key }
            | Self::StaleEtag { key, .. }
            | Self::PlanOutdated { key }
            | Self::Referenced { key, .. }
            | Self::NotAllowedOnNetwork { network: key, .. }
            | Self::Immutable { key, .. }
            | Self::AddressTaken { holder: key, .. }
            | Self::NotDeletable { key } => Some(key.to_string()),
            Self::AdapterNotFound { adapter }
            | Self::AdapterExists { adapter, .. }
            | Self::StaleEpoch { adapter, .. }
            | Self::RuledByTemplate { adapter, .. }
            | Self::TemplateConflict { adapter, .. }
            | Self::ForeignAdapter { adapter, .. }
            | Self::HomeWithoutServer { adapter } => Some(adapter.clone()),
            Self::InBatch { cause, .. } => cause.resource(),
            Self::BandwidthExceeded { load } => Some(load.link.machine().to_string()),
            Self::IdentityInUse { holder, .. } => Some(holder.clone()),
            other => other.owner().map(|(kind, name)| ResourceKey { kind, name: name.clone() }.to_string()),
        }
    }

    /// The resource of the variants that hold only a name, and imply its kind.
    fn owner(&self) -> Option<(ResourceKind, &Name)> {
        match self {
            Self::PoolExhausted { pool, .. } | Self::WrongPoolKind { pool, .. } | Self::RangeInUse { pool, .. } => {
                Some((ResourceKind::Pool, pool))
            }
            Self::PoolsOverlap { other, .. } => Some((ResourceKind::Pool, other)),
            Self::ModeFixed { template, .. } | Self::SetByTemplate { template, .. } => {
                Some((ResourceKind::Template, template))
            }
            Self::StaleRelease { profile, .. }
            | Self::AlreadyBound { profile, .. }
            | Self::StillBound { profile, .. }
            | Self::NotBound { profile }
            | Self::NothingPending { profile }
            | Self::StaleMove { profile }
            | Self::MoveInProgress { profile }
            | Self::LiveMovePrepared { profile, .. }
            | Self::NotVm { profile }
            | Self::VmDeployed { profile }
            | Self::SameServer { profile, .. } => Some((ResourceKind::Profile, profile)),
            Self::ServerIsSpare { server, .. }
            | Self::ServerInMaintenance { server, .. }
            | Self::ServerFull { server, .. }
            | Self::DeviceNameTaken { server, .. }
            | Self::SubnetConflict { server, .. }
            | Self::ServerClaimed { server }
            | Self::FormerName { server, .. }
            | Self::KeyRevoked { server }
            | Self::TokenSpent { server }
            | Self::MachineForgotten { server } => Some((ResourceKind::Server, server)),
            Self::StoreClaimed { director }
            | Self::DirectorIsHome { director, .. }
            | Self::LastCarrier { director }
            | Self::DirectorHasGrace { director }
            | Self::UplinkInUse { director, .. }
            | Self::Unfit { director, .. }
            | Self::DirectorIdTaken { holder: Some(director), .. } => Some((ResourceKind::Director, director)),
            Self::NotInReceipt { failover, .. } => Some((ResourceKind::Failover, failover)),
            _ => None,
        }
    }
}
