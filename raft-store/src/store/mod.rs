//! The Raft log, the vote and the snapshots of one director, durable; and the replicated state that is built from them.
//!
//! ```text
//!            openraft
//!      ┌────────┴─────────┐
//!   LogStore          StateMachine ──▶ StateView: read, subscribe, resume      what the director and the API use
//!   memory view,      State, applied entry by entry
//!   queue, flusher    snapshots: built from a copy, kept as files
//!      └────────┬─────────┘
//!             Disk ◀── SledDisk, ChaosDisk
//! ```
//!
//! Guarantees:
//!
//! * A write that is reported to Raft as durable is on the disk, after fsync. No power cut loses it.
//! * Many writers share a sync (`flusher`).
//! * Every record has a checksum; a store that lost data refuses to open ([`StoreError::Damaged`]). It is never
//!   silently emptied: a director that forgot its vote could elect two leaders.
//! * One directory serves one director of one cluster, and one process at a time.

mod backup;
mod counters;
pub mod disk;
mod error;
mod feed;
mod flusher;
mod identity;
mod keys;
mod log_shared;
mod log_store;
mod log_view;
mod opening;
mod queue;
mod record;
mod snapshot;
mod state_machine;
mod survivor;
mod workers;

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::Arc;

pub use backup::{Backup, BackupError, Restored};
pub use counters::{Counters, CountersView};
pub use disk::durable::disk_used;
pub use error::StoreError;
pub use feed::{Compacted, HISTORY_REVISIONS, RevisionEvents, Subscription};
pub use identity::Identity;
pub use log_store::{LogReader, LogStore, REPLICATION_BYTES};
pub use log_view::{CACHE_BYTES, CACHE_ENTRIES};
pub use queue::QUEUE_LIMIT;
pub use snapshot::{check_received as check_snapshot, received_state as snapshot_state};
pub use state_machine::{SnapshotBuilder, StateMachine, StateView};
pub use survivor::{Known, Survivor, go_on_alone, known_directors};

pub use workers::{Settle, Workers};

use twinrail_proto::domain::UnixMillis;

use crate::types::Vote;
use disk::{Disk, SledDisk};
use log_shared::Shared;
use snapshot::Snapshots;

/// An open store: give `log` and `machine` to Raft, keep the rest. It is closed when Raft has dropped both.
pub struct Store {
    /// As recorded: the store id is that of the first open.
    pub identity: Identity,
    pub log: LogStore,
    pub machine: StateMachine,
    pub view: StateView,
    pub counters: Arc<Counters>,
    /// It would lead at once.
    pub votes_alone: bool,
    /// The index of the newest entry, which may not be committed.
    pub last: u64,
}

impl Store {
    /// Opens the store in a directory, or makes it. Blocks.
    pub fn open_directory(path: &Path, wanted: Identity, checks: Checks) -> Result<Self, StoreError> {
        survivor::check_whole(path)?;
        Self::open(Arc::new(SledDisk::open(path)?), wanted, checks)
    }

    /// Opens the store on a disk, or makes it. Blocks.
    pub fn open(disk: Arc<dyn Disk>, wanted: Identity, checks: Checks) -> Result<Self, StoreError> {
        Self::open_with(disk, wanted, checks, Workers::Threads)
    }

    /// The same, with a say in who does the blocking work from then on.
    pub fn open_with(
        disk: Arc<dyn Disk>,
        wanted: Identity,
        checks: Checks,
        workers: Workers,
    ) -> Result<Self, StoreError> {
        let identity = identity::claim(&*disk, wanted)?;
        let counters = Arc::<Counters>::default();
        let (snapshots, image) = Snapshots::open(disk.clone(), counters.clone())?;
        let reached = image.as_ref().and_then(|image| image.meta.last_log_id);
        let voters = image.as_ref().map(|image| image.meta.last_membership.membership().voter_ids().collect());
        let view = opening::recover(&*disk, reached)?;
        tracing::info!(
            path = %disk.location().display(),
            snapshot = ?reached.map(|id| id.index()),
            term = ?view.last().map(|id| id.committed_leader_id().term),
            last = ?view.last().map(|id| id.index()),
            "store opened"
        );
        let last = view.last().map_or(0, |it| it.index());
        let votes_alone = view.voters.clone().or(voters) == Some(BTreeSet::from([identity.director.0]));
        let machine = StateMachine::new(image, snapshots, checks, workers.clone());
        // The rest of the log may have to be taken back.
        opening::replay(&*disk, &machine, view.committed.map_or(0, |it| it.index()))?;
        let log = LogStore::start(Arc::new(Shared::new(view, disk, counters.clone(), workers)))?;
        let view = machine.view();
        Ok(Self { identity, log, view, machine, counters, votes_alone, last })
    }

    /// For a director that decides alone, before each start: it leads by a term that nobody had before. If its store was set back to an older
    /// copy it would lead one twice, and its entries could not be told from those that the others have of it.
    pub async fn begin_later_term(&self, now: UnixMillis) -> Result<(), StoreError> {
        let term = survivor::later(self.log.term(), now);
        self.log.vote(Vote::new(term, self.identity.director.0)).await
    }
}

/// Whether the state's invariants are checked after every apply.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Checks {
    /// Tests and simulation: the cost grows with the state.
    EveryApply,
    None,
}
