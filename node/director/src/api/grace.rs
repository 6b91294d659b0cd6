//! The quorum grace: its status, and the confirmation that a machine is powered off.

use tonic::Status;
use twinrail_proto::domain::{Name, ResourceKey, ResourceKind};
use twinrail_proto::grpc::convert::{duration, resource_name};
use twinrail_proto::grpc::v1;
use twinrail_raft_store::state::{Operation, State};

use super::call::ChangeHead;
use super::resource::addressed;
use super::{Api, status};
use crate::raft::calls::CallError;
use crate::raft::calls::Intent;

const MOST_NAMED: usize = 20;

impl Api {
    pub fn grace_status(&self, state: &State) -> v1::GraceStatus {
        let quorum_lost = !self.cluster.core().reports.has_quorum_lease();
        let graces = if quorum_lost {
            self.cluster.core().reports.graces_left(state)
        } else {
            self.cluster.core().reports.usable_graces(state)
        };
        let deployed = state.profiles().iter().filter(|(_, profile)| profile.value.binding.is_some());
        let stopping: Vec<&Name> = deployed.map(|(name, _)| name).filter(|name| !graces.contains_key(*name)).collect();
        let named = stopping.iter().take(MOST_NAMED).map(|name| resource_name(ResourceKind::Profile, name));
        v1::GraceStatus {
            quorum_lost,
            continuing: graces.len() as u32,
            stopping: stopping.len() as u32,
            stopping_profiles: named.collect(),
            remaining: graces.into_values().min().map(duration),
        }
    }

    pub fn is_confirmed_off(&self, director: &Name) -> bool {
        let state = self.cluster.local_state();
        state.directors().get(director).is_some_and(|found| state.director_off_since(&found.value).is_some())
    }

    /// Without `force`, it refuses a machine that this director reaches. A replacement does not count as that machine.
    pub(crate) async fn confirm_off(
        &self,
        head: &ChangeHead,
        kind: ResourceKind,
        name: &str,
        force: bool,
    ) -> Result<v1::Outcome, Status> {
        let (name, _) = addressed(kind, name, "")?;
        let machine = ResourceKey { kind, name };
        let is_replaced = kind == ResourceKind::Server && self.cluster.local_state().has_former_machine(&machine.name);
        if !force && !is_replaced && self.cluster.core().reports.reaches(&machine) {
            let problem =
                format!("{} '{}' is not off: it answers on a rail; power it off first", kind.noun(), machine.name);
            return Err(status::of_call(CallError::InvalidTarget(problem)));
        }
        let resource = machine.to_string();
        let text = format!(
            "Twinrail cannot check that {} {} is powered off. If it is only cut off, a profile can run on two servers, and \
             corrupt its disks",
            kind.noun(),
            machine.name
        );
        let mut outcome = head.outcome(self.change(head, Intent::Apply(Operation::ConfirmOff { machine })).await?);
        let reason = v1::Reason::PowerUnverified.into();
        outcome.disruptions.push(v1::Disruption { resource: resource.clone(), reason, text, blocking: false });
        outcome.effects.push(v1::Effect {
            resource,
            change: v1::ChangeType::Updated.into(),
            field: "confirmed_off".to_owned(),
            before: None,
            after: Some("true".to_owned()),
        });
        Ok(outcome)
    }
}
