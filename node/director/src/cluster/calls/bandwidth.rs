//! The director's part in the admission of guarantees: it records detected link speeds, and checks drains.
//!
//! Speeds are recorded only while a policy has a guarantee, so other clusters see no additional commands.

use std::time::Duration;

use tokio::time::Instant;
use twinrail_control::planned_change;
use twinrail_failover::placement;
use twinrail_proto::domain::{AdminState, Director, FailoverCause, Name};
use twinrail_proto::grpc::v1::{Disruption, Reason};
use twinrail_raft_store::state::{Operation, Rejection};

use super::cluster::Cluster;
use crate::cluster::core::{Core, SharedCore};
use crate::raft::calls::{CallError, Intent};

const RECORD_EVERY: Duration = Duration::from_secs(1);

pub(crate) async fn record_link_speeds(core: SharedCore) {
    loop {
        tokio::time::sleep(RECORD_EVERY).await;
        if let Some(update) = core.speed_update(None) {
            core.consensus.propose_when_all_can_read(update).await;
        }
    }
}

impl Core {
    /// The speeds that the leader must record, periodically or before it admits the `next` operation.
    pub fn speed_update(&self, next: Option<&Operation>) -> Option<Operation> {
        let state = self.consensus.leads().then(|| self.state.read())?;
        let adds_guarantee = |operation: &Operation| match operation {
            Operation::CreateQosPolicy(policy) => Some(policy.min_mbps > 0),
            Operation::UpdateQosPolicy { policy, .. } | Operation::UpdateQosRates { policy, .. } => {
                Some(policy.min_mbps > 0 && state.qos_policies().get(&policy.name).is_some_and(|it| it.value.enforced))
            }
            Operation::EnforceQosPolicies => Some(true),
            // The target may have attached since the last periodic update.
            Operation::BindProfile { .. } | Operation::ReleaseProfile { .. } => Some(false),
            _ => None,
        };
        let adds_guarantee = next.map_or(Some(false), |next| next.parts().iter().filter_map(adds_guarantee).max())?;
        (adds_guarantee || state.has_guarantees()).then(|| state.speed_update(|it| self.reports.detected_speed(it)))?
    }

    /// Previews the moves of a drain as if the operator had requested each of them.
    fn preview_drain(&self, director: &Name) -> Option<Rejection> {
        let operation = self.with_view(|state, view| {
            state.directors().get(director).filter(|it| it.value.admin_state == AdminState::Enabled)?;
            let moves = placement::drain(view, director).moves;
            Some(planned_change(state, moves, FailoverCause::Operator, &self.own, 0, None))
        })?;
        let command = self.consensus.own_command(operation);
        self.state.read().preview(&command).err()
    }
}

impl Cluster {
    /// The disruption if the intent drains a director whose guarantees do not fit on the others.
    pub(crate) async fn check_drain(
        &self,
        intent: &Intent,
        deadline: Instant,
    ) -> Result<Option<Disruption>, CallError> {
        let Intent::Apply(
            Operation::SetAdminState { director: name, admin_state: AdminState::Drained, .. }
            | Operation::UpdateDirector { director: Director { name, admin_state: AdminState::Drained, .. }, .. },
        ) = intent
        else {
            return Ok(None);
        };
        if !self.core().state.read().has_guarantees() {
            return Ok(None);
        }
        drop(self.read(false, deadline).await?);
        let Some(Rejection::BandwidthExceeded { load }) = self.core().preview_drain(name) else { return Ok(None) };
        let (resource, text) = (load.link.machine().to_string(), format!("without director '{name}', {load}"));
        Ok(Some(Disruption { resource, reason: Reason::GuaranteeSuspended.into(), text, blocking: true }))
    }
}
