//! This director as a member of its cluster.
//!
//! ```text
//!   core        the handles that the layers above share
//!   calls       the API's calls, from the director that was asked to the leader
//!   peers       asks the other directors for their reports, and acts on them
//!   status      the cluster as this director sees it
//!   homeless    counts and explains the adapters without a home
//!   bootstrap   creates a cluster, and registers each new director
//!   recovery    backups; recovers, restores or rejoins a cluster
//!   trust       admits machines, and rotates the CA
//!   upgrade     restarts a director into the installed program
//!   error       the errors that end a director
//! ```

pub mod bootstrap;
pub mod calls;
pub mod core;
pub mod error;
pub mod homeless;
pub mod peers;
pub mod recovery;
pub mod status;
pub mod trust;
pub mod upgrade;
