//! The director's side of the servers' agents.
//!
//! ```text
//!   agents       the service: a machine registers as a server, and receives its assignment
//!   hub          the attached agents' streams and device reports
//!   claims       machines that ask for another machine's name
//!   disk_claims  the disks and addresses that servers claim for their profiles
//!   held         identities that servers hold and a restored cluster does not know
//!   reported     profiles that servers run and a restored cluster has elsewhere
//!   condition    each server's state, paths and problems
//!   lun_rules    the LUNs that servers report, and may write
//!   shared_disks the disks that vHBAs of several profiles have
//!   recovery     the status of applications, and the moves of those that have failed
//!   dependencies whether the profiles that others start after are running
//!   spares       the replacement of lost servers
//!   coverage     which profiles the spares could take
//! ```

pub mod agents;
pub mod assignment;
pub mod clones;
mod condition;
pub mod coverage;
pub mod dependencies;
pub mod devices;
mod disk_claims;
pub mod held;
pub mod hub;
mod live_moves;
pub mod lun_rules;
mod renewal;
pub mod repair;
mod reported;
mod shared_disks;
pub mod spares;
