//! The director's side of the servers' agents.
//!
//! ```text
//!   agents       the service: a machine registers as a server, and receives its assignment
//!   hub          the attached agents' streams and device reports
//!   claims       machines that ask for another machine's name
//!   held         identities that servers hold and a restored cluster does not know
//! ```

pub mod agents;
pub mod assignment;
pub mod claims;
pub mod held;
pub mod hub;
mod renewal;
