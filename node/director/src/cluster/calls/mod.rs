//! Calls of the API, from the director that was asked to the one that leads, and the events that follow from them.
//!
//! ```text
//!   cluster ──▶ leader            plans and commits, here or on the director that leads
//!      │          ├─ forward      the way there, on the streams in lines
//!      │          └─ planning     the plans that calls need; preview and bandwidth check them
//!      └──▶ feed                  events of the replicated state
//!   lease, convert                the calls for leases, and the wire form of the control core's types
//! ```

pub mod access;
pub mod bandwidth;
pub mod cluster;
pub mod convert;
pub mod feed;
pub mod forward;
pub mod leader;
pub mod lease;
pub mod lines;
pub mod planning;
pub mod preview;
