//! A server's agent: keeps the vNICs that the directors assign to this server as real devices, and each of them connected
//! to its home.
//!
//! ```text
//!   attach (one stream per director) ──▶ run: failover::agent decides ──▶ table ──▶ datapath: devices, rails
//!        ▲                                    │                      └──▶ order ──▶ device_daemon: vHBAs, in a second process
//!        └── said: releases, device reports ──┘        memory: the highest epochs, on disk
//! ```
//!
//! Entry points return a boxed future. Otherwise the calling crate would compile the whole future again.

mod application;
mod attach;
mod avoided;
mod boot;
mod convert;
mod copy;
mod datapaths;
mod device;
mod device_daemon;
mod diskless;
mod error;
mod flushes;
mod followed;
mod inspector;
mod keeper;
mod keys;
mod memory;
mod message_error;
mod nics;
mod path_reports;
mod run;
mod state_dir;
pub mod status;
pub mod system;
mod table;
mod timing;
mod vhba;
mod vms;

pub use application::{Continuity, addresses, unmanaged_units};
pub use device_daemon::{run_device_daemon, stop_device_daemons};
pub use error::AgentError;
pub use memory::remembers_cluster;
pub use run::leave::stop_applications;
pub use run::{run, run_on};
pub use state_dir::{is_running, set_machine_id};
pub use status::{Adapter as AdapterStatus, local_status};
