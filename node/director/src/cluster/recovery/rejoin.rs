//! The startup check for a cluster that has continued without this store. The director replaces its state with that
//! cluster's, unless user changes would be lost. The rules are in the `decision` module.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::path::Path;
use std::sync::atomic::Ordering;
use std::time::Duration;

use tonic::Code;
use twinrail_common::clock::{self, unix_millis};
use twinrail_common::config::DirectorConfig;
use twinrail_common::link::Dial;
use twinrail_proto::domain::{AdminState, Director, DirectorId, DirectorRole, Name, RailAddresses};
use twinrail_raft_store::state::{Branch, Operation, State};
use twinrail_raft_store::store::{Backup, Checks, Identity as StoreIdentity, Store, StoreError, Survivor, go_on_alone};

use super::backup::{TakeError, fetch};
use super::decision::{Choice, choose};
use super::probe::{self, Answer};
use crate::cluster::core::Core;
use crate::cluster::error::DirectorError;
use crate::machine::restart;

const LOOK_AGAIN: Duration = Duration::from_millis(500);
/// Attempts to lock a store that was just closed: the lock is released with a delay.
const CLOSED_WITHIN: u32 = 100;
/// The maximum number of restarts in order to yield to another cluster.
const GIVES_WAY: u32 = 3;
/// The number of probe rounds after which a failure to fetch a peer's state is fatal.
const TRIES: u32 = 60;

pub(crate) fn open_store(config: &DirectorConfig, id: u64) -> Result<Store, StoreError> {
    let wanted = StoreIdentity {
        cluster: config.cluster.clone(),
        director: DirectorId(id),
        store_id: uuid::Uuid::new_v4().to_string(),
    };
    match Store::open_directory(&config.data_dir, wanted.clone(), Checks::None) {
        // Safe to resume: the new store was complete before the old one was touched.
        Err(StoreError::HalfRecovered { .. }) => {
            go_on_alone(&config.data_dir, unix_millis())?;
            Store::open_directory(&config.data_dir, wanted, Checks::None)
        }
        opened => opened,
    }
}

/// Returns the store to run on, and whether a join was refused because it would lose changes: see
/// [`Environment::stays`](crate::process::assembly::Environment::stays).
pub(crate) async fn with_newest_state(
    config: &DirectorConfig,
    dial: &Dial,
    id: u64,
    store: Store,
) -> Result<(Store, bool), DirectorError> {
    for turn in 0.. {
        let others = others(config, &store.view.read(), id, store.votes_alone);
        let answers = probe::ask_once(&config.cluster, &others, dial).await;
        let choice = choose(&store.view.read(), id, store.votes_alone.then_some(store.last), &answers);
        let name = |at: usize| others[at].name.clone();
        match choice {
            Choice::Start => break,
            Choice::Removed(at) => return Err(DirectorError::Removed { leader: name(at) }),
            Choice::Wait => {
                if turn == 0 {
                    tracing::warn!(
                        "this store is an old copy from when this director was the only voter; waiting for the other \
                         directors to elect a leader. If they cannot, see \"Most directors have lost their stores\" \
                         in docs/how-to/recovery.md"
                    );
                }
                tokio::time::sleep(LOOK_AGAIN).await;
            }
            Choice::Conflict(at) if store.votes_alone => return Err(DirectorError::Alive { living: name(at) }),
            // `look_around` logs the conflict after startup.
            Choice::Conflict(_) => break,
            Choice::Join(at) => match take_state(config, dial, id, &others[at], &answers[at]).await {
                Ok(backup) => return join(config, id, store, &name(at), backup).await,
                // The leader may have changed.
                Err(DirectorError::Join { leader, source }) if turn < TRIES => {
                    tracing::warn!(%leader, %source, "cannot fetch the cluster's current state; retrying");
                    tokio::time::sleep(LOOK_AGAIN).await;
                }
                Err(error) => return Err(error),
            },
        }
    }
    if store.votes_alone {
        store.begin_later_term(clock::unix_millis()).await?;
    }
    Ok((store, false))
}

/// The peers to probe, from both the store and the configuration, because the store may predate some directors. On a
/// rolled-back machine both may, so a sole voter also probes unknown senders of hellos.
pub(super) fn others(config: &DirectorConfig, state: &State, id: u64, alone: bool) -> Vec<Director> {
    let known = || state.directors().values().map(|it| &it.value);
    // A replaced director has the same addresses under a different id.
    let listed =
        config.directors.iter().map(|it| it.record()).filter(|it| !known().any(|known| known.rails == it.rails));
    let (listed, known) = (listed.map(|it| (it.id, it)), known().map(|it| (it.id, it.clone())));
    let all: BTreeMap<DirectorId, Director> = listed.chain(known).collect();
    let strangers = if alone { strangers(all.values().map(|it| it.rails)) } else { Vec::new() };
    all.into_values().filter(|it| it.id.0 != id).chain(strangers).collect()
}

/// Senders of hellos whose addresses are not in `known`. Most are servers.
pub(crate) fn strangers(known: impl Iterator<Item = RailAddresses>) -> Vec<Director> {
    let known: BTreeSet<IpAddr> = known.flat_map(|it| [it.a, it.b]).collect();
    restart::met().difference(&known).copied().filter_map(stranger).collect()
}

