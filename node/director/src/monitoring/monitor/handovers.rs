//! Notices the servers that shut down. The leader moves their protected profiles: see [`twinrail_control::shutdown`].

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use twinrail_common::clock;
use twinrail_control::shutdown::{Scene, handovers};
use twinrail_control::what_if::Machines;
use twinrail_failover::Moment;
use twinrail_failover::shutdown::OTHERS_REPORT_WITHIN;
use twinrail_proto::domain::Name;
use twinrail_raft_store::state::Operation;

use super::reports::collect;
use crate::cluster::calls::cluster::Cluster;
use crate::cluster::core::SharedCore;

const CHECK_EVERY: Duration = Duration::from_millis(250);

pub async fn follow_shutdowns(core: SharedCore) {
    let cluster = Cluster::new(core.clone());
    let mut ticks = clock::every(CHECK_EVERY);
    // When each server's handover is to be decided. `None`: it was, and a move that has failed is not repeated.
    let mut decisions: BTreeMap<Name, Option<Moment>> = BTreeMap::new();
    loop {
        ticks.tick().await;
        let (leaving, now) = (core.reports.shutdowns.check_servers(&core.reports.agents), clock::now());
        decisions.retain(|server, _| leaving.contains(server));
        let mut due = BTreeSet::new();
        for server in &leaving {
            let time = decisions.entry(server.clone()).or_insert(Some(now + OTHERS_REPORT_WITHIN));
            due.extend(time.take_if(|time| *time <= now && core.consensus.leads()).map(|_| server.clone()));
        }
        if !due.is_empty() {
            hand_over(&cluster, &due).await;
        }
    }
}

/// The directors that have announced the shutdown of their machines, and the directors that do not answer. Those may have
/// just exited, or may only be busy.
pub async fn leaving_directors(cluster: &Cluster) -> (BTreeSet<Name>, BTreeSet<Name>) {
    let answers = collect(cluster, BTreeSet::new(), None).await;
    let silent = cluster.core().members.all().keys().filter(|name| !answers.contains_key(*name)).cloned().collect();
    (answers.into_iter().filter(|(_, answer)| answer.is_leaving).map(|(name, _)| name).collect(), silent)
}

async fn hand_over(cluster: &Cluster, servers: &BTreeSet<Name>) {
    let core = cluster.core();
    let (announced, silent) = leaving_directors(cluster).await;
    let directors = &announced | &silent;
    let operations = {
        let state = core.state.read();
        let scene = Scene {
            world: core.control.world(),
            quorum: &core.control.read(|control| control.quorum()),
            agents: &core.reports.running_agents(&state),
            leaving: Machines { servers: core.reports.agents.shutting_down(), directors },
            now: core.consensus.cluster_time(),
        };
        state.with_premises(handovers(&state, scene, servers))
    };
    for (operation, premise) in operations {
        if let Operation::AdvanceMove { profile, .. } = &operation {
            tracing::info!(%profile, "a server is shutting down; moving its profile to a spare");
        }
        if core.consensus.check_level(&operation).is_ok() {
            _ = core.consensus.propose_planned(operation, premise).await;
        }
    }
}
