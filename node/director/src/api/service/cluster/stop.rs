//! The requests to stop and start the cluster. The leader follows them: see `monitoring::monitor::cluster_stop`.

use tonic::Status;
use twinrail_proto::domain::{Profile, ResourceKind};
use twinrail_proto::grpc::convert::resource_name;
use twinrail_proto::grpc::v1::{self, Reason};
use twinrail_raft_store::state::{Operation, State, TaskChange};

use super::reboot::disruption;
use super::upgrade::updated;
use crate::api::Api;
use crate::api::call::ChangeHead;
use crate::raft::calls::Intent;

impl Api {
    pub(super) async fn set_stopped(&self, head: &ChangeHead, stopped: bool) -> Result<v1::Outcome, Status> {
        let (was_stopped, disruptions) = {
            let state = self.read(head.head(), false).await?;
            (state.cluster_stop().is_some(), stops(&state))
        };
        let change = if stopped { TaskChange::StopCluster } else { TaskChange::StartCluster };
        let mut outcome = head.outcome(self.change(head, Intent::Apply(Operation::ChangeTask(change))).await?);
        if stopped != was_stopped && !outcome.replayed {
            let word = |stopped| if stopped { "stopped" } else { "running" };
            outcome.effects = vec![updated("cluster".to_owned(), "state", word(was_stopped), word(stopped))];
            outcome.disruptions = if stopped { disruptions } else { Vec::new() };
        }
        Ok(outcome)
    }
}

fn stops(state: &State) -> Vec<v1::Disruption> {
    let profiles = state.profiles().values().map(|stored| &stored.value);
    let stop = |profile: &Profile| {
        let server = &profile.binding.as_ref().filter(|_| profile.application.needs_stop())?.server;
        let text = format!("profile {} on server {server} stops until `twinrail cluster start`", profile.name);
        Some(disruption(resource_name(ResourceKind::Profile, &profile.name), Reason::ApplicationStopped, text))
    };
    let roll = state.running_roll().map(|(task, roll)| {
        let text = format!("the running {}, task t-{task}, is cancelled", roll.noun());
        disruption("cluster".to_owned(), Reason::TaskCancelled, text)
    });
    roll.into_iter().chain(profiles.filter_map(stop)).collect()
}
