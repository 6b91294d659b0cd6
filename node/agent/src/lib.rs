//! A server's agent: keeps the vNICs that the directors assign to this server as real devices, and each of them connected
//! to its home.
//!
//! Each directory uses only those below it.
//!
//! ```text
//!   run             starts and stops the agent, and drives `failover::agent`, which decides: start reading here
//!   directors       one stream to each director: assignments, reports, inspections, keys
//!   vnic            network devices, and the datapath's table
//!   device_daemon   the second process, which keeps disks and TAP devices while the agent restarts
//!   application     addresses, mounts and services
//!   status          `twinrail server status`
//!   vhba            disks: their data path and their exports
//!   state           what is kept on disk
//! ```
//!
//! Entry points return a boxed future. Otherwise the calling crate would compile the whole future again.

#![cfg_attr(test, allow(clippy::disallowed_methods, reason = "tests use their own files"))]

mod application;
#[expect(clippy::disallowed_methods, reason = "the agent's directories, and /proc")]
mod device_daemon;
mod directors;
mod error;
mod message;
mod run;
#[expect(clippy::disallowed_methods, reason = "the agent's directories")]
mod state;
pub mod status;
#[expect(clippy::disallowed_methods, reason = "the agent's directories, /dev, /proc and /sys")]
mod vhba;
mod vnic;

pub use application::{Continuity, addresses, command_in, steer_own_group, unmanaged_units};
pub use device_daemon::{run_device_daemon, stop_device_daemons};
pub use error::AgentError;
pub use run::leave::stop_applications;
pub use run::{run, run_on};
pub use state::directory::{is_running, set_machine_id};
pub use state::memory::remembers_cluster;
pub use state::system;
pub use status::{Adapter as AdapterStatus, local_status};
pub use vhba::keeper::run_keeper;
