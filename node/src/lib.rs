//! The program that runs on every machine: director and server agent; the client commands are `node/cli`.
//!
//! Entry points return a boxed future. A `pub async fn` is compiled into every program built from this crate, called or
//! not, so the unit tests would contain a whole director.

pub mod agent;
pub mod api;
pub mod boot;
pub mod clock;
pub mod cni;
pub mod config;
mod datapath_kind;
pub mod diagnose;
pub mod director;
pub mod join;
mod journal;
pub mod link;
mod log_throttle;
mod metrics;
mod monitor;
mod problems;
mod qos_status;
mod rail_speed;
mod reason;
pub mod stop;
pub mod systemd;
pub mod telemetry;
mod ways;

/// The release and the commit, such as `0.3.0+1a2b3c4`.
pub const VERSION: &str = env!("TWINRAIL_VERSION");
