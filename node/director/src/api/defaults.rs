//! What a request may omit. An adapter that names no LAN, SAN or pool gets the only one that the cluster has, and a new
//! profile restarts its service.

use std::any::Any;

use tonic::Status;
use twinrail_proto::domain::{MAX_ADAPTERS_PER_PROFILE, Name, OnFailure, PoolRanges, ResourceKind};
use twinrail_proto::grpc::convert::reference;
use twinrail_proto::grpc::v1::{self, vhba::WwnSource, vnic::MacSource};
use twinrail_raft_store::state::{Operation, ProfileSpec, Rejection, State};

use super::call::Head;
use super::{Api, status};
use crate::raft::calls::CallError;

/// Resource names. Each is empty unless the cluster has exactly one resource of its kind.
pub(super) struct Defaults {
    lan: String,
    san: String,
    mac_pool: String,
    wwn_pool: String,
}

impl Api {
    /// Completes a profile, a template or an adapter, and leaves other messages alone.
    pub(super) async fn with_defaults<M: Any + Default>(&self, head: &Head, message: Option<M>) -> Result<M, Status> {
        let mut message = message.unwrap_or_default();
        check_adapter_count(&message)?;
        // A complete request needs no read with the quorum.
        if Defaults::are_needed(&message) {
            Defaults::of(&*self.read(head, false).await?, &[]).complete(&mut message);
        }
        Ok(message)
    }

    /// A profile that does not choose `on_failure` takes it from a template that does, and otherwise restarts.
    pub(super) async fn restart_by_default(&self, head: &Head, spec: &mut ProfileSpec) -> Result<(), Status> {
        let inherits = match spec.template.as_ref().filter(|_| !spec.listed_only) {
            Some(name) => {
                let state = self.read(head, false).await?;
                state.templates().get(name).is_some_and(|template| template.value.sets_on_failure())
            }
            None => false,
        };
        if !inherits {
            spec.application.settings.on_failure = OnFailure::Restart;
        }
        Ok(())
    }
}

/// Runs before the defaults and the conversion, each of which multiplies the size of a request.
pub(super) fn check_adapter_count(message: &dyn Any) -> Result<(), Status> {
    let of_profile = message.downcast_ref::<v1::Profile>().map(|it| ("profile", it.vnics.len() + it.vhbas.len()));
    let of_template = message.downcast_ref::<v1::Template>().map(|it| ("template", it.vnics.len() + it.vhbas.len()));
    let limit = MAX_ADAPTERS_PER_PROFILE;
    let Some((noun, _)) = of_profile.or(of_template).filter(|(_, count)| *count > limit) else { return Ok(()) };
    let rejection = Rejection::LimitReached { field: None, what: format!("adapters of a {noun}"), limit };
    Err(status::of_call(CallError::Rejected(rejection)))
}

/// For a new template. An updating one leaves the choice to each profile, which could not change what it sets.
pub(super) fn restart_in_copies(message: &mut dyn Any) {
    if let Some(template) = message.downcast_mut::<v1::Template>()
        && template.on_failure == i32::from(v1::OnFailure::Unspecified)
        && template.mode() != v1::TemplateMode::Updating
    {
        template.set_on_failure(v1::OnFailure::Restart);
    }
}

impl Defaults {
    pub fn are_needed(message: &dyn Any) -> bool {
        if let Some(profile) = message.downcast_ref::<v1::Profile>() {
            profile.vnics.values().any(|vnic| Self::are_needed(vnic))
                || profile.vhbas.values().any(|vhba| Self::are_needed(vhba))
        } else if let Some(template) = message.downcast_ref::<v1::Template>() {
            template.vnics.values().any(|vnic| vnic.lan.is_empty() || vnic.mac_pool.is_empty())
                || template.vhbas.values().any(|vhba| vhba.san.is_empty() || vhba.wwn_pool.is_empty())
        } else if let Some(vnic) = message.downcast_ref::<v1::Vnic>() {
            vnic.lan.is_empty() || vnic.mac_source.is_none()
        } else {
            message.downcast_ref::<v1::Vhba>().is_some_and(|vhba| vhba.san.is_empty() || vhba.wwn_source.is_none())
        }
    }

    /// The resources that the `operations` create count too.
    pub fn of(state: &State, operations: &[Operation]) -> Self {
        let mut lans = Vec::from_iter(state.lans().keys());
        let mut sans = Vec::from_iter(state.sans().keys());
        let mut pools = Vec::from_iter(state.pools().values().map(|stored| &stored.value));
        for operation in operations {
            match operation {
                Operation::CreateLan(lan) => lans.push(&lan.name),
                Operation::CreateSan(san) => sans.push(&san.name),
                Operation::CreatePool(pool) => pools.push(pool),
                _ => {}
            }
        }
        let pool = |holds: fn(&PoolRanges) -> bool| {
            only(ResourceKind::Pool, pools.iter().filter(|pool| holds(&pool.ranges)).map(|pool| &pool.name))
        };
        Self {
            lan: only(ResourceKind::Lan, lans.into_iter()),
            san: only(ResourceKind::San, sans.into_iter()),
            mac_pool: pool(|ranges| matches!(ranges, PoolRanges::Mac(_))),
            wwn_pool: pool(|ranges| matches!(ranges, PoolRanges::Wwn(_))),
        }
    }

    pub fn complete(&self, message: &mut dyn Any) {
        if let Some(profile) = message.downcast_mut::<v1::Profile>() {
            profile.vnics.values_mut().for_each(|vnic| self.complete(vnic));
            profile.vhbas.values_mut().for_each(|vhba| self.complete(vhba));
        } else if let Some(template) = message.downcast_mut::<v1::Template>() {
            for vnic in template.vnics.values_mut() {
                fill(&mut vnic.lan, &self.lan);
                fill(&mut vnic.mac_pool, &self.mac_pool);
            }
            for vhba in template.vhbas.values_mut() {
                fill(&mut vhba.san, &self.san);
                fill(&mut vhba.wwn_pool, &self.wwn_pool);
            }
        } else if let Some(vnic) = message.downcast_mut::<v1::Vnic>() {
            fill(&mut vnic.lan, &self.lan);
            if !self.mac_pool.is_empty() {
                vnic.mac_source.get_or_insert_with(|| MacSource::MacPool(self.mac_pool.clone()));
            }
        } else if let Some(vhba) = message.downcast_mut::<v1::Vhba>() {
            fill(&mut vhba.san, &self.san);
            if !self.wwn_pool.is_empty() {
                vhba.wwn_source.get_or_insert_with(|| WwnSource::WwnPool(self.wwn_pool.clone()));
            }
        }
    }
}

fn only<'a>(kind: ResourceKind, mut names: impl Iterator<Item = &'a Name>) -> String {
    reference(kind, names.next().filter(|_| names.next().is_none()))
}

fn fill(field: &mut String, default: &str) {
    if field.is_empty() {
        field.push_str(default);
    }
}
