//! The largest datagram that passes a path. A switch with a lower MTU than the hosts drops large packets silently, and
//! hellos are too small to notice. No clock and no socket: time is an argument.
//!
//! Both ends send a full-size probe every second, or after every few hellos on a slow path. Their hellos report the
//! largest probe that they received recently. While either direction falls short, they also try the common smaller
//! MTUs. Probes are not authenticated: a forged probe can hide a fault, but cannot make a working path look
//! faulty.

use crate::rail::Nanos;

/// A datagram of this size passes every rail: IPv6's minimum MTU, less the IP and UDP headers.
pub(crate) const SMALLEST_DATAGRAM: u32 = 1232;

/// Tried when full-size probes do not pass.
const COMMON_MTUS: [u32; 7] = [9100, 9000, 4092, 2044, 1600, 1500, 1400];

const PROBE_EVERY: Nanos = 1_000_000_000;
const SLOW_HELLOS_PER_PROBE: Nanos = 4;
const RETRY_EVERY: Nanos = 100_000_000;
/// Number of retries before a path counts as faulty, so that congestion does not look like a low MTU.
const RETRIES: u32 = 15;

/// A path that does not pass the packets that its hosts are configured for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct LowMtu {
    /// The lower MTU of the two hosts.
    pub configured: u32,
    /// The largest MTU that was tried and passes.
    pub passes: u32,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct PathMtu {
    /// The size of the largest recent probe, and until when it is reported.
    received: (u16, Nanos),
    last_sent: Option<Nanos>,
    retries: u32,
    reduced: Option<u32>,
    slow_interval: Nanos,
}

impl PathMtu {
    pub fn set_slow_interval(&mut self, interval: Nanos) {
        self.slow_interval = interval;
    }

    fn probe_interval(&self) -> Nanos {
        PROBE_EVERY.max(SLOW_HELLOS_PER_PROBE * self.slow_interval)
    }

    /// Probes have failed more often than the start of a path explains.
    pub fn is_retrying(&self) -> bool {
        (3..RETRIES).contains(&self.retries)
    }

    pub fn on_probe(&mut self, size: usize, now: Nanos) {
        let size = u16::try_from(size).unwrap_or(u16::MAX);
        if size >= self.report(now) {
            // Two probes in a row may be lost.
            self.received = (size, now + self.probe_interval() * 7 / 2);
        }
    }

    /// For the next hello.
    pub fn report(&self, now: Nanos) -> u16 {
        if now < self.received.1 { self.received.0 } else { 0 }
    }

    /// Takes the report of the peer's hello on a path that is up, and returns the sizes of the probes to send now.
    /// `full` is the largest datagram that both hosts accept, and `headers` what IP and UDP add to it.
    pub fn on_hello(
        &mut self,
        reported: u16,
        (full, headers): (u32, u32),
        now: Nanos,
    ) -> impl Iterator<Item = u32> + use<> {
        let passes = u32::from(reported.min(self.report(now))).max(SMALLEST_DATAGRAM);
        let retrying = passes < full && self.retries < RETRIES;
        if passes >= full {
            (self.retries, self.reduced) = (0, None);
        } else if !retrying {
            self.reduced = Some(passes);
        }
        let interval = if retrying { RETRY_EVERY } else { self.probe_interval() };
        let due = self.last_sent.is_none_or(|it| now >= it + interval);
        if due {
            (self.last_sent, self.retries) = (Some(now), self.retries + u32::from(retrying));
        }
        let searching = self.retries > 2;
        let smaller = COMMON_MTUS.map(|mtu| mtu - headers).into_iter().filter(move |&it| searching && it < full);
        std::iter::once(full).chain(smaller).filter(move |_| due)
    }

    /// The last result holds until the path has been probed again.
    pub fn on_down(&mut self) {
        self.retries = 0;
    }

    /// The largest datagram that passes, if that is less than full size.
    pub fn reduced(&self) -> Option<u32> {
        self.reduced
    }
}

#[cfg(test)]
mod tests {
    use std::ops::Range;

    use super::*;

    /// Exchanges hellos every 10 ms between hosts with an MTU of 9216. `mtus` is what passes in each direction.
    fn run(ends: &mut [PathMtu; 2], mtus: [u32; 2], seconds: Range<u64>) -> [Option<u32>; 2] {
        for now in (seconds.start * 100..seconds.end * 100).map(|it| it * 10_000_000) {
            for (from, to) in [(0, 1), (1, 0)] {
                let probes = ends[from].on_hello(ends[to].report(now), (9216 - 28, 28), now);
                probes.filter(|size| size + 28 <= mtus[from]).for_each(|size| ends[to].on_probe(size as usize, now));
            }
        }
        ends.each_ref().map(|it| it.reduced().map(|size| size + 28))
    }

    #[test]
    fn both_ends_find_a_low_mtu_in_one_direction_and_notice_its_repair() {
        let ends = &mut Default::default();
        assert_eq!(run(ends, [9216; 2], 0..5), [None; 2]);
        assert_eq!(run(ends, [9216, 1500], 5..11), [Some(1500); 2]);
        assert_eq!(run(ends, [9000, 9216], 11..17), [Some(9000); 2]);
        assert_eq!(run(ends, [9216; 2], 17..19), [None; 2]);
    }

    #[test]
    fn probes_that_are_lost_for_three_seconds_change_nothing() {
        let ends = &mut Default::default();
        run(ends, [9216; 2], 0..5);
        assert_eq!(run(ends, [0; 2], 5..8), [None; 2]);
    }
}
