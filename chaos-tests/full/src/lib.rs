//! The full-stack simulator: real directors on a virtual clock and a simulated network.
//!
//! ```text
//!   seed ─▶ schedule of faults, latencies, disks
//!              │
//!   ┌─ World (turmoil) ─────────────────────────────────────────────────────────┐
//!   │  api: registers   work: profiles, watcher, operator   servers: agents     │
//!   │        └──────────────── gRPC (twinrail.v1, internal) ──────┘             │──▶ record ─▶ invariants
//!   │  d1 … d5: the product's director: API, forwarding, leader's loops,        │      └────▶ trace
//!   │           openraft, raft-store          twins: disk, frame path, clocks   │
//!   └───────────────────────────────────────────────────────────────────────────┘
//!   safety:   faults of every kind; every invariant holds at every moment
//!   liveness: faults end; every director serves again within a bound, and all come to the same state
//! ```
//!
//! Real: openraft, the store with its log, snapshots and recovery, `apply`, tonic and all messages between directors
//! and to clients, and the loops that plan, grant leases and end releases. Simulated: time, the network (TCP and UDP),
//! the disk (in memory, torn by power cuts), frames (a twin records what it should carry) and randomness.
//!
//! Each world runs in its own process, because clocks and randomness belong to the process (`process`, `seeded.c`). The
//! same seed gives the same world, bit for bit.
//!
//! `make sim-full`, and then `target/release/sim-full --help`.

pub mod bugs;
mod clients;
mod clock;
mod disk;
pub mod faults;
mod frames;
mod invariants;
mod machine;
pub mod process;
mod record;
pub mod run;
mod wire;
mod world;
