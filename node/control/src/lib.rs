//! The control core of a director: its decisions, without I/O, clocks or locks.
//!
//! A driver gives [`Control`] one [`Event`] at a time and performs the [`Effect`]s that it returns. The program is one
//! driver, the simulator is another.
//!
//! ```text
//!   Event                           module                    Effect
//!
//!   Paths, Members ───────────────▶ liveness ───────────────▶ Verdicts
//!   Agent ────────────────────────▶ agents ──────┐
//!   Paths, Traffic ───────────────▶ spares ──────┼──────────▶ CountTraffic
//!   Ports, VlanFaults, Measured ──▶ uplinks ─────┼──────────▶ Port
//!                                                ▼
//!   Leadership, JobDone ──────────▶ reconciler ─────────────▶ Job: place, hand over, replace, recover, end releases
//!                                                ▲
//!   LeaseRequested ───────────────▶ grants ──────┴──────────▶ AnswerLease
//!   Tick, RenewNow, LeaseGranted ─▶ renewals ───────────────▶ RenewLease, ExtendLease
//!   Booted, Consented ────────────▶ grace ──────────────────▶ AskServers, ExtendServerLeases
//!                                                ▲
//!   Applied, Published, Adopted, ─▶ enforcement ─┴──────────▶ Publish, NotifyAgents, Carrying, Timing
//!   Admitted, Announced, Committed
//!
//!   Applied, Agent, MoveAnswered ─▶ moves ──────────────────▶ Move: ask a server, commit a step
//! ```
//!
//! A plan looks at every adapter, so it can take long. The driver therefore plans outside the core, as a [`Job`] with a
//! copy of the [`World`]: leases and verdicts do not wait for it.

mod agents;
mod changes;
mod control;
mod effect;
mod enforcement;
mod event;
mod former_graces;
mod grace;
mod grants;
mod impairments;
mod leader;
mod liveness;
pub mod moves;
mod now;
mod outline;
mod permits;
mod ports;
pub mod readdress;
pub mod reboot;
mod receipt;
mod reconciler;
mod relayed_paths;
mod releases;
mod renewals;
pub mod repair;
mod reports;
mod served;
pub mod shutdown;
mod spares;
#[cfg(test)]
mod tests;
mod uplinks;
pub mod what_if;
mod world;
pub mod writers;

pub use agents::{AgentEvent, CutOff, ServerPath};
pub use changes::{Change, Losses, note, planned_change};
pub use control::Control;
pub use effect::{Effect, Job};
pub use enforcement::stands_by;
pub use event::{Event, Leadership, Member, Path, Peer, Store};
pub use grace::{ServerLease, StandIns};
pub use grants::{LeaseGrant, LeaseRequest, Refusal};
pub use impairments::{Impairment, Impairments, Measurements};
pub use leader::best_leader;
pub use now::Now;
pub use outline::Outline;
pub use permits::{LastPermit, LastPermits, PermitGrant};
pub use ports::{PortChange, Seen};
pub use renewals::{Lease, Renewal};
pub use reports::{Admitted, Report, Serving};
pub use served::Served;
pub use spares::{LostServers, fleet, refusal};
pub use world::{Quorum, Trouble, Troubles, World};
