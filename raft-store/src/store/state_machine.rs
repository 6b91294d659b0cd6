//! The replicated state behind openraft: it applies committed entries in order, and produces responses, events and
//! snapshots.
//!
//! The state is in memory. After a restart it is that of the newest snapshot, and openraft applies the committed
//! entries after it again. A rejection is an ordinary response: every director gives the same one.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use futures::{Stream, StreamExt};
use openraft::entry::RaftEntry;
use openraft::storage::{EntryResponder, RaftStateMachine};
use openraft::{EntryPayload, LogIdOptionExt, OptionalSend, RaftSnapshotBuilder};
use parking_lot::{MappedRwLockReadGuard, RwLock, RwLockReadGuard, RwLockUpgradableReadGuard};
use tokio::sync::{broadcast, watch};
use twinrail_proto::domain::Revision;

use super::feed::{Feed, Resumed};
use super::snapshot::{self, Image, Snapshots};
use super::{Checks, Compacted, Notice, StoreError, Workers};
use crate::state::{Applied, Audience, Operation, Outcome, State};
use crate::types::{Entry, LogId, Snapshot, SnapshotMeta, StoredMembership, TypeConfig};

/// The state, and how far the log is in it.
#[derive(Clone, Default)]
pub(super) struct Machine {
    pub state: State,
    pub last_applied: Option<LogId>,
    pub membership: StoredMembership,
}

impl Machine {
    fn revision(&self) -> Revision {
        Revision(self.last_applied.index().unwrap_or(0))
    }

    pub fn meta(&self) -> SnapshotMeta {
        SnapshotMeta { last_log_id: self.last_applied, last_membership: self.membership.clone() }
    }
}

impl From<Image> for Machine {
    fn from(Image { meta, state }: Image) -> Self {
        Self { state, last_applied: meta.last_log_id, membership: meta.last_membership }
    }
}

/// An entry of this many bytes can take longer than a heartbeat, so it is not applied on a thread of the runtime.
const LARGE_ENTRY: usize = 64 << 10;

/// openraft's handle: the only one that changes the state.
#[derive(Clone)]
pub struct StateMachine {
    machine: Arc<RwLock<Machine>>,
    feed: Arc<Feed>,
    snapshots: Arc<Snapshots>,
    checks: Checks,
    workers: Workers,
}

/// Everybody else's handle.
#[derive(Clone)]
pub struct StateView {
    machine: Arc<RwLock<Machine>>,
    feed: Arc<Feed>,
}

impl StateView {
    pub(super) fn copy(&self) -> Machine {
        self.machine.read().clone()
    }

    /// The state as it is now, locked against changes: keep it short, and never across an `await`.
    pub fn read(&self) -> MappedRwLockReadGuard<'_, State> {
        RwLockReadGuard::map(self.machine.read(), |machine| &machine.state)
    }

    /// How many directors vote, as of what was applied.
    pub fn voters(&self) -> usize {
        self.machine.read().membership.membership().voter_ids().count()
    }

    /// The last applied revision, whether it changed anything or not.
    pub fn applied(&self) -> watch::Receiver<Revision> {
        self.feed.applied()
    }

    /// From now on. A receiver that lags behind goes on with [`Self::resume`].
    pub fn subscribe(&self) -> broadcast::Receiver<Notice> {
        self.feed.subscribe()
    }

    /// Everything that changed after a revision, and a subscription that goes on from there.
    pub fn resume(&self, after: Revision) -> Result<Resumed, Compacted> {
        self.feed.resume(after)
    }
}

impl StateMachine {
    pub(super) fn new(image: Option<Image>, snapshots: Arc<Snapshots>, checks: Checks, workers: Workers) -> Self {
        let machine = image.map(Machine::from).unwrap_or_default();
        let feed = Arc::new(Feed::new(machine.revision()));
        Self { machine: Arc::new(RwLock::new(machine)), feed, snapshots, checks, workers }
    }

    pub fn view(&self) -> StateView {
        StateView { machine: self.machine.clone(), feed: self.feed.clone() }
    }

    pub(super) fn last_applied(&self) -> Option<LogId> {
        self.machine.read().last_applied
    }

    pub(super) fn apply_entry(&self, audience: Audience, entry: Entry) -> Result<Outcome, StoreError> {
        let log_id = entry.log_id();
        let revision = Revision(log_id.index());
        let command = match &entry.payload {
            EntryPayload::Normal(proposal) => {
                Some(proposal.command().map_err(|source| StoreError::Unreadable { revision, source })?)
            }
            EntryPayload::Blank | EntryPayload::Membership(_) => None,
        };
        // Readers, and with them the renewal of leases, continue while the command is worked out.
        let machine = self.machine.upgradable_read();
        let decision = command.as_ref().filter(|command| command.operation != Operation::CorrectTime);
        let decision = decision.map(|command| machine.state.decide(audience, revision, command));
        let mut machine = RwLockUpgradableReadGuard::upgrade(machine);
        let outcome = match (&command, decision) {
            (Some(command), Some(decision)) => decision.map(|made| machine.state.install(audience, command, made)),
            (Some(command), None) => machine.state.apply_for(audience, revision, command),
            (None, _) => Ok(Applied { revision, ..Applied::default() }),
        };
        if let EntryPayload::Membership(membership) = &entry.payload {
            machine.membership = StoredMembership::new(Some(log_id), membership.clone());
        }
        machine.last_applied = Some(log_id);
        if self.checks == Checks::EveryApply {
            check(revision, &machine.state)?;
        }
        drop(machine);
        let changed = outcome.as_ref().ok().filter(|applied| !applied.replayed);
        self.feed.publish(revision, changed.map(|applied| applied.events.clone()).unwrap_or_default());
        Ok(outcome)
    }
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
        let machine = self.machine.read();
        Ok((machine.last_applied, machine.membership.clone()))
    }

    async fn apply<Strm>(&mut self, mut entries: Strm) -> io::Result<()>
    where
        Strm: Stream<Item = io::Result<EntryResponder<TypeConfig>>> + Unpin + OptionalSend,
    {
        while let Some(item) = entries.next().await {
            let (entry, responder) = item?;
            let audience = if responder.is_some() { Audience::People } else { Audience::Nobody };
            let outcome = match &entry.payload {
                EntryPayload::Normal(proposal) if proposal.encoded_len() >= LARGE_ENTRY => {
                    let machine = self.clone();
                    self.workers.run(move || machine.apply_entry(audience, entry)).await?
                }
                _ => self.apply_entry(audience, entry)?,
            };
            if let Some(responder) = responder {
                responder.send(outcome);
            }
        }
        Ok(())
    }

    async fn get_snapshot_builder(&mut self) -> SnapshotBuilder {
        let machine = self.machine.read().clone();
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
        *self.machine.write() = installed;
        self.feed.restored(revision);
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
