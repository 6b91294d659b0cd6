//! The two questions to ask before a CA is created or replaced: whether other directors already have a CA, and whether
//! this director is a member of a cluster.

use std::net::SocketAddr;
use std::time::Duration;

use futures::future::{join_all, select_ok};
use twinrail_proto::domain::{Name, Rail};
use twinrail_raft_store::store::{StoreError, known_directors};
use twinrail_security::{Fingerprint, presents_another_ca};

use super::start::read_keys;
use crate::config::{DirectorConfig, INTERNAL_PORT, InitialDirector};
use crate::director::founding::bootstrap::record;
use crate::director::founding::living;

/// Long enough for one lost SYN. The first start of a new cluster is delayed by this if another director is off.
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

/// The first listed director that presents a CA other than `own`; with `None`, any CA.
pub async fn director_with_another_ca(config: &DirectorConfig, own: Option<Fingerprint>) -> Option<Name> {
    let others: Vec<_> = config.directors.iter().filter(|it| it.name != config.name).collect();
    let answers = join_all(others.iter().map(|it| has_another_ca(it, own))).await;
    others.iter().zip(answers).find(|(_, answer)| *answer).map(|(it, _)| it.name.clone())
}

async fn has_another_ca(director: &InitialDirector, own: Option<Fingerprint>) -> bool {
    let probes = Rail::ALL.map(|rail| {
        let address = SocketAddr::new(director.rails().on(rail), INTERNAL_PORT);
        Box::pin(async move { presents_another_ca(address, own).await.then_some(()).ok_or(()) })
    });
    tokio::time::timeout(PROBE_TIMEOUT, select_ok(probes)).await.is_ok_and(|it| it.is_ok())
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
    let (dial, own) = (read_keys(config).ok()?.dial(), [record(config.own()?)]);
    let answer = living::ask_all(&config.cluster, &own, PROBE_TIMEOUT, &dial).await.pop()?;
    // A refusal has no store id.
    (!answer.store.is_empty()).then_some(answer.applied > 0)
}
