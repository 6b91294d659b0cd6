//! The check that other directors can call this leader. Directors that cannot call their leader still follow it, but
//! get no lease and cannot forward changes, so such a leader steps aside.

use std::time::Duration;

use parking_lot::Mutex;
use twinrail_failover::Moment;

/// Each director calls every other one once a second.
const MISSED_AFTER: Duration = Duration::from_secs(4);
/// A machine that hung hears of what waited meanwhile when it looks again.
const CERTAIN_AFTER: Duration = Duration::from_secs(3);

#[derive(Debug, Default)]
pub struct Callers(Mutex<Seen>);

#[derive(Debug, Default)]
struct Seen {
    last: Option<Moment>,
    missed_since: Option<Moment>,
    looked: Option<Moment>,
}

impl Callers {
    /// One has called.
    pub fn note(&self, now: Moment) {
        self.0.lock().last = Some(now);
    }

    /// To be asked every second. `answering`: how many others this director can call. One alone may be unable to call anybody.
    pub fn are_missed(&self, answering: usize, now: Moment) -> bool {
        let mut seen = self.0.lock();
        let missed = answering > 1 && seen.last.is_none_or(|it| now.since(it) >= MISSED_AFTER);
        let hung = seen.looked.replace(now).is_some_and(|it| now.since(it) >= CERTAIN_AFTER);
        seen.missed_since = missed.then(|| seen.missed_since.filter(|_| !hung).unwrap_or(now));
        seen.missed_since.is_some_and(|it| now.since(it) >= CERTAIN_AFTER)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn callers_are_missed_when_several_answer_and_none_has_called_for_a_while() {
        let (callers, at) = (Callers::default(), |seconds: u64| Moment::from_millis(seconds * 1000));
        let missed = |answering, from: u64, to: u64| (from..to).find(|it| callers.are_missed(answering, at(*it)));
        assert_eq!(missed(1, 0, 100), None, "that one may be unable to call anybody");
        callers.note(at(100));
        assert_eq!(missed(2, 100, 200), Some(107));
        callers.note(at(108));
        assert_eq!(missed(2, 108, 114), None);
        assert_eq!(missed(2, 200, 202), None, "it hung");
        callers.note(at(202));
        assert_eq!(missed(2, 202, 208), None);
    }
}
