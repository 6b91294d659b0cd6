//! Drives [`twinrail_status`].
//!
//! Once a second, the leader collects what the directors observe, updates the list of problems, and sends it to the
//! others. So all directors give the same answer, and a new leader continues the list. A director that receives no list
//! computes its own.

pub mod cluster_stop;
pub mod handovers;
mod observe;
pub mod problems;
mod reports;
pub mod service;
pub mod storage;
pub mod tasks;
