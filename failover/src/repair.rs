//! When a server repairs a failed application, and when it gives up.
//!
//! | event | effect |
//! |---|---|
//! | a failure | one attempt is used after a pause; without attempts, the server gives up |
//! | an outage of the directors or the array | the next failure uses no attempt |
//! | the application works for [`AFTERMATH`] | an earlier outage no longer excuses a failure |
//! | the application works for [`STABLE_AFTER`] | all attempts are available again |

use std::time::Duration;

use crate::Moment;

/// An application that fails less often than this is repaired without limit.
pub const STABLE_AFTER: Duration = Duration::from_secs(300);
/// An application may notice an outage only after it has ended.
pub const AFTERMATH: Duration = Duration::from_secs(30);
/// The longest pause between the attempts that are not counted, so that an application follows the end of an outside
/// fault within 90 s.
pub const SLOW_RETRY: Duration = Duration::from_secs(60);
/// The first attempt has no pause. The pauses of the others double from 2 s up to this.
const LONGEST_PAUSE: Duration = Duration::from_secs(10);

/// What a server tells the leader, which decides whether the profile moves. No failure is reported during an outage.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Condition {
    /// The application has worked for [`STABLE_AFTER`].
    pub is_stable: bool,
    /// It has not worked since it came to this server, and another server may do better.
    pub never_started: bool,
    /// The service has failed and no restart is left, or this server cannot start it at all.
    pub is_exhausted: bool,
}

/// The restarts of one service, or the remounts of one profile.
#[derive(Clone, Copy, Debug, Default)]
pub struct Attempts {
    used: u32,
    is_excused: bool,
    works_since: Option<Moment>,
    failed_since: Option<Moment>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Next {
    Wait,
    Repair,
    GiveUp,
}

impl Attempts {
    /// Continues the count of a previous agent.
    pub fn after(used: u32) -> Self {
        Self { used, ..Self::default() }
    }

    pub fn used(&self) -> u32 {
        self.used
    }

    pub fn is_excused(&self) -> bool {
        self.is_excused
    }

    pub fn is_stable(&self, now: Moment) -> bool {
        self.works_since.is_some_and(|since| now.since(since) >= STABLE_AFTER)
    }

    pub fn on_outage(&mut self) {
        *self = Self { is_excused: true, ..Self::after(self.used) };
    }

    /// Call this regularly while the application works.
    pub fn on_working(&mut self, now: Moment) {
        self.failed_since = None;
        if now.since(*self.works_since.get_or_insert(now)) >= AFTERMATH {
            self.is_excused = false;
        }
        if self.is_stable(now) {
            self.used = 0;
        }
    }

    /// Call this for a failure that is not to be repaired.
    pub fn on_ignored_failure(&mut self) {
        *self = Self::after(self.used);
    }

    /// Call this regularly while the application has failed and there is no outage.
    pub fn on_failure(&mut self, limit: u32, now: Moment) -> Next {
        self.works_since = None;
        if std::mem::take(&mut self.is_excused) {
            return Next::Repair;
        }
        if self.used >= limit {
            return Next::GiveUp;
        }
        if now.since(*self.failed_since.get_or_insert(now)) < self.pause() {
            return Next::Wait;
        }
        *self = Self::after(self.used + 1);
        Next::Repair
    }

    fn pause(&self) -> Duration {
        match self.used {
            0 => Duration::ZERO,
            used => Duration::from_secs(2_u64.saturating_pow(used)).min(LONGEST_PAUSE),
        }
    }
}

/// The pauses between attempts that have no limit.
#[derive(Clone, Copy, Debug, Default)]
pub struct Backoff {
    attempts: u32,
    failed_since: Option<Moment>,
}

impl Backoff {
    /// Call this regularly after a failure, and try again when it returns true. The pauses double from `first`.
    pub fn is_due(&mut self, first: Duration, longest: Duration, now: Moment) -> bool {
        let pause = first.saturating_mul(2_u32.saturating_pow(self.attempts)).min(longest);
        let is_due = now.since(*self.failed_since.get_or_insert(now)) >= pause;
        if is_due {
            *self = Self { attempts: self.attempts.saturating_add(1), failed_since: None };
        }
        is_due
    }

    /// The same, but the first attempt has no pause, and the others double from 2 s up to [`SLOW_RETRY`].
    pub fn is_due_soon(&mut self, now: Moment) -> bool {
        let first = if self.attempts == 0 { Duration::ZERO } else { Duration::from_secs(1) };
        self.is_due(first, SLOW_RETRY, now)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::at;

    /// Runs periods of (event, seconds) with a limit of 3. Returns the times of the repairs, and the last decision.
    fn timeline(periods: &[(&str, usize)]) -> (Vec<u64>, Next) {
        let mut attempts = Attempts::default();
        let mut decisions = Vec::new();
        let events = periods.iter().flat_map(|&(event, seconds)| std::iter::repeat_n(event, seconds));
        for (second, event) in (0..).zip(events) {
            match event {
                "outage" => attempts.on_outage(),
                "works" => attempts.on_working(at(second * 1_000)),
                _ => decisions.push((second, attempts.on_failure(3, at(second * 1_000)))),
            }
        }
        let repairs = decisions.iter().filter(|(_, next)| *next == Next::Repair).map(|(second, _)| *second);
        (repairs.collect(), decisions.last().unwrap().1)
    }

    #[test]
    fn repairs_slow_down_and_end() {
        assert_eq!(timeline(&[("fails", 1_000)]), (vec![0, 3, 8], Next::GiveUp));
    }

    #[test]
    fn only_a_stable_application_gets_its_attempts_back() {
        assert_eq!(timeline(&[("fails", 10), ("works", 290), ("fails", 1)]).1, Next::GiveUp);
        assert_eq!(timeline(&[("fails", 10), ("works", 310), ("fails", 20)]).0, [0, 3, 8, 320, 323, 328]);
    }

    #[test]
    fn an_outage_uses_no_attempt() {
        let mut periods = [("outage", 90), ("works", 9), ("fails", 1)].repeat(5);
        periods.push(("fails", 20));
        assert_eq!(timeline(&periods).0, [99, 199, 299, 399, 499, 500, 503, 508]);
        assert_eq!(timeline(&[("fails", 10), ("outage", 1), ("works", 40), ("fails", 1)]).1, Next::GiveUp);
    }
}
