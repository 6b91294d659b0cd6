//! The inputs of the control core.

use std::collections::BTreeMap;

use twinrail_failover::Moment;
use twinrail_failover::grace::{Boot, Consent};
use twinrail_failover::vlan_probes::Faults;
use twinrail_proto::domain::{AdapterId, Epoch, Name, Rail, ResourceKind, Revision};
use twinrail_raft_store::state;

use crate::moves::Answer;
use crate::{Admitted, AgentEvent, LeaseGrant, LeaseRequest, Losses, Measurements, Renewal, Seen};

#[derive(Debug)]
pub enum Event<'a> {
    /// Time has passed: see [`Control::next_deadline`](crate::Control::next_deadline).
    Tick,
    Leadership(Leadership),
    /// All directors of the cluster, including this one.
    Members(BTreeMap<Name, Member>),
    /// All paths of this director.
    Paths(Vec<Path>),
    /// All ports of this director on LANs, or on SANs.
    Ports(ResourceKind, Seen),
    /// All faults that the VLAN probes show, of any director.
    VlanFaults(Faults),
    /// Repeated about twice a second.
    Measured(Measurements),
    /// The number of frames or SCSI commands that this director has forwarded from the server of each adapter.
    Traffic(BTreeMap<AdapterId, u64>),
    /// A message from a server's agent. Later sessions have higher numbers.
    Agent {
        server: Name,
        session: u64,
        event: AgentEvent,
    },

    /// The log is applied up to `revision`. Without `changes`, anything may have changed.
    Applied {
        revision: Revision,
        changes: Option<Vec<&'a state::Event>>,
    },
    /// The tables must be built again, although the state is the same.
    Republish,
    /// The answer to [`Effect::Publish`](crate::Effect::Publish): the vNICs that the datapath carries now.
    Published(BTreeMap<AdapterId, Epoch>),
    /// The vHBAs run on the table of this number.
    Adopted(u64),
    /// All vHBAs whose commands pass.
    Admitted(BTreeMap<AdapterId, Admitted>),
    /// The datapath announced a vNIC on its LAN for the first time in this epoch.
    Announced(AdapterId, Epoch),
    /// A failover that this director decided is committed.
    Committed(Name),

    /// This director needs a lease that is requested from now on.
    RenewNow,
    /// The answer to [`Effect::RenewLease`](crate::Effect::RenewLease). A refusal needs no event.
    LeaseGranted(Box<Renewal>, LeaseGrant),
    /// A quorum has confirmed, after this request arrived, that this director leads and has committed up to `commit`.
    /// Requests that arrive later have higher tickets.
    LeaseRequested {
        ticket: u64,
        request: LeaseRequest,
        commit: Revision,
    },

    /// Follows [`AgentEvent::Attached`]. `None`: the agent gives no server leases.
    Booted {
        server: Name,
        session: u64,
        boot: Option<Boot>,
    },
    /// A server's answer to [`Effect::AskServers`](crate::Effect::AskServers).
    Consented {
        server: Name,
        session: u64,
        consent: Consent,
    },

    /// The end of a [`Job`](crate::Job). A placement that was committed gives back the losses that are left.
    JobDone(Option<Losses>),
    /// The answer to the [`Task`](crate::moves::Task) with this ticket.
    MoveAnswered(u64, Answer),
}

/// The state of this director in Raft.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Leadership {
    pub term: u64,
    pub leader: Option<Name>,
    pub leads: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Member {
    pub votes: bool,
    pub store: Store,
}

/// The condition of a director's store.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Store {
    Current,
    /// It must not lead yet.
    CatchingUp,
    /// It is lost, or belongs to another cluster. Its director gets no lease.
    Refused,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Path {
    pub peer: Peer,
    pub rail: Rail,
    pub up: bool,
    /// Zero if the peer was never heard.
    pub last_heard: Moment,
    /// The peer's last hello announced an orderly stop.
    pub goodbye: bool,
    /// When the peer's kernel last reported that no process listens for hellos.
    pub refused: Option<Moment>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Peer {
    Director(Name),
    Server(Name),
}
