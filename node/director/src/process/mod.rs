//! The director's process.
//!
//! ```text
//!   run        opens a real machine's disk, sockets and threads
//!   assembly   builds a director on them, or on a simulation, and starts its tasks
//!   bulk       the runtime for the work that grows with the cluster
//! ```

pub mod assembly;
pub mod bulk;
pub mod run;
mod stay;
