//! A director whose disk has failed stops by itself: the disk's contents are unknown, so it must not serve them.

use std::time::Duration;

use super::{Finding, Invariant, Violation};
use crate::nemesis::evidence::{Evidence, Round};

/// After the fault's time. Changes come all the time, so that every director writes many times in so long, also on a busy machine.
pub const STOPS_WITHIN: Duration = Duration::from_secs(3);

pub const INVARIANT: Invariant = Invariant {
    name: "failed-disk-stops",
    means: "a director stops within 3 s of a failed fsync, and can restart once its disk works",
    judge,
};

fn judge(seen: &Evidence) -> Finding {
    let rounds: Vec<&Round> = seen.rounds.iter().filter(|it| !it.struck.must_stop.is_empty()).collect();
    let running = rounds.iter().filter(|it| !it.still_running.is_empty());
    let violations = running.map(|it| {
        let (number, fault, who) = (it.number, it.step.fault.name, it.still_running.join(", "));
        Violation::at(it.healing, format!("round {number}, {fault}: {who} kept running"))
    });
    Finding::new(format!("{} failed disks", rounds.len()), !rounds.is_empty(), violations.collect())
}
