//! Twinrail's test bed: the lab, the measuring programs, the baselines and the demo.
//!
//! ```text
//!   lab        network namespaces, processes and faults        measure    1 ms prober, echo, TCP transfer, round trips
//!     └──────────┬──────────────────┬───────────────────────────────┘
//!             baseline            demo, tests/                  baseline   VXLAN, etcd, keepalived, in the same lab
//!                └──── bench ───────┘                           bench      Twinrail beside them, as ratios of one run
//!                                                               consistency   what a disk may and may not read back
//!                                                               target     the SAN of files, for initiators not ours
//!                                                               nemesis       faults from a seed, real clients, a report
//!   harness    names, schedules and the search through seeds, for the nemesis and both simulators
//!   guest      a Debian kernel with RDMA under QEMU, in which the lab runs too
//! ```
//!
//! The simulators, which need no machines, are in `twinrail-sim` and `twinrail-sim-full`. Everything here runs the real
//! `twinrail` binary on the kernel's network stacks. Traffic stays inside the lab's own network namespaces, and the
//! host's network is not touched. Everything is removed however the run ends (see [`lab::janitor`]).

pub mod baseline;
pub mod bench;
pub mod consistency;
pub mod demo;
pub mod guest;
pub mod harness;
pub mod lab;
pub mod measure;
pub mod nemesis;
pub mod target;
