//! Recovery of a new cluster from the last surviving store, or from a backup, while the director is stopped.
//!
//! All entries are kept, even those not known to be committed. Term, log index and epochs jump ahead, so that no
//! message of a lost director counts any more. The other directors rejoin by themselves: one that has a store replaces
//! it with the new cluster's state ([`Backup::adopt`](super::Backup::adopt)).
//!
//! ```text
//!   <directory>/sled, mark, files      the new store: a snapshot, and an empty log behind it
//!               before-recovery-1/     the former one, as it was
//! ```

use std::collections::BTreeSet;
use std::fs;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use openraft::type_config::alias::LeaderIdOf;
use openraft::vote::RaftLeaderIdExt;
use openraft::{LogIdOptionExt, Membership};
use serde::{Deserialize, Serialize};
use twinrail_proto::domain::{Director, Name, Revision, UnixMillis};

use super::disk::{Disk, SledDisk, durable};
use super::snapshot::{self, Image, Snapshots};
use super::state_machine::{Machine, StateMachine};
use super::{Checks, Counters, Identity, StoreError, Workers, identity, keys, opening, record};
use crate::state::branch::{AHEAD, further};
use crate::types::{LogId, SnapshotMeta, StoredMembership, TypeConfig, Vote};

/// The beginning of 2026, in milliseconds since 1970.
const BEGINNING: UnixMillis = 1_767_225_600_000;
/// Where the new store is made, and the file in it that says that it is whole.
const FRESH: &str = "recovered";
const PLAN: &str = "plan";
/// What a store consists of.
const PARTS: [&str; 3] = ["sled", "mark", "files"];

/// What came of it.
#[derive(Debug)]
pub struct Survivor {
    /// Of the last change that is in it.
    pub revision: Revision,
    /// The former store.
    pub kept: PathBuf,
}

/// The directors that a store knows.
#[derive(Clone, Debug, Default)]
pub struct Known {
    pub all: Vec<Director>,
    pub voters: BTreeSet<u64>,
    /// The other directors that may be serving profiles without a quorum. A recovery records them as confirmed off.
    pub with_grace: Vec<Name>,
}

/// Blocks.
pub fn known_directors(path: &Path) -> Result<Known, StoreError> {
    if Plan::read(path)?.is_some() {
        return Ok(Known::default());
    }
    if !path.join("sled").exists() {
        return Err(StoreError::Empty { path: path.to_owned() });
    }
    let disk = Arc::new(SledDisk::open(path)?);
    let own = identity::recorded(&*disk)?.map(|identity| identity.director);
    let (machine, _) = read(disk)?;
    let with_grace = own.map(|own| machine.state.others_with_grace(own)).unwrap_or_default();
    let all = machine.state.directors().values().map(|it| it.value.clone()).collect();
    Ok(Known { all, voters: machine.membership.membership().voter_ids().collect(), with_grace })
}

/// Blocks. Where it was cut short it is ended by the next call, and the store does not open before that.
pub fn go_on_alone(path: &Path, now: UnixMillis) -> Result<Survivor, StoreError> {
    match Plan::read(path)? {
        Some(plan) => plan.carry_out(path),
        None => prepare(path, now)?.carry_out(path),
    }
}

/// Replaces a stopped director's state by this one of its cluster. None: that would lose changes, if only at the end of
/// its log. Blocks.
pub(super) fn replace_by(path: &Path, image: &Image) -> Result<Option<Survivor>, StoreError> {
    let disk = Arc::new(SledDisk::open(path)?);
    let identity = identity_of(&*disk, path)?;
    if read(disk)?.0.state.would_lose_to(&image.state) {
        return Ok(None);
    }
    let Some(reached) = image.meta.last_log_id else { return Err(StoreError::Empty { path: path.to_owned() }) };
    let leader = reached.committed_leader_id();
    let state = snapshot::encode(&image.meta, &image.state)?;
    let fresh =
        Fresh { identity: &identity, vote: Vote::new(leader.term, leader.node_id), meta: image.meta.clone(), state };
    lay_out(path, image.state.revision(), &fresh)?.carry_out(path).map(Some)
}

