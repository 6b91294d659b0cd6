//! The nouns. Each has its verbs for clap, their API requests, and the display of its resources.

mod access_list;
mod adapter;
mod api_token;
mod application;
mod cluster;
mod description;
mod director;
mod diskless;
mod drain;
mod evacuate;
mod event;
mod failover;
mod find;
#[cfg(test)]
mod golden;
mod grace;
mod history;
mod libvirt;
mod live_move;
mod mount;
mod network;
mod path_quality;
mod pool;
mod power;
mod problem;
mod profile;
mod profile_edit;
mod profile_history;
mod profile_logs;
mod profile_move;
mod profile_service;
mod qos;
mod qualify;
mod restrictions;
mod rotate_ca;
mod san;
mod san_chap;
mod server;
mod settings;
pub mod settle;
mod snapshot;
mod spares;
pub mod status;
mod task;
mod template;
mod token;
mod top;
mod traffic;
mod upgrade;
mod user;
mod verbs;
mod vhba;
mod vnic;
mod volume;
mod what_if;

pub(crate) use adapter::run_vnic;
pub use cluster::ClusterCommand;
pub use director::DirectorCommand;
pub use event::EventCommand;
pub use failover::FailoverCommand;
pub use find::Find;
pub use history::History;
pub use pool::PoolCommand;
pub use problem::ProblemCommand;
pub use profile::ProfileCommand;
pub use qos::QosCommand;
pub use san::{SanCommand, mask};
pub use server::ServerCommand;
pub(crate) use settle::follow_all;
pub use snapshot::SnapshotCommand;
pub use task::TaskCommand;
pub(crate) use task::await_volumes;
pub use token::TokenCommand;
pub use top::Top;
pub use user::{UserCommand, follow_ca_rotation, renew_if_due};
pub use verbs::Verb;
pub use vhba::VhbaCommand;
pub use vnic::VnicCommand;
pub use volume::VolumeCommand;

use std::time::SystemTime;

use prost_types::Timestamp;

use super::text::{age, or_nothing, time};

/// The timestamps and etag that end the output of `show`.
fn stamp_facts(
    create_time: Option<&Timestamp>,
    update_time: Option<&Timestamp>,
    etag: &str,
    now: SystemTime,
) -> [(&'static str, String); 3] {
    let both = |it: Option<&Timestamp>| format!("{} ({} ago)", time(it), age(it, now));
    [("created", both(create_time)), ("updated", both(update_time)), ("etag", or_nothing(etag))]
}
