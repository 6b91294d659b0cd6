//! Spare servers: when a server is lost, and which spare takes each of its profiles.
//!
//! ```text
//!   every director                           the leader
//!
//!   hellos, traffic ──▶ Watch ──▶ Report ──▶ agree ──▶ Fleet::decide ──▶ a spare, or the reason to stay
//!   quorum ───────────────┘
//! ```
//!
//! These decisions may be wrong without harm to data: every move passes through the ordinary
//! [release](crate::release), which fences the old server. A wrong decision restarts a healthy application, so every
//! doubt is resolved by waiting.

mod coverage;
mod fleet;
mod host;
mod matching;
mod preemption;
mod reserve;
#[cfg(test)]
mod tests;
mod watch;

pub use coverage::{Coverage, Uncovered};
pub use fleet::{Fleet, TOO_MANY_SERVERS_LOST, is_protected};
pub use host::{Agents, Defined, Offer, Policies};
pub use preemption::is_going;
pub use reserve::{Decision, FILES_DIFFER, NO_SPARE};
pub use watch::{HUNG_AFTER, LONG_GRACE, Loss, Report, Signs, Verdict, Wait, Watch};

/// The servers that the cluster has lost. `running` has the report of every director that has not failed, and whether
/// that director votes.
///
/// A server is lost if all these directors report it, and they include a majority of the `voters`. The verdict comes
/// from the director that saw the server last; the others lost contact earlier, for reasons of their own.
pub fn agree(running: &[(&Report, bool)], voters: usize) -> Report {
    let has_majority = running.iter().filter(|(_, votes)| *votes).count() * 2 > voters;
    let Some((first, _)) = running.first().filter(|_| has_majority) else { return Report::new() };
    let agreed = first.keys().filter_map(|server| {
        let losses: Vec<&Loss> = running.iter().map(|(report, _)| report.get(server)).collect::<Option<_>>()?;
        let decided = losses.into_iter().filter(|it| it.verdict != Verdict::Unconfirmed);
        Some((server.clone(), *decided.min_by_key(|it| (!it.was_heard, it.silent))?))
    });
    agreed.collect()
}
