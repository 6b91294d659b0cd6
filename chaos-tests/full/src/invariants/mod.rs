//! The invariants of every world, one per file. Those that implement [`Online`] are checked during the run, the others
//! at its end (`finish`). The checks of linearizability and acknowledged writes come from the nemesis.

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

/// What is wrong, in words.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Violation(pub String);

pub trait Online {
    const NAME: &'static str;
}

/// Those that have no type of their own.
pub const NO_PANIC: &str = "no-panic";
pub const FAILED_DISK_STOPS: &str = "failed-disk-stops";
pub const DIRECTORS_RUN: &str = "directors-run";
pub const SERVES_AGAIN: &str = "serves-again";
pub const ONE_MACHINE: &str = "one-machine";
pub const CONVERGENCE: &str = "convergence";

fn violated(what: String) -> Result<(), Violation> {
    Err(Violation(what))
}
