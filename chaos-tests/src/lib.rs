//! Test tools that build on the lab, and that the demo does not need.
//!
//! * [`nemesis`] injects faults from a seed while real clients run, and writes a report.
//! * [`path_fault`] makes a path of a lab lose or block some traffic.
//! * [`guest`] runs tests on a Debian kernel under QEMU.
//! * [`target`] is an iSCSI target for third-party initiators.

pub mod guest;
pub mod nemesis;
pub mod path_fault;
pub mod target;

// See Cargo.toml.
use regex_syntax as _;
