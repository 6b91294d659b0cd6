//! Several operations that are checked on one draft, and committed together.

use twinrail_proto::domain::{AdapterKind, Name, ResourceKey, ResourceKind};

use super::draft::adapter_path;
use super::{Batch, Operation};

/// The order of the operations of a batch: each finds what it refers to.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Stage {
    Pools,
    AccessLists,
    Independent,
    Templates,
    NewProfiles,
    RemovedAdapters,
    ChangedAdapters,
    NewAdapters,
    Addresses,
    Applications,
    Deployments,
    Deletions,
}

impl Operation {
    /// The operations of a batch, or else this one.
    pub fn parts(&self) -> &[Self] {
        self.batch().map_or(std::slice::from_ref(self), |batch| &batch.changes)
    }

    pub fn batch(&self) -> Option<&Batch> {
        match self {
            Self::ApplyBatch(batch) => Some(batch),
            Self::TakeBack { operation, .. } => operation.batch(),
            _ => None,
        }
    }

    /// With the resource name of what it changes. `None`: it cannot be part of a batch.
    pub(super) fn stage(&self) -> Option<(Stage, String)> {
        use {AdapterKind::*, Operation::*};
        let key = |kind, name: &Name| ResourceKey { kind, name: name.clone() }.to_string();
        Some(match self {
            CreatePool(pool) | UpdatePool { pool, .. } => (Stage::Pools, key(ResourceKind::Pool, &pool.name)),
            CreateAccessList(list) | UpdateAccessList { list, .. } => {
                (Stage::AccessLists, key(ResourceKind::AccessList, &list.name))
            }
            CreateLan(lan) | UpdateLan { lan, .. } => (Stage::Independent, key(ResourceKind::Lan, &lan.name)),
            CreateSan(san) | UpdateSan { san, .. } => (Stage::Independent, key(ResourceKind::San, &san.name)),
            CreateQosPolicy(policy) | UpdateQosPolicy { policy, .. } => {
                (Stage::Independent, key(ResourceKind::QosPolicy, &policy.name))
            }
            UpdateServer { server, .. } => (Stage::Independent, key(ResourceKind::Server, &server.name)),
            CreateTemplate(template) | UpdateTemplate { template, .. } => {
                (Stage::Templates, key(ResourceKind::Template, &template.name))
            }
            CreateProfile { name, .. } => (Stage::NewProfiles, key(ResourceKind::Profile, name)),
            DeleteVnic { profile, name, .. } => (Stage::RemovedAdapters, adapter_path(profile, Vnic, name)),
            DeleteVhba { profile, name, .. } => (Stage::RemovedAdapters, adapter_path(profile, Vhba, name)),
            UpdateVnic { profile, name, .. } => (Stage::ChangedAdapters, adapter_path(profile, Vnic, name)),
            UpdateVhba { profile, name, .. } => (Stage::ChangedAdapters, adapter_path(profile, Vhba, name)),
            CreateVnic { profile, name, .. } => (Stage::NewAdapters, adapter_path(profile, Vnic, name)),
            CreateVhba { profile, name, .. } => (Stage::NewAdapters, adapter_path(profile, Vhba, name)),
            SetVnicAddresses { profile, name, .. } => (Stage::Addresses, adapter_path(profile, Vnic, name)),
            UpdateProfile { name, .. } => (Stage::Applications, key(ResourceKind::Profile, name)),
            BindProfile { profile, .. } => (Stage::Deployments, key(ResourceKind::Profile, profile)),
            Delete { key, .. } if is_configuration(key.kind) => (Stage::Deletions, key.to_string()),
            _ => return None,
        })
    }
}

/// Whether a source can list, and a batch can delete, resources of this kind.
pub(super) fn is_configuration(kind: ResourceKind) -> bool {
    use ResourceKind::*;
    matches!(kind, Lan | San | Pool | QosPolicy | AccessList | Template | Profile)
}
