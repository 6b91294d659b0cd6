//! A rate limit for log lines: a frequent problem is logged when it is new, and now and then afterwards.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use parking_lot::Mutex;

/// The interval at which a persistent problem is logged again.
const AGAIN_AFTER: Duration = Duration::from_secs(10);
/// Problems that are remembered. Callers may choose the words: when it is full all are forgotten, and told once more.
const REMEMBERED: usize = 64;

/// Which problems were told, and when.
#[derive(Debug, Default)]
pub struct LogThrottle {
    told: Mutex<BTreeMap<String, Instant>>,
}

impl LogThrottle {
    /// Whether to tell it now. When it says yes, it counts as told.
    pub fn due(&self, problem: &str, now: Instant) -> bool {
        let mut told = self.told.lock();
        if told.get(problem).is_some_and(|at| now.duration_since(*at) < AGAIN_AFTER) {
            return false;
        }
        if told.len() == REMEMBERED {
            told.clear();
        }
        told.insert(problem.to_owned(), now);
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_problem_is_told_when_it_is_new_and_when_it_lasts() {
        let (throttle, start) = (LogThrottle::default(), Instant::now());
        let later = start + AGAIN_AFTER;
        assert!(throttle.due("one", start) && throttle.due("two", start));
        assert!(!throttle.due("one", later - Duration::from_millis(1)));
        assert!(throttle.due("one", later));
        assert!(!throttle.due("one", later));
    }

    #[test]
    fn not_all_words_are_kept_for_ever() {
        let (throttle, now) = (LogThrottle::default(), Instant::now());
        for number in 0..10 * REMEMBERED {
            throttle.due(&number.to_string(), now);
        }
        assert!(throttle.told.lock().len() <= REMEMBERED);
    }
}
