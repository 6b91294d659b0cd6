use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::ops::RangeInclusive;
use std::time::Duration;

use openraft::errors::{InitializeError, RaftError};
use openraft::{Config, SnapshotPolicy};
use twinrail_common::config::{DirectorConfig, INTERNAL_PORT, InitialDirector};
use twinrail_proto::domain::Rail;
use twinrail_raft_store::raft::{self, Peer, Raft};
use twinrail_raft_store::store::{LogStore, StateMachine};

use super::client::Network;

/// Raft's timers are a fallback: rail hellos detect a dead leader in tens of milliseconds and start an election. The
/// timers are long enough that a disk stall starts none. They scale with the lease, since longer leases imply slower
/// machines or networks. The heartbeat interval is 50 ms at the default lease.
const HEARTBEATS_PER_LEASE: u64 = 30;
const PACE_MS: RangeInclusive<u64> = 10..=250;
/// Raft's timers are those of when a director was started. So that directors which were started before and after a change of the lease get
/// along, at least two heartbeats come within the shortest time after which one with a lease of a second stands for election.
const LONGEST_HEARTBEAT_MS: u64 = 100;
/// An election starts after 6 to 10 heartbeats that did not come.
const MISSED_HEARTBEATS: (u64, u64) = (6, 10);
/// How often the log is compacted.
#[derive(Clone, Copy, Debug)]
pub struct RaftSettings {
    /// The number of commands between snapshots, which bounds the replay after a restart.
    pub snapshot_every: u64,
    /// The number of entries kept before a snapshot, for followers that were briefly away.
    pub keep_behind_snapshot: u64,
}

/// Deleting the compacted entries delays commits by about 20 ms per thousand.
impl Default for RaftSettings {
    fn default() -> Self {
        Self { snapshot_every: 10_000, keep_behind_snapshot: 5_000 }
    }
}

#[derive(Debug, thiserror::Error)]
pub enum RaftSetupError {
    #[error(transparent)]
    Start(#[from] raft::StartError),
    #[error("cannot write the initial Raft membership: {0}")]
    Found(String),
}

pub(crate) async fn start(
    config: &DirectorConfig,
    lease: Duration,
    (id, compaction): (u64, RaftSettings),
    network: Network,
    log: LogStore,
    machine: StateMachine,
) -> Result<Raft, RaftSetupError> {
    let pace = (lease.as_millis() as u64 / HEARTBEATS_PER_LEASE).clamp(*PACE_MS.start(), *PACE_MS.end());
    let settings = Config {
        cluster_name: config.cluster.clone(),
        heartbeat_interval: pace.min(LONGEST_HEARTBEAT_MS),
        election_timeout_min: pace * MISSED_HEARTBEATS.0,
        election_timeout_max: pace * MISSED_HEARTBEATS.1,
        snapshot_policy: SnapshotPolicy::LogsSinceLast(compaction.snapshot_every),
        max_in_snapshot_log_to_keep: compaction.keep_behind_snapshot,
        // Not before this director has looked around.
        enable_elect: false,
        replication_lag_threshold: compaction.snapshot_every + compaction.keep_behind_snapshot,
        ..Config::default()
    };
    Ok(raft::start(id, settings, network, log, machine).await?)
}

/// Writes the founding members down, where that was not done yet.
pub(crate) async fn found(raft: &Raft, config: &DirectorConfig) -> Result<(), RaftSetupError> {
    let members: BTreeMap<u64, Peer> = config.directors.iter().map(|it| (it.id, peer(it))).collect();
    match raft.initialize(members).await {
        Ok(()) | Err(RaftError::APIError(InitializeError::NotAllowed(_))) => Ok(()),
        Err(error) => Err(RaftSetupError::Found(error.to_string())),
    }
}

fn peer(director: &InitialDirector) -> Peer {
    let on = |rail, address| (rail, SocketAddr::new(address, INTERNAL_PORT));
    Peer { addresses: [on(Rail::A, director.rail_a), on(Rail::B, director.rail_b)].into() }
}
