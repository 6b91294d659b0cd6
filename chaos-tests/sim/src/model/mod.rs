//! A model of the failover protocol, small enough to explore exhaustively. It covers an adapter's home, epoch and
//! lease, the director that its server follows, and what reaches the LAN, the server and the array when messages are
//! late or lost and machines die and return.
//!
//! ```text
//!            record (one entry a change)          three directors                    servers
//!   commit ─▶ home, epoch, server, releasing ─▶ tables, lease, failover::takeover ◀─▶ failover::agent
//!                │                                   │            │                     │ frames, commands
//!                └ failover::release ◀── leases ─────┘            └──▶ the array ◀──────┘
//! ```
//!
//! The deciding code is the product's: [`twinrail_failover::agent`] and [`twinrail_failover::ahead`] at each server,
//! [`twinrail_failover::takeover`] at each home, [`twinrail_failover::release`] at the leader,
//! [`twinrail_failover::lease`] in a separate model ([`lease`]). It is part of the states, so the model cannot drift from
//! it. The code around it in `node` and `datapath` (which frame a table admits, when a grant counts, which command belongs
//! to which session) is rewritten here in a few lines each; [`rules`] switches these parts off.
//!
//! Simplifications, and what they cost:
//! * **Consensus.** The record is one list; Raft makes a majority agree on it. Each director sees any prefix, and
//!   begins at the first entry after a restart. Any director may become the home at any time, which is more than any
//!   detector or plan would do.
//! * **Time.** Nothing has a duration. A lease may lapse at any step. For the leader it has certainly ended when it has
//!   lapsed and no grant is in flight; [`lease`] checks that clock drift within the margin allows no more. Waits of
//!   agents and takeovers may end at any step.
//! * **Partitions** are delayed messages: any message may wait for ever. Messages are not duplicated; a lost frame is
//!   one that never arrives.
//! * **One change of homes moves both the vNIC and the vHBA**; one LUN, one block, one write at a time. Reads only
//!   require that the block is never older than the last acknowledged write.
//! * **REPORT LUNS, TEST UNIT READY and attaching** take no time. Logins, LUN RESETs, writes and all answers do.
//! * **Frames that a server gave to its former home before it switched**, or before it let go and said so, may pass late: the
//!   product fences them by time alone. The events `frame-under-way` and `frame-under-way-move` count them.
//! * **Announcements** are one step, which every other director sees, and only where the bounds have a LAN. Their times
//!   are the simulator's part ([`crate::sim`]).
//! * **A process that is stopped or killed while its kernel goes on** is one that takes no step for a while, and perhaps
//!   starts again then.
//! * **Live moves** have one home and no switch ahead of the commit, and only that home lags. The simulator has none of
//!   these limits.
//! * **Switching ahead of the commit** has one successor, and all machines do it or none. The simulator has more
//!   successors, and mixed clusters.
//! * **The quorum grace** has two separate models: [`grace`] for releases, and [`stand_in`] for vHBAs.

pub mod action;
pub mod bounds;
mod candidate;
pub mod check;
mod choice;
pub mod failover;
mod following;
mod frames;
pub mod grace;
pub mod heal;
mod initiator;
pub mod lease;
mod live_move;
mod names;
pub mod properties;
pub mod rules;
pub mod scopes;
pub mod stand_in;
pub mod state;
mod storage;
pub mod story;
