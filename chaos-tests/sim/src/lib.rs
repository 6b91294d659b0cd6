//! The failover protocol without machines: a simulator of whole clusters on a virtual clock, and an exhaustive model.
//!
//! ```text
//!   sim        the deciding code and the replicated state under faults from a seed
//!   model      the protocol, small enough for all its states to be gone through
//! ```

pub mod application;
pub mod model;
pub mod sim;
