//! Failover logic: placement of adapters, failure detection and fencing. It has no clock, sockets, tasks or randomness:
//! time is an argument, and every decision returns its effects as values. The same code runs in the director, in the
//! server agent and on the simulator's virtual clock.
//!
//! ```text
//!            paths, reports             state, health, reach              acknowledgements, leases
//!                  │                             │                                    │
//!             ┌────▼─────┐  Lost, PathsLost ┌────▼──────┐                        ┌────▼────┐
//!   director  │ detector ├─────────────────▶│ placement │ ─▶ Plan ─▶ ChangeHomes │ release │ ─▶ CompleteRelease
//!             └────┬─────┘                  └───────────┘                        └────▲────┘
//!                  │ health      ┌──────────┐             ┌───────┐ certainly_ended   │
//!                  └────────────▶│ election │             │ lease ├───────────────────┘
//!                                └──────────┘             └───┬───┘
//!                                                             └─▶ may_carry, on every director
//!             assignments, lease, sessions ─▶ takeover ─▶ LogIn, ResetLun, Replay, Admit, Stop, Released
//!   server    assignments, paths ─▶ agent ─▶ Create, Switch, Remove, AcknowledgeRelease
//! ```
//!
//! | module | decides | safety rules (`docs/internals/safety-rules.md`) |
//! |---|---|---|
//! | [`detector`] | which director has failed, which server has lost its paths | none: it affects only speed |
//! | [`placement`] | the homes and successors of adapters | "Plan, commit, execute", "Switch without waiting" |
//! | [`lease`] | how long a director may serve, and when it has certainly stopped | "Serve under a lease" |
//! | [`grace`] | when a director may serve without a quorum, and which director gets a vHBA then | "Serve under a lease", "Storage fence" |
//! | [`release`] | when a profile that leaves a server may start on another | "Release before activation" |
//! | [`permit`] | how long a protected service may run, and when it has certainly stopped | "One writer, one service" |
//! | [`spares`] | when a server is lost, and which spare takes its profiles | "Release before activation" |
//! | [`application`] | the order in which a server mounts, starts, stops, kills and unmounts | "One writer, one service" |
//! | [`repair`] | when a server restarts a failed service, and when it gives up | none |
//! | [`shutdown`] | who waits for whom when machines shut down | "Look before acting" |
//! | [`agent`] | an adapter's route | "Plan, commit, execute", "Switch without waiting", "Release before activation" |
//! | [`ahead`] | which director a server uses before a commit | "Switch without waiting" |
//! | [`takeover`] | what a vHBA's new home does before its first command | "Storage fence" |
//! | [`uplinks`] | which of a director's LAN and SAN ports are usable | "Plan, commit, execute" |
//! | [`vlan_probes`] | which director's LAN port lacks a VLAN, or drops long frames | "Plan, commit, execute" |
//! | [`quality`] | which rail, uplink or portal is worse than its alternatives | none: it only chooses among safe paths |
//! | [`timing`] | which timeouts a machine uses while they are being changed | "Serve under a lease" |
//! | [`election`] | which surviving director stands for election, and when | none: it affects only speed |

pub mod agent;
pub mod ahead;
pub mod application;
pub mod detector;
pub mod election;
pub mod grace;
mod health;
pub mod lease;
pub mod permit;
pub mod placement;
pub mod quality;
pub mod release;
pub mod repair;
pub mod shutdown;
pub mod spares;
pub mod takeover;
mod time;
pub mod timing;
pub mod uplinks;
pub mod vlan_probes;

pub use health::Health;
pub use time::Moment;

#[cfg(test)]
mod testing {
    pub fn name(text: &str) -> twinrail_proto::domain::Name {
        text.parse().unwrap()
    }

    pub fn at(millis: u64) -> crate::Moment {
        crate::Moment::from_millis(millis)
    }
}
