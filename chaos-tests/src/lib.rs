//! Test tools that build on the lab, and that the demo does not need.
//!
//! * [`nemesis`] injects faults from a seed while real clients run, and writes a report.
//! * [`guest`] runs tests on a Debian kernel under QEMU.
//! * [`target`] is an iSCSI target for third-party initiators.

pub mod guest;
pub mod nemesis;
pub mod target;
