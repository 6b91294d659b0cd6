use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use tonic::Status;
use twinrail_failover::Moment;

/// In a request of a candidate: up to where it has applied.
pub const APPLIED_KEY: &str = "x-twinrail-applied";
/// In a request of a candidate: up to where its log is known to hold committed entries.
pub const HOLDS_KEY: &str = "x-twinrail-holds";

/// The highest log index that other directors have seen in this store. A rolled-back store has lost entries that it
/// acknowledged, and its vote could elect a leader without them. Until it has caught up, it therefore votes only for
/// candidates that certainly have those entries.
///
/// The others keep the mark in memory only. If all copies of the newer log are lost, restarting the remaining directors
/// lets them continue without it.
#[derive(Debug, Default)]
pub struct HighWater {
    own: AtomicU64,
    /// The newest entry of this log that another director was seen to have applied.
    holds: AtomicU64,
    /// The newest entry that another director has applied which votes, and when it said so.
    of_others: Mutex<Option<(Position, Moment)>>,
}

/// Of an entry: its term, who led that, and its index. In the order of logs: who has the later one has all that was committed before.
pub type Position = (u64, u64, u64);

/// A director that is silent for this long may be permanently lost.
const IN_REACH: Duration = Duration::from_millis(2_500);

impl HighWater {
    /// Another director that votes has applied up to there.
    pub fn hear(&self, applied: Position, now: Moment) {
        let mut newest = self.of_others.lock();
        if newest.is_none_or(|(known, at)| applied >= known || now.since(at) > IN_REACH) {
            *newest = Some((applied, now));
        }
    }

    /// Rejects a candidate whose log is behind what a reachable director has applied. Raft alone could elect it, if a
    /// majority of the stores was rolled back while all processes restarted.
    pub fn check_candidate(&self, last: Position, now: Moment) -> Result<(), Status> {
        match *self.of_others.lock() {
            Some((applied, at)) if last < applied && now.since(at) <= IN_REACH => {
                Err(Status::failed_precondition(format!(
                    "vote denied: the candidate's log ends at {last:?}, but a reachable director has applied \
                     {applied:?}"
                )))
            }
            _ => Ok(()),
        }
    }

    /// Notes the newest of the entries that others have applied which this log has too. A follower learns of a commit only
    /// from a leader, so it may hold a committed entry that it cannot apply before the next election.
    pub fn find_held(&self, applied_by_others: &[Position], own_entry: impl Fn(u64) -> Position) {
        let held = applied_by_others.iter().filter(|it| own_entry(it.2) == **it).map(|it| it.2).max();
        self.holds.fetch_max(held.unwrap_or(0), Ordering::Relaxed);
    }

    pub fn holds(&self) -> u64 {
        self.holds.load(Ordering::Relaxed)
    }

    /// Records that another director has seen this log reach entry `seen`.
    pub fn remember(&self, seen: u64, last: u64) {
        // An empty one gets nothing from the others.
        if self.own.fetch_max(seen, Ordering::Relaxed) < seen && 0 < last && last < seen {
            tracing::error!(
                last,
                seen,
                "this store lacks entries that it had acknowledged; it may have been rolled back to an older copy. \
                 Until it has caught up, this director will not vote for a candidate that may lack those entries"
            );
        }
    }

    /// Whether a log that ends at `last` may elect a candidate that has the committed entries up to `candidate_has`. If that
    /// is all that this log was seen to hold, the candidate lacks nothing that this director helped to acknowledge.
    pub fn check(&self, last: u64, candidate_has: u64) -> Result<(), Status> {
        match self.own.load(Ordering::Relaxed) {
            seen if last.max(candidate_has) < seen => Err(Status::failed_precondition(format!(
                "vote denied: this store was rolled back from entry {seen} to entry {last}"
            ))),
            _ => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_log_that_was_set_back_elects_nobody_who_may_lack_what_it_had() {
        let high_water = HighWater::default();
        assert!(high_water.check(0, 0).is_ok(), "nobody has seen it");
        high_water.remember(10, 12);
        high_water.remember(7, 12);
        assert!(high_water.check(12, 0).is_ok());
        assert!(high_water.check(9, 9).is_err(), "the highest counts");
        assert!(high_water.check(10, 0).is_ok());
        assert!(high_water.check(3, 10).is_ok(), "the candidate has applied it all");
    }

    /// The leader applied entry 318 and was rolled back before its only follower heard of that commit.
    #[test]
    fn a_candidate_that_holds_the_newest_commit_without_having_applied_it_is_elected() {
        let (set_back, candidate) = (HighWater::default(), HighWater::default());
        set_back.remember(318, 252);
        candidate.find_held(&[(4, 2, 318)], |index| (3, 1, index));
        assert!(set_back.check(252, candidate.holds().max(317)).is_err(), "its entry 318 is of another leader");
        candidate.find_held(&[(4, 2, 318), (4, 2, 320)], |index| if index < 320 { (4, 2, index) } else { (0, 0, 0) });
        assert_eq!(candidate.holds(), 318);
        assert!(set_back.check(252, candidate.holds().max(317)).is_ok());
    }

    #[test]
    fn nobody_is_elected_who_lacks_what_somebody_in_reach_has_applied() {
        let (high_water, at) = (HighWater::default(), Moment::from_millis);
        assert!(high_water.check_candidate((0, 1, 0), at(0)).is_ok(), "nobody has said anything");
        high_water.hear((4, 1, 50), at(1_000));
        high_water.hear((4, 1, 40), at(1_500));
        for (last, now, votes) in [
            ((4, 1, 49), 2_000, false),
            ((4, 1, 50), 2_000, true),
            ((5, 1, 20), 2_000, true),
            ((4, 1, 49), 9_000, true),
        ] {
            assert_eq!(high_water.check_candidate(last, at(now)).is_ok(), votes, "{last:?} at {now}");
        }
        high_water.hear((3, 1, 60), at(9_000));
        assert!(high_water.check_candidate((4, 1, 1), at(9_000)).is_ok(), "the former one is gone");
    }
}
