//! The start of Raft on this store, with the settings that safety needs.

mod boxed;

use std::sync::Arc;

use futures::future::BoxFuture;
use openraft::Config;
use openraft::errors::RaftError;
use openraft::network::RaftNetworkFactory;
use openraft::network::v2::RaftNetworkV2;

use crate::store::{LogStore, StateMachine};
pub use crate::types::{Entry, LogId, LogState, Peer, Snapshot, SnapshotMeta, StoredMembership, TypeConfig, Vote};

/// The running Raft of a director.
pub type Raft = openraft::Raft<TypeConfig, crate::store::StateMachine>;

/// Starts Raft, with what this store needs to be safe switched on, whatever else is configured: there is no other way in.
pub async fn start<N>(
    id: u64,
    config: Config,
    network: N,
    log: LogStore,
    machine: StateMachine,
) -> Result<Raft, StartError>
where
    N: RaftNetworkFactory<TypeConfig>,
    N::Network: RaftNetworkV2<TypeConfig, SnapshotData = Vec<u8>>,
{
    start_boxed(id, config, boxed::Network::new(network), log, machine).await
}

/// An `async fn` would be compiled in its caller's crate: see [`boxed`].
#[inline(never)]
fn start_boxed(
    id: u64,
    config: Config,
    network: boxed::Network,
    log: LogStore,
    machine: StateMachine,
) -> BoxFuture<'static, Result<Raft, StartError>> {
    Box::pin(async move {
        let config = Arc::new(safe(config).validate()?);
        Raft::new(id, config, network, log, machine).await.map_err(|error| match error {
            RaftError::APIError(error) => StartError::Config(error),
            RaftError::Fatal(error) => StartError::Fatal(error),
        })
    })
}

/// * *A restarted leader starts as a follower.* By default it would start an election at once, before its director has
///   checked that its store is not an old copy.
/// * *Pre-vote*: a director that was cut off does not depose the leader when it comes back.
/// * *A follower's log may go back*: its machine was set back to an older copy. It gets what it lacks again. That it elects nobody before is
///   the affair of those who carry the votes.
fn safe(config: Config) -> Config {
    Config {
        enable_leader_restore: Some(false),
        enable_pre_vote: Some(true),
        allow_log_reversion: Some(true),
        ..config
    }
}

#[derive(Debug, thiserror::Error)]
pub enum StartError {
    #[error("invalid Raft settings: {0}")]
    Config(#[from] openraft::ConfigError),
    #[error(
        "Raft cannot start: {0}. If the error persists, this director's store is unusable; see \"One director has lost \
         its store\" in docs/how-to/recovery.md"
    )]
    Fatal(openraft::errors::Fatal<TypeConfig>),
}
