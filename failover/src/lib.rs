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
//! | module | decides | rule of the design |
//! |---|---|---|
//! | [`detector`] | which director has failed, which server has lost its paths | 5 (liveness) |
//! | [`placement`] | the homes and successors of adapters | 2, 4 |
//! | [`lease`] | how long a director may carry, and when it has certainly stopped | 3 |
//! | [`release`] | when a profile that leaves a server may start on another | 5 |
//! | [`permit`] | how long a protected service may run, and when it has certainly stopped | 15 |
//! | [`spares`] | when a server is lost, and which spare takes its profiles | 5 |
//! | [`agent`] | which home a server's adapters follow | 2, 4, 5 |
//! | [`ahead`] | by which director a server sends before a commit | 4 |
//! | [`takeover`] | what a vHBA's new home does before its first command | 6 |
//! | [`uplinks`] | which LAN ports of a director can be relied upon | 2 |
//! | [`timing`] | by which of two timings a machine acts while the cluster's changes | 3 |
//! | [`election`] | which survivor stands for election, and when | 4 (speed) |

pub mod agent;
pub mod ahead;
pub mod detector;
pub mod election;
mod health;
pub mod lease;
pub mod permit;
pub mod placement;
pub mod release;
pub mod spares;
pub mod takeover;
mod time;
pub mod timing;
pub mod uplinks;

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
