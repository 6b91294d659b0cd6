//! Checks whether this machine's director is a cluster member, before its CA is replaced.

use std::time::Duration;

use twinrail_common::config::DirectorConfig;
use twinrail_raft_store::store::{StoreError, known_directors};

use super::probe;
use crate::machine::access::start::read_keys;

/// For a running director to answer on its own machine.
const PROBE_TIMEOUT: Duration = Duration::from_secs(2);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Membership {
    /// The store holds a cluster's state.
    Member,
    /// There is no store, or it has never held a cluster's state.
    Empty,
    /// A running director has locked the store and does not answer.
    Unknown,
}

/// Reads the store of this machine's director, or asks the director if it is running.
pub async fn membership(config: &DirectorConfig) -> Result<Membership, StoreError> {
    let has_state = match known_directors(&config.data_dir) {
        Ok(known) => Some(!known.all.is_empty()),
        Err(StoreError::Empty { .. }) => Some(false),
        Err(StoreError::InUse { .. }) => running_director_has_state(config).await,
        Err(error) => return Err(error),
    };
    Ok(has_state.map_or(Membership::Unknown, |it| if it { Membership::Member } else { Membership::Empty }))
}

async fn running_director_has_state(config: &DirectorConfig) -> Option<bool> {
    let (dial, own) = (read_keys(config).ok()?.dial(), [config.own()?.record()]);
    let answer = probe::ask_all(&config.cluster, &own, PROBE_TIMEOUT, &dial).await.pop()?;
    // A refusal has no store id.
    (!answer.store.is_empty()).then_some(answer.applied > 0)
}
