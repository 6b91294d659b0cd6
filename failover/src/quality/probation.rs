//! How long a fault counts against a path.
//!
//! ```text
//!          fault                              clean for FAULT_LASTS                 clean for the whole period
//!   Good ────────▶ Marginal, Poor or Blocked ───────────────────────▶ Recovering ─────────────────────────────▶ Good
//!                             ▲                                           │                                      │
//!                             └────────── a relapse doubles the period ───┴──────────────────────────────────────┘
//! ```

use std::time::Duration;

use twinrail_proto::domain::Grade;

use crate::Moment;

/// Also the first period, so a path returns from its first fault without a time of recovery.
const FAULT_LASTS: Duration = Duration::from_secs(10);
/// The longest period is 320 s.
const MAX_RELAPSES: u32 = 5;
const FORGET_AFTER: Duration = Duration::from_secs(1800);
const FAULTS: [Grade; 3] = [Grade::Blocked, Grade::Poor, Grade::Marginal];

#[derive(Clone, Debug, Default)]
pub(super) struct Probation {
    /// When each of [`FAULTS`] was last observed.
    observed_at: [Option<Moment>; 3],
    relapses: u32,
}

impl Probation {
    pub fn observe(&mut self, grade: Grade, now: Moment) {
        let Some(index) = FAULTS.iter().position(|fault| *fault == grade) else { return };
        if self.is_forgotten(now) {
            self.relapses = 0;
        } else if self.clean_for(now) >= FAULT_LASTS {
            self.relapses = (self.relapses + 1).min(MAX_RELAPSES);
        }
        self.observed_at[index] = Some(now);
    }

    pub fn grade(&self, now: Moment) -> Grade {
        let lasts = |time: &Option<Moment>| time.is_some_and(|time| now.since(time) < FAULT_LASTS);
        match self.observed_at.iter().position(lasts) {
            Some(index) => FAULTS[index],
            None if self.clean_for(now) < FAULT_LASTS * (1 << self.relapses) => Grade::Recovering,
            None => Grade::Good,
        }
    }

    pub fn is_forgotten(&self, now: Moment) -> bool {
        self.clean_for(now) >= FORGET_AFTER
    }

    fn clean_for(&self, now: Moment) -> Duration {
        self.observed_at.iter().flatten().max().map_or(Duration::MAX, |last| now.since(*last))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_clean_period_doubles_with_each_relapse_until_it_is_forgotten() {
        let mut probation = Probation::default();
        let periods = [0, 5, 400, 800, 1200, 1600, 2000, 2400, 4200].map(|second| {
            let after = |seconds: u64| Moment::from_millis(1000 * (second + seconds));
            probation.observe(Grade::Poor, after(0));
            assert_eq!([9, 10].map(|seconds| probation.grade(after(seconds)).is_fault()), [true, false]);
            (0..1000).find(|seconds| probation.grade(after(*seconds)) == Grade::Good).unwrap()
        });
        assert_eq!(periods, [10, 10, 20, 40, 80, 160, 320, 320, 10]);
    }
}
