use std::time::Duration;

use parking_lot::Mutex;
use twinrail_failover::Moment;

/// Leaders are heard of many times a second; an election takes less.
const GAP: Duration = Duration::from_millis(2_500);
const SETTLED: Duration = Duration::from_secs(3);

/// Whether this director belongs to a cluster that lives: for a while it has followed a leader, or led with a majority.
#[derive(Debug, Default)]
pub struct Settled {
    /// Since when, and when last.
    led: Mutex<Option<(Moment, Moment)>>,
}

impl Settled {
    /// A leader spoke, or this one has a majority behind it.
    pub fn note(&self, now: Moment) {
        let mut led = self.led.lock();
        let since = led.filter(|(_, last)| now.since(*last) < GAP).map_or(now, |(since, _)| since);
        *led = Some((since, now));
    }

    /// There is a leader now, settled or not.
    pub fn is_led(&self, now: Moment) -> bool {
        self.led.lock().is_some_and(|(_, last)| now.since(last) < GAP)
    }

    pub fn lasts(&self, now: Moment) -> bool {
        self.led.lock().is_some_and(|(since, last)| now.since(last) < GAP && last.since(since) >= SETTLED)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_cluster_is_settled_when_it_has_been_led_for_a_while() {
        let (settled, at) = (Settled::default(), Moment::from_millis);
        assert!(!settled.lasts(at(0)), "nobody leads");
        (0..40).for_each(|turn| settled.note(at(turn * 100)));
        assert!(settled.lasts(at(4_000)));
        assert!(!settled.lasts(at(9_000)), "the leader was lost");
        assert!(!settled.is_led(at(9_000)));
        settled.note(at(9_000));
        assert!(settled.is_led(at(9_100)));
        assert!(!settled.lasts(at(9_100)), "there is one again, for a moment");
    }
}
