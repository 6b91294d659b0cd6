//! Delays the stop of a director whose machine shuts down: see [`twinrail_failover::shutdown`].

use std::collections::BTreeSet;
use std::time::Duration;

use futures::future::join_all;
use tokio::time::{sleep, timeout};
use twinrail_common::clock;
use twinrail_common::process::systemd::{self, MachineShutdown};
use twinrail_control::shutdown::{are_needed, doomed};
use twinrail_failover::shutdown::{DiskUse, LONGEST_STAY, Stay};
use twinrail_proto::domain::{Name, Profile};
use twinrail_proto::grpc::internal::v1::inspection::Disks;
use twinrail_proto::grpc::internal::v1::{Activity, Inspection};
use twinrail_proto::grpc::v1::Reason;
use twinrail_raft_store::state::State;

use crate::cluster::calls::cluster::Cluster;
use crate::cluster::core::Core;
use crate::monitoring::monitor::handovers::leaving_directors;

const CHECK_EVERY: Duration = Duration::from_millis(250);
/// For the last flush of the servers that keep running.
const FLUSHES_WITHIN: Duration = Duration::from_secs(30);

pub async fn stay_while_needed(cluster: &Cluster, shutdown: MachineShutdown) {
    let core = cluster.core();
    core.reports.shutdowns.announce(BTreeSet::new(), &core.reports.agents);
    systemd::stopping("waiting for the servers to write out their disks", LONGEST_STAY + 2 * FLUSHES_WITHIN);
    let (mut stay, mut logged) = (Stay::new(clock::now()), None);
    loop {
        let (leaving, silent) = leaving_directors(cluster).await;
        let (is_needed, servers) = {
            let (state, quorum) = (core.state.read(), core.control.read(|control| control.quorum()));
            let (agents, powers_off) = (core.reports.running_agents(&state), shutdown == MachineShutdown::PowerOff);
            let doomed = doomed(&state, core.control.world(), &quorum, agents, &leaving, powers_off);
            core.reports.shutdowns.announce(doomed, &core.reports.agents);
            let uses = state.servers().keys().map(|server| (disk_use(core, &state, server), server.clone()));
            (are_needed(&state, core.control.world(), &quorum, &(&leaving | &silent)), uses.collect::<Vec<_>>())
        };
        let Some((busiest, server)) = servers.iter().max() else { return };
        if !stay.continues(is_needed, *busiest, clock::now()) {
            let busy = servers.iter().filter(|(disks, _)| is_needed && *disks != DiskUse::Idle);
            _ = timeout(FLUSHES_WITHIN, join_all(busy.map(|(_, server)| flush(core, server)))).await;
            return;
        }
        if logged.replace(*busiest) != Some(*busiest) {
            tracing::info!(%server, disks = ?busiest, "delaying the stop, because a server still needs this director");
        }
        sleep(CHECK_EVERY).await;
    }
}

fn disk_use(core: &Core, state: &State, server: &Name) -> DiskUse {
    let mut with_disks = state.profiles_on(server).filter(|profile| !profile.vhbas.is_empty()).peekable();
    let is_connected = |profile: &Profile| {
        let mut sessions = profile.vhbas.values().filter_map(|vhba| core.vhbas.shared.facts_of(vhba.id));
        sessions.any(|session| session.server_connected)
    };
    let is_in_use = match core.reports.agents.activity(server).filter(|_| core.reports.hears(server)) {
        _ if core.reports.agents.shut_down_at(server).is_some() => false,
        Some(Activity::ShuttingDown | Activity::Halting) => return DiskUse::Closing,
        Some(Activity::Halted) => with_disks.any(|profile| profile.application.mounts.is_empty()),
        Some(Activity::Unspecified) => with_disks.peek().is_some(),
        // The device daemon serves the disks without an agent.
        None => with_disks.any(is_connected),
    };
    if is_in_use { DiskUse::InUse } else { DiskUse::Idle }
}

/// A server that shuts down later then loses only what it writes from now on.
async fn flush(core: &Core, server: &Name) {
    tracing::warn!(%server, "stopping although a server uses its disks; its I/O waits for the directors' return");
    let all_luns = |adapter| Disks { adapter, kept_luns: Vec::new() };
    let disks =
        core.state.read().profiles_on(server).flat_map(|it| it.vhbas.values()).map(|it| all_luns(it.id.0)).collect();
    let inspection = Inspection { disks, flush: true, force: true, ..Inspection::default() };
    while let Ok(result) = core.reports.agents.inspect(server, inspection.clone()).await
        && result.findings.iter().any(|finding| finding.reason() == Reason::DiskFlushing)
    {}
}
