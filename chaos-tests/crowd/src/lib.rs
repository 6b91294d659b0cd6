//! A scale test: the maximum number of servers runs on one machine, and the busiest director loses power.
//!
//! ```text
//!   d1, d2, d3   real directors in the lab
//!   s1           one process with an agent for each server ([`agents`]): the product's own, with its hellos, streams and disks, on
//!                addresses of its own behind this machine; its network cards are in memory
//!   array        an iSCSI target with a disk for each vHBA ([`array`])
//! ```
//!
//! [`trial`] runs the steps, [`clients`] reads and changes the cluster, [`check`] verifies each adapter's home and
//! identity.

pub mod agents;
pub mod array;
pub mod check;
pub mod clients;
pub mod network;
pub mod trial;
pub mod web;
