//! The handles of this director's part in Raft, and the queries of who leads and votes.

use std::collections::BTreeSet;
use std::sync::Arc;

use openraft::async_runtime::WatchReceiver;
use openraft::errors::{ClientWriteError, RaftError};
use parking_lot::Mutex;
use twinrail_common::clock;
use twinrail_common::link::{Identity, Links};
use twinrail_failover::Health;
use twinrail_proto::domain::{Name, Revision, UnixMillis};
use twinrail_raft_store::proposal::Proposal;
use twinrail_raft_store::raft::{Raft, TypeConfig};
use twinrail_raft_store::state::Outcome;
use twinrail_raft_store::store::StateView;

use super::peers::{LEFT_BEHIND, Peers, Vote};
use super::rounds::Rounds;
use crate::machine::control::SharedControl;
use crate::machine::members::{Member, Members};
use crate::reports::directors::DirectorReports;

pub struct Consensus {
    pub own: Name,
    pub own_id: u64,
    /// The name in the configuration.
    pub cluster: String,
    pub store_id: String,
    pub raft: Raft,
    pub state: StateView,
    pub identity: Identity,
    pub members: Members,
    pub links: Links,
    pub control: Arc<SharedControl>,
    /// The history of the other directors' logs.
    pub peers: Peers,
    /// Reports travel with the description of a store.
    pub directors: Arc<DirectorReports>,
    /// The newest leadership whose process has ended.
    pub ended_leadership: Mutex<Option<twinrail_raft_store::raft::Vote>>,
    /// Held while the voters of the Raft group change.
    pub voters: tokio::sync::Mutex<()>,
    /// The commands of clients and agents. Those of the leader itself do not wait for them.
    pub writes: Rounds<Proposal, Written>,
}

/// Raft's answer to a proposal.
pub type Written = Result<Outcome, RaftError<TypeConfig, ClientWriteError<TypeConfig>>>;

impl Consensus {
    /// Who leads, as far as this director knows.
    pub fn leader(&self) -> Option<Name> {
        let id = self.raft.server_metrics().borrow_watched().current_leader?;
        self.members.name_of(id)
    }

    /// Handles the exit of a director's process. If it was the leader, an election is needed, even if the process
    /// restarts before any timeout expires.
    pub(crate) fn process_ended(&self, director: &Name) {
        let (leader, vote) = {
            let metrics = self.raft.server_metrics();
            let metrics = metrics.borrow_watched();
            (metrics.current_leader, metrics.vote)
        };
        if leader.is_some_and(|id| self.members.name_of(id).as_ref() == Some(director)) {
            *self.ended_leadership.lock() = Some(vote);
            self.control.announce_verdict();
        }
    }

    pub fn term(&self) -> u64 {
        self.raft.server_metrics().borrow_watched().vote.leader_id.term
    }

    pub fn leads(&self) -> bool {
        self.raft.is_leader()
    }

    /// Whether bootstrap is complete. Until then the list of directors is partial, and no client is served.
    pub fn founded(&self) -> bool {
        self.state.read().cluster().is_some()
    }

    /// Returns when this director has applied the revision.
    pub(crate) async fn applied(&self, revision: Revision) {
        let mut applied = self.state.applied();
        // The sender lives as long as the state view, which this director holds.
        let _ = applied.wait_for(|&it| it >= revision).await;
    }

    /// When the cluster was founded. Waits for that.
    pub(crate) async fn founded_at(&self) -> UnixMillis {
        let mut applied = self.state.applied();
        loop {
            if let Some(founded) = self.state.read().founded_at() {
                return founded;
            }
            let _ = applied.changed().await;
        }
    }

    /// The ids of the voters, as far as this director knows.
    pub fn voter_ids(&self) -> BTreeSet<u64> {
        let metrics = self.raft.server_metrics();
        metrics.borrow_watched().membership_config.membership().voter_ids().collect()
    }

    /// The index of the newest one in this director's log.
    pub fn newest_entry(&self) -> u64 {
        self.raft.metrics().borrow_watched().last_log_index.unwrap_or(0)
    }

    /// Whether this director is the only voter.
    pub fn votes_alone(&self) -> bool {
        self.voter_ids() == BTreeSet::from([self.own_id])
    }

    /// Raft remembers a leader until there is another one.
    pub fn may_lead(&self, director: &Name) -> bool {
        let lost = self.control.health(director) == Health::Failed;
        if *director == self.own {
            return self.reaches_majority();
        }
        !lost && !self.refuses(director) && self.peers.settled.is_led(clock::now())
    }

    /// False for a partitioned leader, and for one whose followers' stores have been replaced.
    pub fn reaches_majority(&self) -> bool {
        let (voters, members) = (self.voter_ids(), self.members.all());
        let follows = |name: &Name| self.control.health(name) != Health::Failed && !self.refuses(name);
        let there = |(name, it): &(&Name, &Member)| voters.contains(&it.id) && (it.id == self.own_id || follows(name));
        2 * members.iter().filter(there).count() > voters.len()
    }

    /// Its store is not the one that is known here, so that its word counts for nothing.
    pub fn refuses(&self, director: &Name) -> bool {
        let id = self.members.id_of(director);
        id.is_some_and(|id| matches!(self.vote_of(director, id), Vote::Refused(_)))
    }

    /// The status of a director's vote. Does not lock the state, so the caller may hold that lock.
    pub fn vote_of(&self, director: &Name, id: u64) -> Vote {
        if id == self.own_id {
            if self.peers.have_left(&self.voter_ids(), clock::now()) {
                return Vote::Refused(LEFT_BEHIND.to_owned());
            }
            let held = self.peers.high_water.check(self.newest_entry(), 0);
            return if held.is_ok() { Vote::Counts } else { Vote::CatchingUp };
        }
        if self.control.health(director) == Health::Failed {
            return Vote::Unreached;
        }
        let own = self.state.applied().borrow().0;
        self.peers.told.lock().get(&id).map_or(Vote::Unreached, |told| told.vote(own, clock::now()))
    }
}
