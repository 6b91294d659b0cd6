//! A server's agent: keeps the vNICs that the directors assign to this server as real devices, and each of them connected
//! to its home.
//!
//! ```text
//!   attach (one stream per director) ──▶ run: failover::agent decides ──▶ table ──▶ datapath: devices, rails
//!        ▲                                    │                      └──▶ order ──▶ device_daemon: vHBAs, in a second process
//!        └── said: releases, device reports ──┘        memory: the highest epochs, on disk
//! ```

mod application;
mod attach;
mod boot;
mod convert;
mod copy;
mod datapaths;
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
mod run;
mod state_dir;
mod status;
pub(crate) mod system;
mod table;
mod timing;
mod vhba;
mod vms;

pub(crate) use application::Continuity;
pub(crate) use application::addresses;
pub use application::stop_applications;
pub(crate) use application::unmanaged_units;
pub(crate) use attach::LONGEST_RETRY;
pub use device_daemon::{run_device_daemon, stop_device_daemons};
pub use error::AgentError;
pub(crate) use memory::remembers_cluster;
pub use run::{run, run_on};
pub(crate) use state_dir::{is_running, set_machine_id};
pub(crate) use status::{Adapter as AdapterStatus, local_status};
pub use status::{StatusError, Wait, show_status, wait_until_ready};