/// Whether there is a store that knows a cluster.
pub(super) fn holds_a_cluster(path: &Path) -> Result<bool, StoreError> {
    check_whole(path)?;
    Ok(path.join("sled").exists() && read(Arc::new(SledDisk::open(path)?))?.0.state.cluster().is_some())
}

/// Makes this state the store's, and its director a cluster of its own.
pub(super) fn replace(
    path: &Path,
    machine: Machine,
    identity: &Identity,
    term: u64,
    now: UnixMillis,
) -> Result<Survivor, StoreError> {
    durable::create_directory(path)?;
    let revision = machine.state.revision();
    lay_out(path, revision, &Fresh::alone(path, machine, identity, term, now)?)?.carry_out(path)
}

/// Refuses a store of which only a part has been replaced.
pub(super) fn check_whole(path: &Path) -> Result<(), StoreError> {
    match Plan::read(path)? {
        Some(_) => Err(StoreError::HalfRecovered { path: path.to_owned() }),
        None => Ok(()),
    }
}

/// What is left to do when the new store is whole.
#[derive(Serialize, Deserialize)]
struct Plan {
    revision: Revision,
    /// The folder for the former store.
    keep_as: String,
}

impl Plan {
    fn read(path: &Path) -> Result<Option<Self>, StoreError> {
        let framed = durable::read_file(&path.join(FRESH).join(PLAN))?;
        framed.map(|framed| record::unseal("the recovery plan", PLAN.as_bytes(), &framed, path)).transpose()
    }

    /// Each step may have been done already.
    fn carry_out(self, path: &Path) -> Result<Survivor, StoreError> {
        let _lock = durable::lock_directory(path)?;
        let (fresh, kept) = (path.join(FRESH), path.join(&self.keep_as));
        durable::create_directory(&kept)?;
        for part in PARTS {
            let (new, place) = (fresh.join(part), path.join(part));
            // One that is gone is in its place already.
            if new.exists() {
                if place.exists() {
                    move_part(&place, &kept.join(part))?;
                }
                move_part(&new, &place)?;
            }
        }
        let plan = fresh.join(PLAN);
        fs::remove_file(&plan).map_err(durable::io_error("remove the file", &plan))?;
        fs::remove_dir_all(&fresh).map_err(durable::io_error("remove the directory", &fresh))?;
        Ok(Survivor { revision: self.revision, kept })
    }
}

/// Makes the new store beside the former one, which is not changed.
fn prepare(path: &Path, now: UnixMillis) -> Result<Plan, StoreError> {
    let disk = Arc::new(SledDisk::open(path)?);
    let identity = identity_of(&*disk, path)?;
    let (mut machine, term) = read(disk)?;
    if machine.state.cluster().is_none() {
        return Err(StoreError::Empty { path: path.to_owned() });
    }
    // A majority without this store may have given them away.
    machine.state.rest_what_comes_next(now);
    machine.state.confirm_others_off(identity.director);
    let revision = machine.state.revision();
    lay_out(path, revision, &Fresh::alone(path, machine, &identity, term, now)?)
}

fn identity_of(disk: &dyn Disk, path: &Path) -> Result<Identity, StoreError> {
    identity::recorded(disk)?.ok_or_else(|| StoreError::Empty { path: path.to_owned() })
}

fn branch_id(store_id: &str, now: UnixMillis) -> u64 {
    let mut hasher = DefaultHasher::new();
    (store_id, now).hash(&mut hasher);
    hasher.finish().max(1)
}

/// More with each microsecond: so it is ahead of whatever was made of the same state before.
fn ahead(now: UnixMillis) -> u64 {
    now.saturating_sub(BEGINNING).saturating_mul(1_000).saturating_add(AHEAD)
}

