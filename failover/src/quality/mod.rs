//! Grades for paths that are up but work badly.
//!
//! ```text
//!   hellos, long probes, TCP probes ─▶ LossWindow ─▶ Probation ──────────────▶ RailPaths: a grade for each rail
//!   LAN probes, pings, discovery ────▶ LossWindow ─▶ comparison ─▶ Culprits ─▶ a grade for each uplink or portal
//! ```
//!
//! Guarantees:
//! * A grade only orders the alternatives. The last path is used whatever its grade.
//! * One outage is not loss.
//! * A change of rail costs nothing, so each rail is graded by itself. A change of director or portal resets LUNs, so it
//!   needs an alternative that is much better for several seconds.
//! * A path returns after a clean period that doubles with each relapse.

mod culprits;
mod loss;
mod port;
mod probation;
mod rails;
mod saturation;
#[cfg(test)]
mod tests;

pub use culprits::{CONFIRM_AFTER, Culprits, lossy_ends, worse_than_best};
pub use loss::{Loss, LossWindow};
pub use rails::{PROBES_PER_LEASE, RailPaths, Sample, TICK, TcpPort};
pub use saturation::Saturation;
