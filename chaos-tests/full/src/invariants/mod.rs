//! What must hold in every world, one rule a file. Those that implement [`Online`] are judged as things happen; the others look at
//! what was seen when all is over (`finish`). Linearizability and what was acknowledged are the nemesis' own invariants.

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