/// A term later than all that followed from the same store before: it tells the time.
pub(super) fn later(term: u64, now: UnixMillis) -> u64 {
    ahead(now).max(term.saturating_add(1))
}

/// `revision`: of the last change that is in it.
fn lay_out(path: &Path, revision: Revision, store: &Fresh<'_>) -> Result<Plan, StoreError> {
    let fresh = path.join(FRESH);
    if fresh.exists() {
        fs::remove_dir_all(&fresh).map_err(durable::io_error("remove", &fresh))?;
    }
    store.write(&SledDisk::open(&fresh)?)?;
    let mut names = (1..).map(|number| format!("before-recovery-{number}"));
    let keep_as = names.find(|name| !path.join(name).exists()).expect("there is always another number");
    let plan = Plan { revision, keep_as };
    durable::replace_file(&fresh, PLAN, &record::seal("the recovery plan", PLAN.as_bytes(), &plan)?)?;
    Ok(plan)
}

/// What stands in a store whose log is empty yet.
pub(super) struct Fresh<'a> {
    identity: &'a Identity,
    vote: Vote,
    meta: SnapshotMeta,
    state: Vec<u8>,
}

impl<'a> Fresh<'a> {
    /// Of a director that is a cluster of its own. `path`: of the store, for errors.
    pub fn alone(
        path: &Path,
        mut machine: Machine,
        identity: &'a Identity,
        term: u64,
        now: UnixMillis,
    ) -> Result<Self, StoreError> {
        let (own, ahead) = (identity.director, ahead(now));
        let last = machine.last_applied.index().unwrap_or(0);
        let listed = machine.state.directors().values().find(|it| it.value.id == own).map(|it| it.value.name.clone());
        let name = listed.ok_or_else(|| StoreError::Unlisted { path: path.to_owned(), director: own })?;
        machine.state.branch_off(&name, &identity.store_id, branch_id(&identity.store_id, now), ahead);
        let term = further(term, ahead);
        let leader = LeaderIdOf::<TypeConfig>::new_committed(term, own.0);
        let reached = Some(LogId::new(leader, further(last, ahead)));
        // Where it is reached the list of directors says.
        let alone = Membership::new_with_defaults(vec![BTreeSet::from([own.0])], []);
        let meta = SnapshotMeta { last_log_id: reached, last_membership: StoredMembership::new(reached, alone) };
        let state = snapshot::encode(&meta, &machine.state)?;
        Ok(Self { identity, vote: Vote::new(term, own.0), meta, state })
    }

    /// The disk has no store yet.
    pub fn write(&self, disk: &dyn Disk) -> Result<(), StoreError> {
        let Self { identity, vote, meta, state } = self;
        disk.put_file(&snapshot::name(meta), state)?;
        disk.commit(vec![
            record::put("the identity record", keys::IDENTITY, identity)?,
            record::put("the vote", keys::VOTE, vote)?,
            record::put("the purged log id", keys::PURGED, &meta.last_log_id)?,
            record::put("the committed log id", keys::COMMITTED, &meta.last_log_id)?,
        ])
    }
}

/// The state with everything that is in the log, and the newest term.
fn read(disk: Arc<dyn Disk>) -> Result<(Machine, u64), StoreError> {
    let (snapshots, image) = Snapshots::open(disk.clone(), Arc::<Counters>::default())?;
    let view = opening::recover(&*disk, image.as_ref().and_then(|image| image.meta.last_log_id))?;
    let term = view.vote.map_or(0, |vote| vote.leader_id().term);
    let machine = StateMachine::new(image, snapshots, Checks::None, Workers::Threads);
    opening::replay(&*disk, &machine, u64::MAX - 1)?;
    Ok((machine.view().copy(), term))
}

/// Durable when it returns.
fn move_part(from: &Path, to: &Path) -> Result<(), StoreError> {
    fs::rename(from, to).map_err(durable::io_error("move store files into place", to))?;
    [to, from].into_iter().filter_map(Path::parent).try_for_each(durable::sync_directory)
}
