//! The replicated state behind openraft: it applies committed entries in order, and produces responses, events and
//! snapshots.
//!
//! Each entry is applied to a copy, which then replaces the published version. So a reader never waits for an apply, and an
//! apply never waits for a reader.
//!
//! The state is in memory. After a restart it is that of the newest snapshot, and openraft applies the committed
//! entries after it again. A rejection is an ordinary response: every director gives the same one.

use std::borrow::Cow;
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use futures::{Stream, StreamExt};
use openraft::entry::RaftEntry;
use openraft::storage::{EntryResponder, RaftStateMachine};
use openraft::{EntryPayload, LogIdOptionExt, OptionalSend, RaftSnapshotBuilder};
use parking_lot::RwLock;
use tokio::sync::watch;
use twinrail_proto::domain::Revision;

use super::feed::{Feed, Subscription};
use super::snapshot::{self, Image, Snapshots};
use super::{Checks, Compacted, StoreError, Workers};
use crate::state::{Applied, Audience, Command, Outcome, Shared, State};
use crate::types::{Entry, LogId, Snapshot, SnapshotMeta, StoredMembership, TypeConfig};

/// The state, and how far the log is in it.
#[derive(Clone, Default)]
pub(super) struct Machine {
    pub state: Shared<State>,
    pub last_applied: Option<LogId>,
    pub membership: Shared<StoredMembership>,
}

impl Machine {
    fn revision(&self) -> Revision {
        Revision(self.last_applied.index().unwrap_or(0))
    }

    pub fn meta(&self) -> SnapshotMeta {
        SnapshotMeta { last_log_id: self.last_applied, last_membership: StoredMembership::clone(&self.membership) }
    }
}

impl From<Image> for Machine {
    fn from(Image { meta, state }: Image) -> Self {
        Self { state: state.into(), last_applied: meta.last_log_id, membership: meta.last_membership.into() }
    }
}

/// An entry of this many bytes can take longer than a heartbeat.
const LARGE_ENTRY: usize = 64 << 10;

/// openraft's handle: the only one that changes the state.
#[derive(Clone)]
pub struct StateMachine {
    view: StateView,
    snapshots: Arc<Snapshots>,
    checks: Checks,
    workers: Workers,
}

/// Everybody else's handle.
#[derive(Clone)]
pub struct StateView {
    /// Locked only to copy or replace its pointers.
    machine: Arc<RwLock<Machine>>,
    feed: Arc<Feed>,
    applied_bytes: Arc<AtomicU64>,
}

impl StateView {
    pub(super) fn copy(&self) -> Machine {
        self.machine.read().clone()
    }

    /// The version of the state that is current now. Later commands do not change it.
    pub fn read(&self) -> Shared<State> {
        self.machine.read().state.clone()
    }

    /// The former version is freed after the lock is released.
    fn replace(&self, machine: Machine) {
        let _former = std::mem::replace(&mut *self.machine.write(), machine);
    }

    /// The size of all commands that this process has applied.
    pub fn applied_bytes(&self) -> u64 {
        self.applied_bytes.load(Ordering::Relaxed)
    }

    /// How many directors vote, as of what was applied.
    pub fn voters(&self) -> usize {
        self.machine.read().membership.membership().voter_ids().count()
    }

    /// The last applied revision, whether it changed anything or not.
    pub fn applied(&self) -> watch::Receiver<Revision> {
        self.feed.applied()
    }

    /// The changes from now on.
    pub fn subscribe(&self) -> Subscription {
        self.feed.subscribe()
    }

    /// The changes after a revision.
    pub fn resume(&self, after: Revision) -> Result<Subscription, Compacted> {
        self.feed.resume(after)
    }
}

impl StateMachine {
    pub(super) fn new(image: Option<Image>, snapshots: Arc<Snapshots>, checks: Checks, workers: Workers) -> Self {
        let machine = image.map(Machine::from).unwrap_or_default();
        let feed = Arc::new(Feed::new(machine.revision()));
        let view = StateView { machine: Arc::new(RwLock::new(machine)), feed, applied_bytes: Arc::default() };
        Self { view, snapshots, checks, workers }
    }

    pub fn view(&self) -> StateView {
        self.view.clone()
    }

    pub(super) fn last_applied(&self) -> Option<LogId> {
        self.view.machine.read().last_applied
    }

    pub(super) fn apply_entry(&self, audience: Audience, entry: &Entry) -> Result<Outcome, StoreError> {
        self.apply_command(audience, entry, command_of(entry)?.as_deref())
    }

    /// An entry that may take longer than a heartbeat is not applied on a thread of the runtime.
    async fn apply_anywhere(&self, audience: Audience, entry: Entry) -> Result<Outcome, StoreError> {
        if size_of_command(&entry) < LARGE_ENTRY {
            let command = command_of(&entry)?;
            if !command.as_ref().is_some_and(|command| self.view.read().is_wide(&command.operation)) {
                return self.apply_command(audience, &entry, command.as_deref());
            }
        }
        let machine = self.clone();
        self.workers.run(move || machine.apply_entry(audience, &entry)).await
    }

