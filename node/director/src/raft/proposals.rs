//! Proposals and linearizable reads on the leader, and the level that all directors can read.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use futures::StreamExt;
use openraft::errors::{ClientWriteError, Fatal, ForwardReason, RaftError};
use openraft::raft::WriteOption;
use openraft::{LinearizerOption, ReadPolicy};
use twinrail_control::Event;
use twinrail_proto::domain::{Name, ResourceKind, Revision};
use twinrail_raft_store::proposal::Proposal;
use twinrail_raft_store::raft::Raft;
use twinrail_raft_store::state::{Applied, Change, Command, Operation, Premise, Rejection, Vocabulary};

use super::calls::{Answer, CallError, Intent, NotLeader, unreadable};
use super::consensus::{Consensus, Written};
use super::peers::Vote;

/// Half of what the log and a message to a follower can hold.
const MAX_COMMAND: usize = 32 << 20;
/// A client's command above this size is decided before it is replicated. What the state accepts is bounded by its limits.
const MAX_UNCHECKED: usize = 64 << 10;

impl Consensus {
    /// A command that this director makes by itself.
    pub fn own_command(&self, operation: Operation) -> Command {
        let (at, actor) = (self.cluster_time(), format!("director {}", self.own));
        Command { request_id: None, at, actor, intent: 0, rules: self.rules(), operation, premise: None }
    }

    /// Commits a step of a plan that this director has made.
    pub(crate) async fn propose_planned(
        &self,
        operation: Operation,
        premise: Option<Premise>,
    ) -> Result<Answer, NotLeader> {
        self.propose(Command { premise, ..self.own_command(operation) }).await
    }

    /// Commits a command. The answer may be a rejection, which is a deterministic answer and no failure.
    pub(crate) async fn propose(&self, command: Command) -> Result<Answer, NotLeader> {
        let is_call = command.request_id.is_some();
        // The preview of its disruptions has checked a batch already.
        let is_unchecked = is_call && command.operation.batch().is_none();
        let proposal = match Proposal::new(command) {
            Ok(proposal) => proposal,
            Err(error) => return Ok(Err(CallError::Storage(format!("cannot encode the command: {error}")))),
        };
        if proposal.encoded_len() > MAX_COMMAND {
            let problem = format!("the change has more than {} MiB in the log; split it", MAX_COMMAND >> 20);
            return Ok(Err(CallError::InvalidTarget(problem)));
        }
        if is_unchecked
            && proposal.encoded_len() > MAX_UNCHECKED
            && let Some(rejection) = Box::pin(self.rejection_of(proposal.clone())).await?
        {
            return Ok(Err(CallError::Rejected(rejection)));
        }
        let mut written = self.write(proposal.clone(), is_call).await;
        if waits_for_majority(&written) && self.read_index().await.is_ok() {
            written = self.write(proposal, is_call).await;
        }
        match written {
            Ok(outcome) => {
                self.note_commit(&outcome).await;
                Ok(outcome.map_err(CallError::Rejected))
            }
            Err(RaftError::APIError(ClientWriteError::ForwardToLeader(_))) => Err(NotLeader),
            // With its disk gone this director ends in a moment, and the others may have what it wrote.
            Err(RaftError::APIError(ClientWriteError::LogEntryDiscarded(_)) | RaftError::Fatal(_)) => {
                Ok(Err(CallError::Deposed))
            }
            Err(RaftError::APIError(error)) => Ok(Err(CallError::Storage(error.to_string()))),
        }
    }

    async fn write(&self, proposal: Proposal, is_call: bool) -> Written {
        let written = match is_call {
            true => self.writes.join(proposal).await,
            false => write_all(self.raft.clone(), vec![proposal]).await.pop(),
        };
        written.unwrap_or(Err(RaftError::Fatal(Fatal::Stopped)))
    }

    async fn rejection_of(&self, proposal: Proposal) -> Result<Option<Rejection>, NotLeader> {
        self.applied(self.read_index().await?).await;
        let state = self.state.read();
        let preview = tokio::task::spawn_blocking(move || state.preview(&*proposal.command().ok()?).err());
        preview.await.map_err(|_| NotLeader)
    }

    /// A failover that this director decided is committed: the one time of a receipt that its own command cannot hold.
    async fn note_commit(&self, outcome: &Result<Applied, Rejection>) {
        let Some(applied) = outcome.as_ref().ok().filter(|it| !it.replayed) else { return };
        let receipts = applied.events.iter().filter(|it| it.key.kind == ResourceKind::Failover);
        for receipt in receipts.filter(|it| it.change == Change::Created) {
            self.control.send(Event::Committed(receipt.key.name.clone())).await;
        }
    }

