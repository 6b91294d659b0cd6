//! Cluster bootstrap, and recovery after stores were lost, copied or rolled back. See docs/internals/recovery.md.
//!
//! ```text
//!   founders     waits until all initial directors are up with empty stores
//!   remembering  blocks the bootstrap while a server remembers an earlier cluster
//!   bootstrap    records the directors, and claims each director's id for its store
//!   backup       writes the state to a file
//!   recover      turns a surviving store or a backup into a cluster with one voter
//!   living       probes the other directors
//!   decision     decides from their answers whether to keep the local store
//!   rejoin       acts on that decision before Raft starts
//!   look_around  repeats the decision before the director votes
//!   membership   checks for a member's store before the CA is replaced
//! ```

pub mod backup;
pub mod bootstrap;
mod ca_file;
mod decision;
pub mod founders;
pub mod living;
pub mod look_around;
pub mod membership;
pub mod recover;
pub mod rejoin;
pub mod remembering;
pub mod report;
