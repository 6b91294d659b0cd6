//! Whether a port may be congested. Its loss is then no reason to move adapters, because their traffic would follow.
//!
//! The bottleneck may be slower than the port. So the port is also compared with its own peak: a congested path runs
//! near that rate, whereas a bad cable slows TCP down.

use std::collections::VecDeque;
use std::time::Duration;

use crate::Moment;

/// Some drivers update their counters only once a second.
const AVERAGE_OVER: Duration = Duration::from_secs(2);
const SATURATED_PERCENT: u64 = 70;
/// No network is congested by less.
const MIN_MBPS: u64 = 50;

#[derive(Debug, Default)]
pub struct Saturation {
    totals: VecDeque<(Moment, [u64; 2])>,
    peak_mbps: [u64; 2],
}

impl Saturation {
    /// Takes the totals of received and sent bytes, and returns whether either direction is saturated.
    pub fn observe(&mut self, bytes: [u64; 2], speed_mbps: Option<u32>, now: Moment) -> bool {
        self.totals.push_back((now, bytes));
        while self.totals.get(1).is_some_and(|(time, _)| now.since(*time) >= AVERAGE_OVER) {
            self.totals.pop_front();
        }
        let (since, before) = self.totals[0];
        let micros = now.since(since).max(AVERAGE_OVER).as_micros() as u64;
        let mut is_saturated = false;
        for (direction, peak) in self.peak_mbps.iter_mut().enumerate() {
            let mbps = bytes[direction].saturating_sub(before[direction]) * 8 / micros;
            *peak = mbps.max(*peak).min(speed_mbps.map_or(u64::MAX, u64::from));
            is_saturated |= mbps >= MIN_MBPS.max(*peak * SATURATED_PERCENT / 100);
        }
        is_saturated
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_port_is_saturated_near_its_peak() {
        let mut port = Saturation::default();
        let mut total = 0;
        let rates = [(0, false), (40, false), (900, true), (700, true), (300, false), (2_000, true), (900, true)];
        for (step, (mbps, expected)) in (0..).zip(rates) {
            total += mbps * 250_000;
            assert_eq!(port.observe([0, total], Some(1_000), Moment::from_millis(2_000 * step)), expected, "{mbps}");
        }
    }
}
