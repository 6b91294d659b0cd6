//! The services, one file each. Those with only the standard methods share a file.

mod adapter;
mod api_token;
pub mod cluster;
pub mod configuration;
mod director;
mod event;
mod failover;
mod plain;
mod problem;
mod profile;
mod standard;
mod task;
mod token;
mod traffic;
mod user;
mod volume;
