//! The outputs of the control core.

use std::collections::{BTreeMap, BTreeSet};

use twinrail_failover::release::Complete;
use twinrail_failover::{detector, grace};
use twinrail_proto::domain::{Name, Timing};
use twinrail_raft_store::state::Operation;

use crate::moves::Task;
use crate::repair::Recoveries;
use crate::{Lease, LeaseGrant, Losses, LostServers, PortChange, Refusal, Renewal, ServerLease, Serving, World};

#[derive(Debug, PartialEq)]
pub enum Effect {
    /// Use these timings from now on: one for this director's own actions, one for waiting on others.
    Timing { own: Timing, of_others: Timing },
    /// The health of a director has changed, or whether a majority is heard. These verdicts are new.
    Verdicts(Vec<detector::Event>),
    /// A port of this director has a new state.
    Port(PortChange),
    /// Read the adapters' counters, and answer with [`Event::Traffic`](crate::Event::Traffic).
    CountTraffic,

    /// Build the tables of the vNICs and vHBAs from the state, and give them this number. Answer with
    /// [`Event::Published`](crate::Event::Published), and later with [`Event::Adopted`](crate::Event::Adopted).
    Publish(u64),
    /// The newest table is applied everywhere, so resources that only older tables needed can be closed.
    Settled,
    /// Send these servers their assignments. Without names: all servers.
    NotifyAgents(Option<BTreeSet<Name>>),
    /// This director carries an adapter that a traced failover gave to it.
    Serving(Serving),

    /// Send this request to the leader, which may be this director.
    RenewLease(Box<Renewal>),
    /// The datapath may carry what its tables say until the lease ends.
    ExtendLease(Lease),
    /// Send each of these servers its request for server leases.
    AskServers(BTreeMap<Name, grace::Request>),
    /// The datapath may serve these adapters until their leases end, even without a quorum lease.
    ExtendServerLeases(Vec<ServerLease>),
    /// The answer to the request with this ticket.
    AnswerLease { ticket: u64, answer: Result<LeaseGrant, Refusal> },

    /// Do this as the leader, and answer with [`Event::JobDone`](crate::Event::JobDone). There is one job at a time.
    Job(Box<Job>),
    /// Do this for the move of a profile. The tasks of different profiles run concurrently.
    Move(Box<Task>),
}

#[derive(Debug, PartialEq)]
pub enum Job {
    /// Commit [`Change::next`](crate::Change::next), if there is one.
    Place(World, Losses),
    /// Give the leadership to this director.
    HandOver(Name),
    /// Commit [`LostServers::operations`].
    ReplaceServers(LostServers),
    /// Commit [`Recoveries::next_operation`], if there is one.
    Recover(Recoveries),
    /// Commit this [`Operation::SettleGrace`].
    SettleGraces(Box<Operation>),
    /// Commit [`World::end_release`] for each of them.
    EndReleases(Vec<Complete>),
}
