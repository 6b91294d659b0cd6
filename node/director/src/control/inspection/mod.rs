//! The check of a change against the running servers (safety rule "Look before acting").
//!
//! ```text
//!   change ──preview──▶ impact ──inspect servers and ports──▶ disruptions ──▶ none blocks: commit
//!                                                                         ├─▶ a release is blocked: record it as pending
//!                                                                         └─▶ another change is blocked: refuse it
//! ```
//!
//! A profile with mounts or a service is checked twice: before its server stops the application, and afterwards (`moves`).
//!
//! The director that receives a call runs the check. It asks the agents each time instead of relying on their periodic
//! reports, because a script mounts a disk and moves its profile within milliseconds.

mod assess;
mod dependencies;
pub mod freeze;
pub mod guard;
mod impact;
mod indirect;
pub mod inspect;
pub mod moves;
pub mod ports;
mod target;
mod warnings;

pub use guard::{Checked, GuardError};
pub use inspect::InspectionEndpoint;
pub(crate) use moves::run_move_task;
pub(crate) use ports::own_ports;
pub(crate) use warnings::{RoomCheck, bounded, staying_adapters, warning, warnings_of_new_deployment};

#[cfg(test)]
mod tests;
