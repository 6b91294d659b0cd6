//! The invariants of every world, one per file. They are checked during the run, the watch also at its end.
//! The checks of linearizability and acknowledged writes come from the nemesis.

mod applied_alike;
mod founded_once;
mod one_home;
mod one_leader;
mod request_ids;
mod resources;
mod shown;
mod watch;

pub use applied_alike::AppliedAlike;
pub use founded_once::FoundedOnce;
pub use one_home::{Carried, OneHome};
pub use one_leader::OneLeader;
pub use request_ids::RequestIds;
pub use resources::{Form, Resources};
pub use shown::{Gone, ShownIsTrue};
pub use watch::WatchShowsAll;

pub const APPLIED_ALIKE: &str = "applied-alike";
pub const FOUNDED_ONCE: &str = "founded-once";
pub const ONE_HOME: &str = "one-home";
pub const ONE_LEADER: &str = "one-leader";
pub const REQUEST_IDS: &str = "request-ids";
pub const RESOURCES: &str = "resources";
pub const SHOWN_IS_TRUE: &str = "shown-is-true";
pub const WATCH: &str = "watch";
// These have no type of their own.
pub const NO_PANIC: &str = "no-panic";
pub const FAILED_DISK_STOPS: &str = "failed-disk-stops";
pub const DIRECTORS_RUN: &str = "directors-run";
pub const SERVES_AGAIN: &str = "serves-again";
pub const ONE_MACHINE: &str = "one-machine";
pub const CONVERGENCE: &str = "convergence";
