//! The simulator: one seed makes a whole world on a virtual clock, and the same seed makes the same world.
//!
//! ```text
//!   seed ─▶ params, clocks, schedule of faults
//!              │
//!              ▼            events in the order of their times
//!   ┌─ World ───────────────────────────────────────────────────┐
//!   │  clients ─▶ directors ◀─▶ servers        rails, streams   │──▶ observations ─▶ judge ─▶ invariants
//!   │               │   │                                       │                      └────▶ trace
//!   │             disks array, LAN switch and host              │
//!   └───────────────────────────────────────────────────────────┘
//!   safety:   faults of every kind; every invariant holds at every moment
//!   liveness: faults end for a quorum (a minority may stay dead); everything serves again within a bound
//!   spares:   a server loses its power in the calm; its protected profiles serve from a spare within a bound
//!   failover: a home loses its power in the calm; its vNICs answer again within a bound
//!   grace:    all directors but one lose their power in the calm; adapters and services continue
//!   paths:    a cable, a switch or a port works badly in the calm; traffic leaves it within a bound
//! ```
//!
//! The product's code makes all decisions: the control core, `failover`, and the replicated state with its snapshots.
//! Everything with a clock, a socket or a disk is simulated, **including consensus**. That makes thousands of worlds a
//! minute, and proves nothing about openraft: the full-stack simulator (`chaos-tests/full`) runs whole directors with it.
//! Membership does not change here.
//!
//! `make sim`, and then `target/release/sim --help`.

mod bad_path;
pub mod bugs;
mod client;
mod clock;
mod consensus;
mod context;
mod director;
mod disk;
pub mod faults;
pub mod invariants;
mod judge;
mod lan;
mod message;
mod network;
mod new_machine;
mod observation;
pub mod params;
mod paths;
mod queue;
mod quorum_loss;
mod recovery;
mod replacement;
mod rng;
pub mod run;
mod san;
mod server;
#[cfg(test)]
mod shutdowns;
mod world;
