//! Many changes in one commit.

use std::collections::BTreeSet;
use std::sync::Arc;

use prost::Message;
use tonic::{Request, Response, Status};
use twinrail_proto::domain::{ResourceKey, ResourceKind, Revision, Role};
use twinrail_proto::grpc::convert::Path;
use twinrail_proto::grpc::v1::configuration_change::Change;
use twinrail_proto::grpc::v1::kept_resource::Cause;
use twinrail_proto::grpc::v1::{self, ApplyConfigurationRequest, ApplyConfigurationResponse};
use twinrail_raft_store::state::{Applied, Batch, Event, Kept, Operation, State};

use crate::api::batch::{self, KINDS, read_key};
use crate::api::call::{ChangeHead, Head, Reply};
use crate::api::host_names::look_up_ports;
use crate::api::permissions::{ADMINS, roles_of};
use crate::api::resource::checked;
use crate::api::{Api, status};
use crate::cluster::calls::leader::digest;
use crate::control::inspection::{Checked, bounded, warning};
use crate::raft::calls::Intent;

#[tonic::async_trait]
impl v1::configuration_service_server::ConfigurationService for Api {
    async fn apply_configuration(
        &self,
        request: Request<ApplyConfigurationRequest>,
    ) -> Reply<ApplyConfigurationResponse> {
        let (head, mut request) = Head::split(request);
        let head = head.change(request.request_id.clone(), request.validate_only).forced(request.force);
        let head = head.asking(digest(&request.encode_to_vec()));
        for (index, change) in request.changes.iter_mut().enumerate() {
            let san = match &mut change.change {
                Some(Change::CreateSan(request)) => &mut request.san,
                Some(Change::UpdateSan(request)) => &mut request.san,
                _ => continue,
            };
            let in_change = |refusal| status::of_part(&format!("changes[{index}]"), refusal);
            *san = look_up_ports(san.take()).await.map_err(in_change)?;
        }
        let request = Arc::new(request);
        loop {
            match self.try_to_apply(&head, &request).await {
                // The masks are merged again with the newer resources.
                Err(refusal) if request.planned_revision == 0 && head.may_plan_again(&refusal) => {}
                answer => return answer.map(Response::new),
            }
        }
    }
}

impl Api {
    async fn try_to_apply(
        &self,
        head: &ChangeHead,
        request: &Arc<ApplyConfigurationRequest>,
    ) -> Result<ApplyConfigurationResponse, Status> {
        let state = self.read(head.head(), false).await?;
        if head.answered(&state).is_some() {
            let outcome = head.outcome(self.change(head, Intent::Apply(Operation::RepeatAnswer)).await?);
            return Ok(ApplyConfigurationResponse { outcome: Some(outcome), kept: Vec::new() });
        }
        let conversion = {
            let (state, request) = (state.clone(), request.clone());
            tokio::task::spawn_blocking(move || batch::convert(&state, &request.changes))
        };
        let (changes, mut needs) = conversion.await.map_err(|error| status::internal(error.to_string()))??;
        let prune = request.prune.then(|| self.prunable_kinds(head.head(), &mut needs));
        let batch = Batch { changes: Vec::new(), source: request.source.clone(), listed: read_listed(request)?, prune };
        let mut checked = if changes.is_empty() && !state.is_changed_by_source(&batch, request.validate_only) {
            Checked { applied: Applied { revision: state.revision(), ..Applied::default() }, ..Checked::default() }
        } else {
            needs.insert(ADMINS);
            let planned = Some(Revision(request.planned_revision)).filter(|revision| revision.0 > 0);
            let premise = state.unchanged_since(planned.unwrap_or(state.revision()).min(state.revision()));
            let head = head.clone().also_requiring(needs).assuming(premise);
            self.audit_denial(head.head(), "ConfigurationService/ApplyConfiguration").await;
            self.change(&head, Intent::Apply(Operation::ApplyBatch(Box::new(Batch { changes, ..batch.clone() }))))
                .await?
        };
        checked.warnings.extend(contested(&state, &batch, &checked.applied));
        let kept = request.prune.then(|| state.kept_by(&batch, &checked.applied.events));
        let kept = kept.into_iter().flatten().map(write_kept).collect();
        Ok(ApplyConfigurationResponse { outcome: Some(head.outcome(checked)), kept })
    }

    /// The kinds that the caller may delete. Their roles are added to `needs`, so that the leader checks them again.
    fn prunable_kinds(&self, head: &Head, needs: &mut BTreeSet<&'static [Role]>) -> BTreeSet<ResourceKind> {
        let mut kinds = BTreeSet::new();
        for (kind, noun) in KINDS {
            let roles = roles_of("Delete", noun);
            if head.clone().requiring(roles).permit().is_none_or(|permit| self.cluster.permits(permit).is_ok()) {
                kinds.insert(kind);
                needs.insert(roles);
            }
        }
        kinds
    }
}

/// The warnings about the changed resources that another source lists too.
fn contested(state: &State, batch: &Batch, applied: &Applied) -> Vec<v1::Disruption> {
    let warn = |Event { key, .. }: &Event| {
        let source =
            state.other_source(batch, key).filter(|_| batch.source.is_empty() || batch.listed.contains(key))?;
        let text = format!("{key} was also applied from {source}, whose next run may undo this change");
        Some(warning(key.to_string(), v1::Reason::OtherSource, text))
    };
    bounded(applied.events.iter().filter_map(warn).collect())
}

fn read_listed(request: &ApplyConfigurationRequest) -> Result<BTreeSet<ResourceKey>, Status> {
    checked(|problems| {
        let at = Path::Root("listed");
        if request.prune && request.listed.is_empty() {
            problems.add(&at, "is empty, so pruning would delete all resources of the source");
        }
        request.listed.iter().enumerate().map(|(index, name)| read_key(name, &at.index(index), problems)).collect()
    })
}

fn write_kept((key, cause): (ResourceKey, Kept)) -> v1::KeptResource {
    let (cause, source) = match cause {
        Kept::OtherSource(source) => (Cause::OtherSource, source),
        Kept::InUse => (Cause::InUse, String::new()),
        Kept::NoSource => (Cause::NoSource, String::new()),
        Kept::NotPermitted => (Cause::NotPermitted, String::new()),
    };
    v1::KeptResource { name: key.to_string(), cause: cause.into(), source }
}