/// A placeholder record for a machine known only by its address.
fn stranger(address: IpAddr) -> Option<Director> {
    let name = Name::new(format!("at-{address}").replace(['.', ':'], "-")).ok()?;
    Some(Director {
        name,
        id: DirectorId(u64::MAX),
        role: DirectorRole::Witness,
        admin_state: AdminState::Enabled,
        rails: RailAddresses { a: address, b: address },
        api_address: String::new(),
        store_id: None,
        server: None,
        labels: Default::default(),
        rail_mbps: None,
        description: Default::default(),
    })
}

/// Logs a conflict with the cluster of `leader`. `several`: that cluster has more than one voter.
pub(super) fn conflict(leader: &Name, several: bool) {
    // If a store has claimed this director's id in that cluster, an empty store would be refused.
    let (or, then) = match several {
        true => (" or, if it never had one,", "This director does not vote until the conflict is resolved"),
        false => (" or", "If a majority has these changes, it continues and the recovered director yields"),
    };
    tracing::error!(
        %leader,
        "cannot join the peer's cluster: after a recovery or restore, it lacks changes that are in this store. To \
         discard these changes, restart this director with the store that it had in that cluster{or} with an empty \
         data_dir. To keep them, stop the peer and see \"Most directors have lost their stores\" in \
         docs/how-to/recovery.md. {then}"
    );
}

impl Core {
    /// Whether this director, which has no leader or is a sole voter, should restart to join another branch.
    pub fn belongs_elsewhere(&self) -> bool {
        let alone = self.consensus.leads() && self.consensus.votes_alone();
        // Raft keeps reporting a lost leader until a new one is elected.
        let led = self.consensus.peers.settled.is_led(clock::now());
        let (elsewhere, stays) =
            (self.consensus.peers.elsewhere(), self.consensus.peers.history.stays.load(Ordering::Relaxed));
        let state = self.state.read();
        elsewhere.iter().any(|it| match alone {
            true => it.voters != 1 || !prevails(state.branches(), &it.branches),
            // A conflict was already logged at startup.
            false => !led && !stays && !state.would_lose(&it.branches),
        })
    }

    /// Whether this sole voter should yield to the majority of another branch, which cannot join it without losing
    /// changes.
    pub fn gives_way(&self) -> bool {
        let alone = self.consensus.leads() && self.consensus.votes_alone();
        // If several restarts have not helped, that majority cannot elect a leader anyway.
        alone && restart::times() < GIVES_WAY && self.consensus.peers.majority_stays_elsewhere(clock::now())
    }

    /// Raises revisions and epochs above those of an abandoned branch. Servers that followed that branch would
    /// otherwise reject this cluster's assignments forever.
    pub async fn outrun_other_branch(&self) {
        let Some((revision, epoch)) = self.reports.agents.followed() else { return };
        let lives = self.consensus.leads() && self.consensus.peers.settled.lasts(clock::now());
        if lives && revision > self.state.read().told_revision() {
            tracing::warn!(
                "servers followed a recovered or restored cluster that is no longer running; raising the revision and \
                 epochs so that they accept this cluster again"
            );
            let _ = self.consensus.propose(self.consensus.own_command(Operation::Outrun { revision, epoch })).await;
        }
    }
}

/// An arbitrary but consistent tie-break between two separately recovered directors.
pub(super) fn prevails(ours: &[Branch], theirs: &[Branch]) -> bool {
    let order = |branches: &[Branch]| Reverse(branches.last().map_or(0, |it| it.id));
    order(ours) > order(theirs)
}

async fn take_state(
    config: &DirectorConfig,
    dial: &Dial,
    id: u64,
    leader: &Director,
    answer: &Answer,
) -> Result<Backup, DirectorError> {
    let removed = || DirectorError::Removed { leader: leader.name.clone() };
    let failed = |source| match source {
        TakeError::Refused(status) if status.code() == Code::PermissionDenied => removed(),
        source => DirectorError::Join { leader: leader.name.clone(), source },
    };
    let contents = fetch(&config.cluster, dial, answer.address, !answer.leads).await.map_err(failed)?;
    let backup = Backup::read(&contents).map_err(|error| failed(TakeError::Unusable(error)))?;
    if backup.directors().any(|it| it.id.0 == id) { Ok(backup) } else { Err(removed()) }
}

async fn join(
    config: &DirectorConfig,
    id: u64,
    store: Store,
    leader: &Name,
    backup: Backup,
) -> Result<(Store, bool), DirectorError> {
    let votes_alone = store.votes_alone;
    drop(store);
    let adopted = adopt(&config.data_dir, backup).await?;
    match &adopted {
        Some(Survivor { kept, .. }) => tracing::warn!(
            %leader,
            former = %kept.display(),
            "replaced the local state with the cluster's after a recovery, restore or rollback; the previous store \
             was kept"
        ),
        None if votes_alone => return Err(DirectorError::Alive { living: leader.clone() }),
        // `look_around` logs the conflict after startup.
        None => {}
    }
    Ok((open_store(config, id)?, adopted.is_none()))
}

async fn adopt(data_dir: &Path, backup: Backup) -> Result<Option<Survivor>, StoreError> {
    for _ in 0..CLOSED_WITHIN {
        match backup.adopt(data_dir) {
            Err(StoreError::InUse { .. }) => tokio::time::sleep(LOOK_AGAIN / 10).await,
            adopted => return adopted,
        }
    }
    backup.adopt(data_dir)
}

#[cfg(test)]
mod tests {
    use twinrail_proto::domain::Revision;

    use super::*;

    #[test]
    fn of_two_recovered_directors_one_gives_way() {
        let branch = |id| [Branch { id, from: Revision(1) }];
        assert_ne!(prevails(&branch(1), &branch(2)), prevails(&branch(2), &branch(1)));
    }
}
