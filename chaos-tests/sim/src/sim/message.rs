//! The messages between simulated machines.

use std::collections::BTreeMap;
use std::rc::Rc;

use twinrail_control::moves::Application;
use twinrail_control::{AgentEvent, LeaseGrant, PermitGrant, Renewal};
use twinrail_failover::application::Goal;
use twinrail_failover::grace::{Boot, Consent, Request};
use twinrail_failover::{Moment, agent};
use twinrail_proto::domain::{AdapterId, Epoch, Name, Revision};
use twinrail_proto::rail::Choice;
use twinrail_raft_store::state::Operation;

use super::consensus;
use super::queue::Nanos;

#[derive(Clone, Debug)]
pub enum Message {
    Raft(consensus::Message),
    /// `life` of the one who asks: what an earlier process was granted is nothing to the next.
    AskLease {
        life: u32,
        renewal: Box<Renewal>,
    },
    GrantLease {
        life: u32,
        renewal: Box<Renewal>,
        grant: LeaseGrant,
    },
    /// A call of the API, from a client, or passed on to the leader.
    Call(Rc<Call>),
    Answered {
        call: u64,
        answer: Answer,
    },
    AskIndex {
        question: u64,
    },
    Index {
        question: u64,
        index: u64,
    },
    Agent(AgentEvent),
    Assigned(Rc<Assigned>),
    /// Follows [`AgentEvent::Attached`].
    Booted(Boot),
    /// `until`, for the invariants: when a lease that counts from the request really ends.
    AskServerLease {
        request: Request,
        until: Nanos,
    },
    Consent(Consent),
    AskPermits {
        asked_at: Moment,
    },
    GrantPermits {
        asked_at: Moment,
        grant: PermitGrant,
    },
    /// A director asks an agent about the service of this revision of a profile.
    Inspect {
        ticket: u64,
        profile: Name,
        revision: Revision,
    },
    Inspected {
        ticket: u64,
        application: Application,
    },
    /// A director asks the leader to switch a live move.
    Switch(Box<Operation>),
    Frame(Frame),
    /// The server follows this epoch.
    Ready {
        adapter: AdapterId,
        epoch: Epoch,
    },
    Word(Word),
    Disk(DiskMessage),
}

/// What a server says to each candidate instead of [`Message::Ready`], where it switches ahead of the commit.
#[derive(Clone, Copy, Debug)]
pub struct Word {
    pub adapter: AdapterId,
    pub epoch: Epoch,
    pub choice: Choice,
    /// Differs after a restart of the agent.
    pub agent: u32,
    /// For the invariants.
    pub sent: u64,
}

/// One call, the same in every attempt.
#[derive(Clone, Debug)]
pub struct Call {
    pub client: u8,
    pub number: u64,
    pub request: String,
    pub intent: Intent,
}

#[derive(Clone, Debug)]
#[expect(clippy::large_enum_variant, reason = "most intents are operations")]
pub enum Intent {
    Apply(Operation),
    /// Without a target, this undeploys the profile.
    Move {
        profile: Name,
        to: Option<Name>,
        force: bool,
    },
    Rebalance,
    MoveHome {
        profile: Name,
        to: Name,
    },
    SetDrained {
        director: Name,
        drained: bool,
    },
    /// The value of a register, as it is now.
    Read {
        register: Name,
    },
    /// The revisions after this one.
    Watch {
        after: Revision,
    },
}

#[derive(Clone, Debug)]
pub enum Answer {
    Done {
        revision: Revision,
    },
    Rejected,
    Value(Option<u32>),
    /// The revisions that changed something, and up to where that is all of them.
    Revisions {
        after: Revision,
        revisions: Vec<u64>,
        upto: Revision,
    },
    Compacted {
        upto: Revision,
    },
}

/// What a director tells a server.
#[derive(Clone, Debug, PartialEq)]
pub struct Assigned {
    pub assignment: agent::Assignment,
    pub has_quorum_lease: bool,
    /// What else of the adapters the server needs to know.
    pub devices: Vec<(AdapterId, Device)>,
    /// The adapters of each preparation on this server.
    pub prepared: BTreeMap<Revision, Vec<AdapterId>>,
    /// The active profiles that have a service.
    pub services: BTreeMap<Name, ServicePlan>,
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub struct ServicePlan {
    /// The revision of the profile.
    pub revision: Revision,
    pub goal: Goal,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Device {
    Vnic { mac: u64 },
    Vhba { wwpn: u64 },
}

/// An Ethernet frame of one vNIC, on a rail.
#[derive(Clone, Copy, Debug)]
pub struct Frame {
    pub adapter: AdapterId,
    pub epoch: Epoch,
    /// Source towards the LAN, destination towards the server.
    pub mac: u64,
    pub kind: FrameKind,
    /// When the server, or the host on the LAN, sent it.
    pub sent: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FrameKind {
    /// Asks the other side to answer.
    Ping,
    Pong,
}

/// Between a server and the home of a vHBA.
#[derive(Clone, Copy, Debug)]
pub enum DiskMessage {
    /// `incarnation`: of the agent that asks. It changes with each move to or from a stand-in.
    Attach {
        adapter: AdapterId,
        epoch: Epoch,
        incarnation: u64,
    },
    Attached {
        adapter: AdapterId,
        epoch: Epoch,
        instance: u64,
    },
    Command {
        adapter: AdapterId,
        epoch: Epoch,
        instance: u64,
        command: Command,
    },
    Completed {
        adapter: AdapterId,
        epoch: Epoch,
        instance: u64,
        order: u64,
        value: Option<u64>,
    },
}

/// A read or a write of one block.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Command {
    /// Its place among the commands of its initiator.
    pub order: u64,
    pub block: u8,
    /// What to write; None: read.
    pub write: Option<u64>,
}