    /// Confirms with a quorum that this director leads, and says up to where a linearizable read must have applied.
    pub(crate) async fn read_index(&self) -> Result<Revision, NotLeader> {
        self.read_index_by(ReadPolicy::ReadIndex.into()).await
    }

    /// The same, from the next heartbeat: no majority is asked for it.
    pub(crate) async fn next_read_index(&self) -> Result<Revision, NotLeader> {
        self.read_index_by(LinearizerOption::new(Some(Duration::ZERO), false)).await
    }

    async fn read_index_by(&self, option: LinearizerOption) -> Result<Revision, NotLeader> {
        let linearizer = self.raft.get_read_linearizer(option).await.map_err(|_| NotLeader)?;
        Ok(Revision(linearizer.read_log_id().index()))
    }

    /// A director that may not understand this vocabulary: its version is too old, or it has not reported since this
    /// director started. A director that was added but never ran has yet to show that it can read the log.
    pub fn director_without(&self, needed: Vocabulary) -> Option<Name> {
        let fresh: BTreeSet<Name> = {
            let state = self.state.read();
            if state.level() >= needed {
                return None;
            }
            state
                .directors()
                .values()
                .map(|it| &it.value)
                .filter(|it| it.store_id.is_none())
                .map(|it| it.name.clone())
                .collect()
        };
        let told = self.peers.told.lock();
        let knows = |name: &Name, id: u64| match told.get(&id).and_then(|it| it.vocabulary) {
            Some(known) => known >= needed,
            None => fresh.contains(name) && !self.control.is_alive(name),
        };
        let members = self.members.all();
        members.iter().find(|(name, it)| it.id != self.own_id && !knows(name, it.id)).map(|(name, _)| name.clone())
    }

    /// The rules level of new commands. A level is finalised only when all directors have it, and none can be rolled
    /// back afterwards, so it does not matter which of them are running.
    pub fn rules(&self) -> u8 {
        self.state.read().level().rules()
    }

    /// Whether this leader has said that it cannot read what a client wants.
    pub fn cannot_read(&self, leader: &Name, intent: &Intent) -> bool {
        let Intent::Apply(operation) = intent else { return false };
        let id = self.members.all().get(leader).map(|it| it.id);
        let known = id.and_then(|id| self.peers.vocabulary_of(id));
        known.is_some_and(|known| known < operation.vocabulary())
    }

    /// Makes a change that this director wants by itself, as soon as all can read it.
    pub async fn propose_when_all_can_read(&self, operation: Operation) {
        if self.check_level(&operation).is_ok() {
            let _ = self.propose(self.own_command(operation)).await;
        }
    }

    /// Whether all directors can read the operation, also after a rollback.
    pub fn check_level(&self, operation: &Operation) -> Result<(), CallError> {
        if let Some(older) = self.director_without(operation.vocabulary()) {
            return Err(unreadable(&older));
        }
        match operation {
            _ if operation.vocabulary() <= self.state.read().level() => Ok(()),
            // A director that is down may have been rolled back since its last report.
            Operation::Finalize { .. } => {
                let members = self.members.all();
                let absent = members.iter().find(|(name, it)| self.vote_of(name, it.id) != Vote::Counts);
                absent.map_or(Ok(()), |(name, _)| Err(unreadable(name)))
            }
            _ => Err(CallError::InvalidTarget(
                "the previous release does not support this change: run `twinrail cluster finalize` to complete the upgrade".to_owned(),
            )),
        }
    }
}

pub(crate) async fn write_in_rounds(consensus: Arc<Consensus>) {
    consensus.writes.run(|proposals| write_all(consensus.raft.clone(), proposals)).await
}

/// The answers end early if Raft stops.
async fn write_all(raft: Raft, proposals: Vec<Proposal>) -> Vec<Written> {
    let Ok(answers) = raft.client_write_many(proposals, WriteOption::default()).await else { return Vec::new() };
    answers.map(|answer| answer?.map(|written| written.response).map_err(RaftError::APIError)).collect().await
}

/// A leader may write from when a majority has answered it; one that was elected just now is asked to write before that.
fn waits_for_majority(written: &Written) -> bool {
    matches!(written, Err(RaftError::APIError(ClientWriteError::ForwardToLeader(it))) if it.reason == ForwardReason::LeaseExpired)
}
