//! The director's side of the servers' agents.
//!
//! ```text
//!   agents         the service: a machine registers as a server, and receives its assignment
//!   assignment     what a server is to do
//!   renewal        the keys and certificates that go with an assignment
//!   disk_claims    the disks and addresses that servers claim for their profiles
//!   held           identities that servers hold and a restored cluster does not know
//!   reported       profiles that servers run and a restored cluster has elsewhere
//!   lun_rules      the LUNs that servers report, and may write
//!   repair         the moves of applications that have failed
//!   dependencies   whether the profiles that others start after are running
//!   spares         the replacement of lost servers
//! ```

pub mod agents;
pub mod assignment;
pub mod dependencies;
mod disk_claims;
pub mod held;
mod live_moves;
pub mod lun_rules;
mod renewal;
pub mod repair;
mod reported;
pub mod spares;
