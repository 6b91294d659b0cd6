//! A scale test: hundreds of servers run on one machine, while directors lose power and rails are cut.
//!
//! ```text
//!   d1, d2, d3   real directors in the lab
//!   s1           the crowd: processes with an agent for each server, on addresses of its own behind this machine
//!   s2, s3       real servers, on which failovers are measured
//!   array        an iSCSI target with a disk for each vHBA
//! ```
//!
//! The crowd's [`agents`] are the product's own, with their hellos, beacons, probes, streams and disks. They lack network
//! devices, eBPF programs, applications and traffic, do not check their routes, and share one receiver of [`beacons`].

pub mod agents;
pub mod array;
pub mod beacons;
mod check;
mod clients;
mod network;
mod real;
pub mod report;
pub mod site;
pub mod trial;
pub mod web;
