//! The director's side of the servers' agents.
//!
//! ```text
//!   agents       the service: a machine registers as a server, and receives its assignment
//!   hub          the attached agents' streams and device reports
//!   claims       machines that ask for another machine's name
//!   held         identities that servers hold and a restored cluster does not know
//!   reported     profiles that servers run and a restored cluster has elsewhere
//!   condition    each server's state, paths and problems
//!   spares       the replacement of lost servers
//! ```

pub mod agents;
pub mod assignment;
pub mod claims;
mod condition;
pub mod held;
pub mod hub;
mod live_moves;
mod renewal;
mod reported;
pub mod spares;
