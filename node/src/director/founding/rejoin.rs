//! The check at a director's start for a newer cluster, made from a recovered or restored store. The director replaces
//! its state by that cluster's, unless this would lose changes that people made here.
//!
//! | this store | who leads elsewhere | then |
//! |---|---|---|
//! | has lost nothing | its own cluster | it starts |
//! | of a cluster before, or of another recovery | another one that has all its changes | it takes the state from there |
//! | the same | another one that lacks some | it starts as what it is, and says what to do |
//! | votes alone, since it was recovered | a cluster that lives | as above; with changes of its own it does not start |
//! | has lost nothing | its own cluster, which has removed it | it does not start |
//! | votes alone, as an old copy | nobody, and the only other one that votes is ahead | it takes the state from there |

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::path::Path;
use std::sync::atomic::Ordering;
use std::time::Duration;

use tonic::Code;
use twinrail_failover::Health;
use twinrail_proto::domain::{AdminState, Director, DirectorId, DirectorRole, Name, RailAddresses};
use twinrail_raft_store::state::{Branch, Operation, State};
use twinrail_raft_store::store::{Backup, Checks, Identity as StoreIdentity, Store, StoreError, Survivor, go_on_alone};

use super::backup::{TakeError, fetch};
use super::bootstrap::record;
use super::living::{self, Answer};
use crate::clock::{self, unix_millis};
use crate::config::DirectorConfig;
use crate::director::core::Core;
use crate::director::error::DirectorError;
use crate::director::restart;
use crate::link::Dial;

const LOOK_AGAIN: Duration = Duration::from_millis(500);
/// A store that is closed is free a moment later.
const CLOSED_WITHIN: u32 = 100;
/// So often in a row a director starts anew to give way.
const GIVES_WAY: u32 = 3;
/// To get the state from those who have it.
const TRIES: u32 = 60;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Choice {
    Start,
    /// The director with this place in the list leads its cluster, to which this one does not belong any more.
    Removed(usize),
    /// Somebody is ahead in the same cluster, of which this store knows nobody else who votes.
    Wait,
    /// Take the state of the director with this place in the list.
    Join(usize),
    /// It would lose changes.
    Conflict(usize),
}

pub(in crate::director) fn open_store(config: &DirectorConfig, id: u64) -> Result<Store, StoreError> {
    let wanted = StoreIdentity {
        cluster: config.cluster.clone(),
        director: DirectorId(id),
        store_id: uuid::Uuid::new_v4().to_string(),
    };
    match Store::open_directory(&config.data_dir, wanted.clone(), Checks::None) {
        // The new one was whole before anything of the former one was touched.
        Err(StoreError::HalfRecovered { .. }) => {
            go_on_alone(&config.data_dir, unix_millis())?;
            Store::open_directory(&config.data_dir, wanted, Checks::None)
        }
        opened => opened,
    }
}

