//! The rotation of the CA: its request and its status.

use tonic::Status;
use twinrail_proto::domain::{CaStep, ResourceKind};
use twinrail_proto::grpc::convert::{resource_name, timestamp};
use twinrail_proto::grpc::v1;
use twinrail_raft_store::state::{CaChange, Operation, State};

use super::call::Head;
use super::{Api, status};
use crate::raft::calls::Intent;

impl Api {
    pub(crate) async fn request_ca_rotation(
        &self,
        head: Head,
        request: v1::RotateCaRequest,
    ) -> Result<v1::Outcome, Status> {
        let v1::RotateCaRequest { ca_pem, force, cancel, request_id, validate_only } = request;
        let head = head.change(request_id, validate_only);
        let is_repeated = head.answered(&*self.read(head.head(), false).await?).is_some();
        // A retry must not begin a second rotation, whose CA would be another one.
        let head = head.asking(u64::from(force) | u64::from(cancel) << 1);
        let apply = |operation| self.change(&head, Intent::Apply(operation));
        let applied = match (is_repeated, cancel) {
            (true, _) => apply(Operation::RepeatAnswer).await,
            (false, true) => apply(Operation::ChangeCa(CaChange::Cancel)).await,
            (false, false) => {
                let begin = |fingerprint| apply(Operation::ChangeCa(CaChange::Begin { fingerprint, force }));
                self.cluster.with_new_ca(&ca_pem, validate_only, begin).await.map_err(status::of_call)?
            }
        };
        Ok(head.outcome(applied?))
    }
}

pub(super) fn write_ca_rotation(state: &State) -> Option<v1::CaRotation> {
    let rotation = state.last_ca_rotation()?;
    let step = match rotation.step {
        _ if rotation.finished.is_some() => v1::CaRotationStep::Done,
        CaStep::Trust => v1::CaRotationStep::Trust,
        CaStep::Reissue => v1::CaRotationStep::Reissue,
        CaStep::Switch => v1::CaRotationStep::Switch,
        CaStep::Retire => v1::CaRotationStep::Retire,
    };
    Some(v1::CaRotation {
        fingerprint: rotation.fingerprint.clone(),
        step: step.into(),
        waiting_for: state.awaited_by_ca_rotation().iter().map(|(name, _)| name.to_string()).collect(),
        locked_out: state.locked_out_by_ca_rotation().iter().map(ToString::to_string).collect(),
        removed_directors: rotation
            .removed_directors
            .iter()
            .map(|name| resource_name(ResourceKind::Director, name))
            .collect(),
        start_time: Some(timestamp(rotation.started)),
        end_time: rotation.finished.map(timestamp),
    })
}