    fn apply_command(
        &self,
        audience: Audience,
        entry: &Entry,
        command: Option<&Command>,
    ) -> Result<Outcome, StoreError> {
        let log_id = entry.log_id();
        let revision = Revision(log_id.index());
        let mut machine = self.view.copy();
        let outcome = match command {
            Some(command) => machine.state.apply_for(audience, revision, command),
            None => Ok(Applied { revision, ..Applied::default() }),
        };
        if let EntryPayload::Membership(membership) = &entry.payload {
            machine.membership = StoredMembership::new(Some(log_id), membership.clone()).into();
        }
        machine.last_applied = Some(log_id);
        if self.checks == Checks::EveryApply {
            check(revision, &machine.state)?;
        }
        self.view.replace(machine);
        self.view.applied_bytes.fetch_add(size_of_command(entry) as u64, Ordering::Relaxed);
        let changed = outcome.as_ref().ok().filter(|applied| !applied.replayed);
        self.view.feed.publish(revision, changed.map(|applied| applied.events.clone()).unwrap_or_default());
        Ok(outcome)
    }
}

fn command_of(entry: &Entry) -> Result<Option<Cow<'_, Command>>, StoreError> {
    let EntryPayload::Normal(proposal) = &entry.payload else { return Ok(None) };
    let revision = Revision(entry.log_id().index());
    proposal.command().map(Some).map_err(|source| StoreError::Unreadable { revision, source })
}

fn size_of_command(entry: &Entry) -> usize {
    if let EntryPayload::Normal(proposal) = &entry.payload { proposal.encoded_len() } else { 0 }
}

fn check(revision: Revision, state: &State) -> Result<(), StoreError> {
    state.validate().map_err(|violations| {
        let violations = violations.iter().map(|violation| format!("{violation:?}")).collect::<Vec<_>>().join("; ");
        StoreError::InvariantsBroken { revision, violations }
    })
}

impl RaftStateMachine<TypeConfig> for StateMachine {
    type SnapshotData = Vec<u8>;
    type SnapshotBuilder = SnapshotBuilder;

    async fn applied_state(&mut self) -> io::Result<(Option<LogId>, StoredMembership)> {
        let meta = self.view.copy().meta();
        Ok((meta.last_log_id, meta.last_membership))
    }

    async fn apply<Strm>(&mut self, mut entries: Strm) -> io::Result<()>
    where
        Strm: Stream<Item = io::Result<EntryResponder<TypeConfig>>> + Unpin + OptionalSend,
    {
        while let Some(item) = entries.next().await {
            let (entry, responder) = item?;
            let audience = if responder.is_some() { Audience::People } else { Audience::Nobody };
            let outcome = self.apply_anywhere(audience, entry).await?;
            if let Some(responder) = responder {
                responder.send(outcome);
            }
        }
        Ok(())
    }

    async fn get_snapshot_builder(&mut self) -> SnapshotBuilder {
        let machine = self.view.copy();
        SnapshotBuilder { machine: Some(machine), snapshots: self.snapshots.clone(), workers: self.workers.clone() }
    }

    async fn install_snapshot(&mut self, meta: &SnapshotMeta, snapshot: Vec<u8>) -> io::Result<()> {
        let (snapshots, meta) = (self.snapshots.clone(), meta.clone());
        let install = move || {
            let image = snapshot::decode_received(&snapshot)?;
            if image.meta != meta {
                let what = format!("its metadata ({}) does not match its contents ({})", meta, image.meta);
                return Err(StoreError::BadSnapshot { what });
            }
            snapshots.keep_received(&meta, &snapshot)?;
            Ok(Machine::from(image))
        };
        let installed = self.workers.run(install).await?;
        let revision = installed.revision();
        self.view.replace(installed);
        self.view.feed.restored(revision);
        Ok(())
    }

    async fn get_current_snapshot(&mut self) -> io::Result<Option<Snapshot>> {
        let snapshots = self.snapshots.clone();
        let newest = self.workers.run(move || snapshots.newest()).await?;
        Ok(newest.map(|(meta, snapshot)| Snapshot { meta, snapshot }))
    }
}

/// How often it is looked whether there is room for a snapshot.
const ROOM_AGAIN: Duration = Duration::from_secs(1);

/// A copy of the state as it was when the builder was made: entries are applied on while it is written.
pub struct SnapshotBuilder {
    /// None once it is built.
    machine: Option<Machine>,
    snapshots: Arc<Snapshots>,
    workers: Workers,
}

impl RaftSnapshotBuilder<TypeConfig> for SnapshotBuilder {
    type SnapshotData = Vec<u8>;

    async fn build_snapshot(&mut self) -> io::Result<Snapshot> {
        let snapshots = self.snapshots.clone();
        let machine = self.machine.take().ok_or_else(|| io::Error::other("this snapshot was built before"))?;
        let build = move || {
            let meta = machine.meta();
            Ok((snapshot::encode(&meta, &machine.state)?, meta))
        };
        let (snapshot, meta) = self.workers.run(build).await?;
        // Raft takes a snapshot that does not fit for the end of the disk. The log may still have room for long.
        let mut told = false;
        while !snapshots.has_room(snapshot.len()) {
            if !std::mem::replace(&mut told, true) {
                tracing::warn!(
                    octets = snapshot.len(),
                    "cannot compact the Raft log: no disk space for a snapshot; free some space"
                );
            }
            tokio::time::sleep(ROOM_AGAIN).await;
        }
        let keep = move || {
            snapshots.keep_built(&meta, &snapshot)?;
            Ok(Snapshot { meta, snapshot })
        };
        Ok(self.workers.run(keep).await?)
    }
}