/// And whether it is the former one all the same: see [`Environment::stays`](crate::director::assembly::Environment::stays).
pub(in crate::director) async fn with_newest_state(
    config: &DirectorConfig,
    dial: &Dial,
    id: u64,
    store: Store,
) -> Result<(Store, bool), DirectorError> {
    for turn in 0.. {
        let others = others(config, &store.view.read(), id, store.votes_alone);
        let answers = living::ask_once(&config.cluster, &others, dial).await;
        let choice = choose(&store.view.read(), id, store.votes_alone.then_some(store.last), &answers);
        let name = |at: usize| others[at].name.clone();
        match choice {
            Choice::Start => break,
            Choice::Removed(at) => return Err(DirectorError::Removed { leader: name(at) }),
            Choice::Wait => {
                if turn == 0 {
                    tracing::warn!(
                        "this store is an older copy, of a time when no other director voted: waiting for a leader among the others. Where \
                         they cannot elect one, see \"Most directors have lost their stores\" in node/docs/recovery.md"
                    );
                }
                tokio::time::sleep(LOOK_AGAIN).await;
            }
            Choice::Conflict(at) if store.votes_alone => return Err(DirectorError::Alive { living: name(at) }),
            // It is said when this director has started.
            Choice::Conflict(_) => break,
            Choice::Join(at) => match take_state(config, dial, id, &others[at], &answers[at]).await {
                Ok(backup) => return join(config, id, store, &name(at), backup).await,
                // Others may lead by now.
                Err(DirectorError::Join { leader, source }) if turn < TRIES => {
                    tracing::warn!(%leader, %source, "that director has gone on with this cluster, and its state cannot be had");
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

/// As the store knows them, and as the configuration does: the store may be of a time when there were fewer. Both may be, on a machine that was set
/// back to when it was alone: so that one asks the strangers that it hears, too.
pub(super) fn others(config: &DirectorConfig, state: &State, id: u64, alone: bool) -> Vec<Director> {
    let known = || state.directors().values().map(|it| &it.value);
    // One that was replaced has another id there.
    let listed = config.directors.iter().map(record).filter(|it| !known().any(|known| known.rails == it.rails));
    let (listed, known) = (listed.map(|it| (it.id, it)), known().map(|it| (it.id, it.clone())));
    let all: BTreeMap<DirectorId, Director> = listed.chain(known).collect();
    let strangers = if alone { strangers(all.values().map(|it| it.rails)) } else { Vec::new() };
    all.into_values().filter(|it| it.id.0 != id).chain(strangers).collect()
}

/// Who says hello from elsewhere. Most are servers.
pub(super) fn strangers(known: impl Iterator<Item = RailAddresses>) -> Vec<Director> {
    let known: BTreeSet<IpAddr> = known.flat_map(|it| [it.a, it.b]).collect();
    restart::met().difference(&known).copied().filter_map(stranger).collect()
}

/// One that is known by an address.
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
    })
}

/// `several`: they vote in that cluster.
pub(super) fn conflict(leader: &Name, several: bool) {
    // One whose store claimed its id there would be refused with an empty one.
    let (or, then) = match several {
        true => (", or, if it never had one there,", "until then this director does not vote"),
        false => (", or", "where most directors have these changes they go on, and that one gives way"),
    };
    tracing::error!(
        %leader,
        "that director belongs to a cluster that was made of a recovered or restored store, and it lacks changes that are in this store. To give \
         them up stop this director, and start it with the store that it had in that cluster{or} with an empty data_dir. To keep them stop that one, \
         and see \"Most directors have lost their stores\" in node/docs/recovery.md; {then}"
    );
}

/// `id`: of this director. `alone`: the newest entry of its log, where it votes alone.
pub(super) fn choose(state: &State, id: u64, alone: Option<u64>, answers: &[Answer]) -> Choice {
    if state.cluster().is_none() {
        return Choice::Start;
    }
    let same = |it: &Answer| it.branches == state.branches();
    if let Some(at) = answers.iter().position(|it| it.leads && same(it) && it.removed.contains(&id)) {
        return Choice::Removed(at);
    }
    if alone.is_none() && answers.iter().any(|it| it.leads && same(it)) {
        return Choice::Start;
    }
    // One that founded a cluster of this name for itself has nothing of this one: where others went on from here, two vote at least.
    let strange = |it: &Answer| alone.is_some() && same(it) && it.voters == 1;
    let answers: Vec<Answer> =
        answers.iter().map(|it| if strange(it) { Answer::default() } else { it.clone() }).collect();
    // A cable may be cut to the leader of the others.
    let is_led = |it: &Answer| alone.is_some() && !same(it) && it.leader != 0 && it.voters > 1;
    if let Some(at) = answers.iter().position(|it| it.leads).or_else(|| answers.iter().position(is_led)) {
        return if state.would_lose(&answers[at].branches) { Choice::Conflict(at) } else { Choice::Join(at) };
    }
    // One that has gone on, and waits for the votes of those who have not.
    let goes_on = |it: &Answer| it.branches.len() > state.branches().len() && it.branches.starts_with(state.branches());
    if let Some(at) = answers.iter().position(|it| goes_on(it) && !state.would_lose(&it.branches)) {
        return Choice::Join(at);
    }
    // It was chosen by an operator, and others have joined it since. Unless this one's cluster lives beside it, and lost its leader just now.
    if let Some(at) = answers.iter().position(|it| goes_on(it) && it.voters > 1)
        && !answers.iter().any(|it| same(it) && it.votes)
    {
        return Choice::Conflict(at);
    }
    // Who votes alone has all that was ever committed, in a log that was not set back.
    // What is not applied here yet may be in the log.
    let lacks = |it: &Answer| {
        it.newest.is_some_and(|(revision, at)| state.revision() >= revision && !state.has_change(revision, at))
    };
    let ahead = |it: &Answer| {
        same(it) && it.voters > 1 && alone.is_some_and(|last| it.applied > last || it.voters == 2 && lacks(it))
    };
    match answers.iter().position(ahead) {
        // Of two that vote each has all, and the other one needs this one's vote.
        Some(at) if answers[at].voters == 2 => Choice::Join(at),
        // Its leader is not known here, or not reached.
        Some(at) if answers[at].leader != 0 => Choice::Join(at),
        Some(_) => Choice::Wait,
        None => Choice::Start,
    }
}

impl Core {
    /// Whether this director should belong to another cluster than it does: it is led by nobody, or leads nobody but itself.
    pub fn belongs_elsewhere(&self) -> bool {
        let alone = self.leads() && self.votes_alone();
        // Raft remembers a leader that is gone, where nobody else may be elected.
        let led = self.peers.settled.is_led(clock::now());
        let (elsewhere, stays) = (self.peers.elsewhere(), self.peers.history.stays.load(Ordering::Relaxed));
        let state = self.state.read();
        elsewhere.iter().any(|it| match alone {
            true => it.voters != 1 || !prevails(state.branches(), &it.branches),
            // What would be lost by it was said when this director started.
            false => !led && !stays && !state.would_lose(&it.branches),
        })
    }

    /// Whether this director leads alone beside most of another cluster, who would lose changes by coming over and wait for it to end.
    pub fn gives_way(&self) -> bool {
        let alone = self.leads() && self.votes_alone();
        // Where that does not help they cannot elect a leader.
        alone && restart::times() < GIVES_WAY && self.peers.majority_stays_elsewhere(clock::now())
    }

    /// Servers that have followed another branch, which has ended, would refuse what this one tells them for ever.
    pub async fn outrun_other_branch(&self) {
        let Some((revision, epoch)) = self.agents.followed() else { return };
        let lives = self.leads() && self.peers.settled.lasts(clock::now());
        if lives && revision > self.state.read().told_revision() {
            tracing::warn!(
                "servers have followed another cluster, made of a recovered or restored store, that has ended: they are led back"
            );
            let operation = Operation::Outrun { revision, epoch };
            let away = |name: &Name| self.control.health(name) == Health::Failed;
            // The one that they followed is gone, and need not say that it can read this.
            if self.directors_without(operation.vocabulary()).iter().all(away) {
                let _ = self.propose(self.own_command(operation)).await;
            }
        }
    }
}

/// Of two directors that were each made a cluster of its own one gives way. It does not matter which.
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
            "this cluster has gone on from a store that was recovered or restored: this director has its state now, and its former store is kept"
        ),
        None if votes_alone => return Err(DirectorError::Alive { living: leader.clone() }),
        // It is said when this director has started.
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
    use twinrail_raft_store::state::Command;

    use super::*;

    /// One in which somebody has changed something last with revision 2.
    fn state() -> State {
        let mut state = State::default();
        for (revision, operation) in [
            (1, Operation::Found { cluster: "lab".to_owned() }),
            (2, Operation::SetTiming { timing: Default::default(), if_unset: false, before: None }),
        ] {
            let command = Command { request_id: None, at: 1, actor: "root@a".into(), intent: 0, rules: 0, operation };
            state.apply(Revision(revision), &command).unwrap();
        }
        state
    }

    #[test]
    fn a_director_joins_the_cluster_that_went_on_and_gives_no_changes_up() {
        let leader = |branches: &[(u64, u64)], voters| Answer {
            leads: true,
            branches: branches.iter().map(|&(id, from)| Branch { id, from: Revision(from) }).collect(),
            voters,
            ..Answer::default()
        };
        let removed = Answer { removed: vec![1], ..leader(&[], 3) };
        let follower = Answer { leads: false, leader: 3, ..leader(&[(7, 1)], 3) };
        let other_change = Answer { leads: false, newest: Some((Revision(2), 7)), ..leader(&[], 2) };
        let later_change = Answer { newest: Some((Revision(3), 7)), ..other_change.clone() };
        let ahead = Answer { leads: false, applied: 9, ..leader(&[], 3) };
        for (what, alone, answers, expected) in [
            ("nobody answers", None, vec![], Choice::Start),
            ("its own cluster lives", None, vec![leader(&[(7, 2)], 1), leader(&[], 3)], Choice::Start),
            ("another one has all", None, vec![Answer::default(), leader(&[(7, 2)], 1)], Choice::Join(1)),
            ("another one lacks some", None, vec![leader(&[(7, 1)], 1)], Choice::Conflict(0)),
            ("an old copy, of when nobody else voted", Some(2), vec![leader(&[], 3)], Choice::Join(0)),
            ("the same, before there is a leader", Some(2), vec![ahead.clone()], Choice::Wait),
            ("one is ahead that follows", Some(2), vec![Answer { leader: 3, ..ahead.clone() }], Choice::Join(0)),
            ("one of two has another change", Some(90), vec![other_change], Choice::Join(0)),
            ("one of two has one that is not applied here yet", Some(90), vec![later_change], Choice::Start),
            ("one has founded a cluster for itself", Some(2), vec![leader(&[], 1)], Choice::Start),
            ("one of two is ahead", Some(2), vec![Answer { voters: 2, ..ahead.clone() }], Choice::Join(0)),
            ("its log has all that others have applied", Some(9), vec![ahead.clone()], Choice::Start),
            ("others are ahead in its own cluster", None, vec![ahead], Choice::Start),
            (
                "others have joined one that lacks some",
                None,
                vec![Answer { leads: false, ..leader(&[(7, 1)], 3) }],
                Choice::Conflict(0),
            ),
            (
                "one that lacks some leads nobody yet",
                None,
                vec![Answer { leads: false, ..leader(&[(7, 1)], 1) }],
                Choice::Start,
            ),
            ("it votes alone, and hears one that follows", Some(2), vec![follower.clone()], Choice::Conflict(0)),
            ("it votes with others, and does", None, vec![follower], Choice::Conflict(0)),
            ("its own cluster has removed it", None, vec![Answer::default(), removed], Choice::Removed(1)),
        ] {
            assert_eq!(choose(&state(), 1, alone, &answers), expected, "{what}");
        }
        assert_eq!(choose(&State::default(), 1, None, &[leader(&[(7, 2)], 1)]), Choice::Start, "it has no state");
    }

    #[test]
    fn of_two_recovered_directors_one_gives_way() {
        let branch = |id| [Branch { id, from: Revision(1) }];
        assert_ne!(prevails(&branch(1), &branch(2)), prevails(&branch(2), &branch(1)));
    }
}
