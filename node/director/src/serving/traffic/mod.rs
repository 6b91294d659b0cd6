//! Current rates and bottlenecks. A home counts all bytes of its adapters, so servers report only the state of their
//! queues. Nothing here is in Raft. Except for the [`history`], directors exchange it only when a client asks.
//!
//! ```text
//!   counters ── sample, each second ──▶ meter ──▶ home ──▶ gather, from all directors ──▶ ranking ──▶ API
//!   the queues here and on the servers ──▶ diagnosis ──┘ └──▶ metrics
//! ```

mod diagnosis;
pub mod drops;
pub mod failovers;
pub mod gather;
pub mod history;
pub mod home;
mod ranking;
pub mod sample;
mod stalls;
