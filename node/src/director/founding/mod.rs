//! The founding of a cluster, and its recovery after stores were lost, copied or set back.
//!
//! ```text
//!   founders     waits until all founders are there, with new stores
//!   remembering  unless a server knows of a cluster that none of them has
//!   bootstrap    writes down who they are, and claims each director's id for its store
//!   backup       the state as a file
//!   recover      the one store that is left becomes a cluster, or a backup does; living: unless there is one
//!   rejoin       the others take that cluster's state, where they lose nothing by it
//!   membership   whether this machine has a member's store, before its CA is replaced
//!   look_around  before a director leads: whether another cluster of its name is about to begin
//! ```

pub mod backup;
pub mod bootstrap;
mod ca_file;
pub mod founders;
pub mod living;
pub mod look_around;
pub mod membership;
pub mod recover;
pub mod rejoin;
pub mod remembering;
pub mod report;
