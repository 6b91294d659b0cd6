//! Backups, and recovery after stores were lost, copied or rolled back. See docs/internals/recovery.md.
//!
//! ```text
//!   backup       writes the state to a file
//!   schedule     does that every hour
//!   recover      turns a surviving store or a backup into a cluster with one voter
//!   probe        probes the other directors
//!   decision     decides from their answers whether to keep the local store
//!   rejoin       acts on that decision before Raft starts
//!   look_around  repeats the decision before the director votes
//!   membership   checks for a member's store before the CA is replaced
//! ```

pub mod backup;
pub mod ca_file;
mod decision;
pub mod look_around;
pub mod membership;
pub mod probe;
pub mod recover;
pub mod rejoin;
pub mod report;
pub mod schedule;
