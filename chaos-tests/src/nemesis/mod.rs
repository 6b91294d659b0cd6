//! The nemesis: seeded faults against a cluster of real processes in the lab, with real clients. Afterwards it judges
//! every invariant on the observations and writes a report with charts.
//!
//! ```text
//!     seed ──▶ schedule ──▶ run ──▶ faults ──▶ lab: directors, servers, LAN, array
//!                            │                  ▲            ▲
//!                            │       clients: API, 1 ms     observation: leaders, terms, leases,
//!                            │       probes, TCP, blocks,   homes, epochs, digests, frames
//!                            │       spoofed frames          │
//!                            └──▶ evidence ◀─────────────────┘
//!                                    ├──▶ invariants ──▶ verdicts
//!                                    └──▶ report: one HTML file
//! ```
//!
//! The deciding parts are pure: the schedule, the linearizability checker, the invariants, the charts. A run that is
//! interrupted or aborts still judges its observations and writes its report.
//!
//! With `--postgresql`, a [`database`] replaces these clients and observers, and has its own faults and invariants.
//! `--operator` selects the random [`operator`] instead.

mod bystanders;
pub mod clients;
pub mod database;
pub mod evidence;
pub mod faults;
pub mod gaps;
pub mod invariants;
pub mod observation;
pub mod operator;
pub mod options;
pub mod pager;
pub mod problems;
mod quiet;
pub mod report;
pub mod resources;
pub mod run;
pub mod schedule;
mod stage;
mod workload;
mod world;
