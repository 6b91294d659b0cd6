//! Live moves: whether the target is ready, and the switch that it requests.

use std::collections::BTreeSet;
use std::convert::Infallible;
use std::time::Duration;

use futures::future::join_all;
use tokio::sync::Notify;
use tokio::time::{Instant, sleep};
use twinrail_proto::domain::{BindingPhase, Name, Prepared, Profile};
use twinrail_proto::grpc::v1::{Problem, Reason};
use twinrail_raft_store::state::{MoveStep, Operation};

use super::held::REGISTER_TIMEOUT;
use crate::director::calls::cluster::Cluster;
use crate::reason::problem;

/// The pause before a retry. A follower also waits this long at first, because the leader usually has the same report.
const PAUSE: Duration = Duration::from_millis(100);

impl Cluster {
    /// Why the target of a live move is not ready.
    pub fn preparation_problem(&self, target: &Prepared) -> Option<Problem> {
        let (core, server) = (self.core(), &target.server);
        let cause = match core.agents.prepared(target) {
            _ if !core.agents.attached(server) || !core.hears(server) => {
                problem(Reason::ServerOffline, "it is offline or its agent is not attached")
            }
            Some(report) => report.problem?,
            None => problem(Reason::DeviceNotReported, "it has not created the devices yet"),
        };
        Some(Problem { text: format!("server {server}: {}", cause.text.replace(char::is_control, "?")), ..cause })
    }

    /// Acts on each device report of an agent. The server is that of the session, so it can only request its own moves.
    pub(super) async fn follow_live_moves(&self, server: &Name, reported: &Notify) -> Infallible {
        let core = self.core();
        loop {
            reported.notified().await;
            // The assignments of targets describe the LUNs on this server.
            let target = |it: &Profile| Some(it.prepared()?.server.clone());
            let targets: BTreeSet<Name> = core.state.read().profiles_on(server).filter_map(target).collect();
            if !targets.is_empty() {
                core.agents.notify(Some(&targets));
            }
            let mut is_due = core.leads();
            loop {
                let switches = self.requested_switches(server);
                if switches.is_empty() {
                    break;
                }
                if !is_due || join_all(switches.into_iter().map(|it| self.switch(server, it))).await.contains(&false) {
                    sleep(PAUSE).await;
                }
                is_due = true;
            }
        }
    }

    fn requested_switches(&self, server: &Name) -> Vec<Operation> {
        let switch = |profile: &Profile| {
            let target = profile.binding.as_ref().filter(|it| it.phase == BindingPhase::Active)?.prepared.clone()?;
            self.core().agents.prepared(&target).filter(|it| it.resumed)?;
            Some(Operation::AdvanceMove {
                profile: profile.name.clone(),
                step: MoveStep::Switch(target),
                if_match: None,
            })
        };
        self.core().state.read().profiles_prepared_on(server).filter_map(switch).collect()
    }

    async fn switch(&self, server: &Name, operation: Operation) -> bool {
        let done = self.apply(operation, format!("server {server}"), Instant::now() + REGISTER_TIMEOUT).await;
        let Ok(applied) = done else { return false };
        self.core().applied(applied.revision).await;
        true
    }
}
