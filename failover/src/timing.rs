//! The timeouts that one machine uses, including while the cluster's timing is being changed.
//!
//! Machines learn of a change at different times, and a partitioned machine does not learn of it at all. So both
//! timings may be in use for a while, and each machine uses the value that is safe with both:
//!
//! ```text
//!   for its own actions        (hellos, own lease, own pauses)      the shorter value
//!   when waiting for others    (silence, others' leases)            the longer value
//!                                                 ├── change ── overlap ──▶ then only the new timing
//! ```
//!
//! The overlap lasts until every lease of the old duration has certainly ended. By then, a director that has missed the
//! change no longer serves any adapter.

use std::time::Duration;

use twinrail_proto::domain::Timing;

use crate::Moment;
use crate::lease::grantor_wait;

/// The minimum overlap. It exceeds the time that a change needs to reach all directors and, in an assignment, all
/// servers.
const LEAST_OVERLAP: Duration = Duration::from_secs(10);

#[derive(Clone, Copy, Debug)]
pub struct InForce {
    newest: Timing,
    overlap: Option<Overlap>,
}

#[derive(Clone, Copy, Debug)]
struct Overlap {
    shortest: Timing,
    longest: Timing,
    until: Moment,
}

impl InForce {
    pub fn new(timing: Timing) -> Self {
        Self { newest: timing, overlap: None }
    }

    /// Switches to a new timing and starts an overlap. Returns false if the timing is unchanged.
    pub fn change(&mut self, to: Timing, now: Moment) -> bool {
        if to == self.newest {
            return false;
        }
        let former = self.newest;
        self.newest = to;
        self.heed(former, now);
        true
    }

    /// Records that other machines may still use the previous timing, `former`.
    pub fn heed(&mut self, former: Timing, now: Moment) {
        let until = now + grantor_wait(former.lease()).max(LEAST_OVERLAP);
        let overlap = self.overlap.filter(|it| now < it.until);
        self.overlap = Some(Overlap {
            shortest: each(former, overlap.map_or(former, |it| it.shortest), Ord::min),
            longest: each(former, overlap.map_or(former, |it| it.longest), Ord::max),
            until: overlap.map_or(until, |it| it.until.max(until)),
        });
    }

    pub fn newest(&self) -> Timing {
        self.newest
    }

    /// The timing for this machine's own actions: the shortest values in use. `missed_hellos` is the exception, because
    /// it is a timeout for other machines.
    pub fn own(&self, now: Moment) -> Timing {
        let shortest = self.overlap(now).map_or(self.newest, |it| each(self.newest, it.shortest, Ord::min));
        Timing { missed_hellos: self.of_others(now).missed_hellos, ..shortest }
    }

    /// The timing for waiting on other machines: the longest values in use.
    pub fn of_others(&self, now: Moment) -> Timing {
        self.overlap(now).map_or(self.newest, |it| each(self.newest, it.longest, Ord::max))
    }

    /// When the overlap ends, or `None` if only the newest timing is in use.
    pub fn next_deadline(&self, now: Moment) -> Option<Moment> {
        self.overlap(now).map(|it| it.until)
    }

    fn overlap(&self, now: Moment) -> Option<&Overlap> {
        self.overlap.as_ref().filter(|it| now < it.until)
    }
}

/// Combines two timings field by field.
fn each(a: Timing, b: Timing, choose: fn(u64, u64) -> u64) -> Timing {
    Timing {
        hello_interval_ms: choose(a.hello_interval_ms, b.hello_interval_ms),
        missed_hellos: choose(a.missed_hellos.into(), b.missed_hellos.into()) as u32,
        director_lost_after_ms: choose(a.director_lost_after_ms, b.director_lost_after_ms),
        lease_ms: choose(a.lease_ms, b.lease_ms),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::at;

    fn leased(lease_ms: u64) -> Timing {
        Timing { lease_ms, ..Timing::default() }
    }

    /// One machine learns of each change up to ten seconds after the other. For any sequence of changes, no machine
    /// serves, pauses or stays silent for longer than the other allows for.
    #[test]
    fn what_one_does_another_waits_for() {
        let changes =
            [leased(30_000), leased(1_000), Timing { hello_interval_ms: 100, ..leased(60_000) }, leased(2_000)];
        for late in [0, 1, 500, 9_999] {
            let (mut early, mut later) = (InForce::new(leased(1_500)), InForce::new(leased(1_500)));
            let mut learnt = [0, 0];
            for now in (0..200_000).step_by(250) {
                for (machine, seen, delay) in [(&mut early, 0, 0), (&mut later, 1, late)] {
                    let next = learnt[seen];
                    if next < changes.len() && now >= 12_000 * (next as u64 + 1) + delay {
                        machine.change(changes[next], at(now));
                        learnt[seen] += 1;
                    }
                }
                for (one, other) in [(&early, &later), (&later, &early)] {
                    let (own, waited) = (one.own(at(now)), other.of_others(at(now)));
                    assert!(own.lease_ms <= waited.lease_ms, "{now} ms, {late} ms late: {own} but {waited}");
                    assert!(own.longest_pause() < waited.director_lost_after(), "{now} ms, {late} ms late");
                }
            }
            assert_eq!((early.own(at(200_000)), later.of_others(at(200_000))), (changes[3], changes[3]));
        }
    }

    #[test]
    fn the_new_one_holds_alone_when_old_leases_have_ended() {
        let mut timing = InForce::new(leased(30_000));
        assert!(!timing.change(leased(30_000), at(0)), "it is not a change");
        assert!(timing.change(leased(1_500), at(1_000)));
        assert_eq!((timing.own(at(33_000)).lease_ms, timing.of_others(at(33_000)).lease_ms), (1_500, 30_000));
        let alone = timing.next_deadline(at(33_000)).unwrap();
        assert!(alone > at(34_000));
        assert_eq!((timing.of_others(alone).lease_ms, timing.next_deadline(alone)), (1_500, None));
    }
}
