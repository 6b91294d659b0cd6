//! RDMA transfer of command data on `verbs` and `rdma-disks` rails. Heads use the connection's TCP stream, as on any rail.
//! The receiver reads data of a block or more from the sender's registered memory into its own.
//!
//! ```text
//!   sender                                                           receiver
//!   data ─▶ registered buffer (Offers)
//!           Place, head ═══════════════ stream ════════════════════▶ kept in order (Fetches)
//!                       ◀══════════════ RDMA READ ═════════════════  registered buffer ─▶ the parcel's data
//!           used again ◀═══════════════ Fetched, stream ═══════════
//! ```
//!
//! Guarantees:
//! * **No peer writes another's memory.** Both directions are reads. A stopped director that resumes after a takeover
//!   changes nothing at the server: its queue pair there is gone, and a key is valid only for its connection.
//! * Each connection has its own queue pair and protection domain, so a server reaches only the data meant for it. A
//!   false or stale key ends the connection that used it.
//! * Parcels are delivered in stream order. Credits bound the data in flight, as on any rail. Each end also reads at
//!   most [`MAX_DATA`](twinrail_proto::rail::command::MAX_DATA) bytes at a time and lends at most `MOST_LENT`.
//! * When a peer dies, the stream or a read fails. Either ends the connection, and unanswered commands are sent again.
//!
//! Both ends copy once, between registered memory and the command's buffer: registering that buffer would cost more.

#[cfg(feature = "verbs")]
use twinrail_datapath::rail::verbs::{LinkState, LocalPort};

#[cfg(not(feature = "verbs"))]
mod absent;
#[cfg(feature = "verbs")]
mod buffer_pool;
#[cfg(feature = "verbs")]
mod fetches;
#[cfg(feature = "verbs")]
mod offers;
mod ports;
#[cfg(feature = "verbs")]
mod transfer;

#[cfg(not(feature = "verbs"))]
use absent::LocalPort;
#[cfg(not(feature = "verbs"))]
pub(super) use absent::Transfer;
#[cfg(feature = "verbs")]
pub(super) use transfer::Transfer;

pub use ports::DataPorts;

use super::Parcel;

/// What follows from a message of the peer's.
#[cfg_attr(not(feature = "verbs"), expect(dead_code, reason = "no transfer exists without RDMA support"))]
pub(super) enum Heard {
    Nothing,
    /// The peer is to be told this.
    Say(Parcel),
    /// Both ends know each other: the connection can be used.
    Open,
}
