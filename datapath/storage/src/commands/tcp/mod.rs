//! Command streams over TCP, on both rails: one connection for each (vHBA, path) that is in use.
//!
//! ```text
//!   TcpInitiator ── connects from its address on the rail ──▶ TcpTargets listens on both rails
//!        │ Initiator                                               │ a Target for each vHBA
//!        └─ one epoll: connections                                 └─ one epoll: listeners, connections, SAN sessions
//! ```
//!
//! One thread uses each, and neither blocks: the thread waits on the descriptor until the deadline, then calls `turn`.
//! The source address names a peer, and in a secure cluster the authentication tags of the stream prove it.

mod agent;
mod director;
mod fallback;
mod opening;
mod wire;

pub use agent::{AgentAddresses, TcpInitiator};
pub use director::{Attaching, Listening, MAX_CONNECTIONS, MEMORY, Refusals, TcpTargets};

use std::time::Duration;

/// Descriptors served in one turn.
const READY_AT_ONCE: usize = 64;

/// A turn that looks only at what is ready.
const NO_TIME: Option<Duration> = Some(Duration::ZERO);
