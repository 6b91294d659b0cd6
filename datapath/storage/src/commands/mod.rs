//! SCSI commands over the rails, from a server's agent ([`Initiator`]) to the vHBA's home director ([`Target`]), which
//! has the vHBA's login to the SAN. Both are engines without I/O. [`tcp`] moves their messages; on a verbs rail,
//! [`rdma`] moves the data.
//!
//! ```text
//!   exports ── submit, manage ─▶ Initiator ══ rail A or B ══▶ Target ── submit, manage ─▶ san::Session
//!           ◀─ Completed ───────     │     ◀═════════════════   │    ◀─ reports ─────────
//!                           numbers, keeps, sends       knows each number,
//!                           again until answered        keeps answers until acknowledged
//! ```
//!
//! **Order.** An agent numbers a vHBA's commands as they are submitted, and sends them in that order. The home keeps
//! that order across connections, so the commands of one LUN reach the SAN's session as they were submitted. The array
//! chooses which command in flight it executes first, as the task attributes allow (SAM-5, clause 8).
//!
//! **Replay.** On a new connection in the same epoch, the agent resends every unanswered command under its number. The
//! home executes each number of an (epoch, agent's incarnation) at most once, and resends a lost response from memory.
//! A higher epoch is different, and so is another *instance* of the home in the same epoch (it has a new SAN session
//! after a lost session, a lapsed lease or a restart). After the fence, the agent resends the commands that
//! [`crate::scsi::replay`] calls safe, in the old order and before anything new. An unsafe command that was already
//! sent ends with [`initiator::outcome_unknown`]. A command that was never sent always goes to the new home.
//!
//! **Responses.** Each submitted command is answered exactly once, or reported as ended by a task management function.
//! A response from another epoch or from an abandoned connection is discarded.
//!
//! **Access.** A target serves one (adapter, epoch), and only the newest connection of the bound server's newest agent.
//! It stops on request, and permanently when its SAN session ends. The outcome of the commands in flight is then
//! unknown; a fence and another target decide it.
//!
//! **Memory.** A director holds no more for a vHBA than the highest [`Credits`] that it gave the agent, whatever the
//! agent wants and however slow the SAN is. A received command counts until its response is acknowledged. Lowered
//! credits apply to commands that were never sent before.
//!
//! [`Credits`]: twinrail_proto::rail::command::Credits

mod convert;
pub mod initiator;
pub mod rdma;
pub mod stream;
pub mod target;
pub mod tcp;

pub use initiator::Initiator;
pub use target::Target;

use bytes::Bytes;
use twinrail_proto::rail::command::Head;

/// A connection between an agent and a director, as the engines call it. Never used again after it was closed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct LinkId(pub u64);

/// A message with its data. A clone shares the data.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Parcel {
    pub head: Head,
    pub data: Bytes,
}

/// Task management functions that an agent may have unanswered: each ends many commands, so few are ever needed.
pub const MAX_FUNCTIONS: usize = 64;
