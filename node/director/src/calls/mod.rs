//! Calls of the API, from the director that was asked to the one that leads, and the events that follow from them.
//!
//! ```text
//!   cluster ──▶ leader        plans and commits, here or on the director that leads
//!      │          └─ forward  the way there, on the streams in lines
//!      ├──▶ feed              events of the replicated state
//!      └──▶ homes             what only the home of a vHBA knows
//!   message                   what a client wants, and the answers
//!   peer_check                who may speak to this director on the internal port
//! ```

mod access;
pub mod cluster;
pub mod feed;
pub mod forward;
pub mod homes;
pub mod leader;
pub mod lines;
pub mod message;
pub mod peer_check;
