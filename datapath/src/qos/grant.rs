//! Grants: a receiver's hellos state one rate that each class of each sender may add to its guarantee.
//!
//! The receiver lowers the rate while its link is full and raises it otherwise. That keeps the queue in its switch port
//! short, and senders need not report their demand.

use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use twinrail_proto::domain::Rail;

use super::from_mbps;
use super::plan::usable;
use crate::rail::Nanos;

/// Above this utilisation, packets are queueing in the switch.
const FULL: f64 = 0.97;
const TARGET: f64 = 0.92;
const DECREASE: f64 = 0.8;
/// A single full interval is often only a burst.
const FIRST_DECREASE: f64 = 0.93;

/// The lowest grant. Below it, one super-frame would stall a vHBA's connection for more than half a second.
const LOWEST: u64 = from_mbps(1);

/// This machine's grant on each rail; 0 for none.
#[derive(Default)]
pub(crate) struct OwnGrants([AtomicU64; 2]);

impl OwnGrants {
    pub fn kbps(&self, rail: Rail) -> Option<u32> {
        u32::try_from(self.0[rail.index()].load(Relaxed) / 125).ok().filter(|&it| it != 0)
    }

    pub(super) fn set(&self, rail: Rail, rate: Option<u64>) {
        self.0[rail.index()].store(rate.unwrap_or(0), Relaxed);
    }
}

#[derive(Default)]
pub(super) struct Grantor {
    rate: Option<u64>,
    /// The time and the received bytes at the last adjustment.
    last: Option<(Nanos, u64)>,
    was_full: bool,
}

impl Grantor {
    /// Takes the device's counter of received bytes, and returns the grant. It changes once per hello `interval`.
    pub fn update(&mut self, speed: u64, received: u64, interval: Nanos, now: Nanos) -> u64 {
        let rate = self.rate.get_or_insert(usable(speed));
        let (then, before) = *self.last.get_or_insert((now, received));
        // Hellos always arrive, so an unchanged counter is one that the driver has not refreshed yet.
        if now >= then + interval && received != before {
            let used = received.saturating_sub(before) as f64 * 1e9 / (now - then) as f64 / speed as f64;
            let decrease = if std::mem::replace(&mut self.was_full, used > FULL) { DECREASE } else { FIRST_DECREASE };
            let factor = if used > FULL { decrease } else { 1.0 + (TARGET - used) / 2.0 };
            *rate = ((*rate as f64 * factor) as u64).max(LOWEST).min(usable(speed));
            self.last = Some((now, received));
        }
        *rate
    }
}

#[cfg(test)]
mod tests {
    use std::collections::VecDeque;

    use super::*;

    /// Greedy senders learn of each grant two hellos late, and the switch port buffers 5 ms.
    #[test]
    fn any_number_of_senders_fills_the_link_without_overflowing_the_switch() {
        const HELLO: Nanos = 10_000_000;
        let speed = from_mbps(10_000);
        for (senders, guaranteed) in [1, 2, 10, 500].into_iter().flat_map(|it| [(it, 0), (it, speed * 8 / 10)]) {
            let (mut grantor, mut grants) = (Grantor::default(), VecDeque::from([speed; 2]));
            let (mut queue, mut received, mut settled) = (0, 0, 0);
            for step in 1..=300 {
                queue += (guaranteed + senders * grants.pop_front().unwrap()) / 100;
                let sent = queue.min(speed / 100);
                assert!(step <= 100 || queue - sent <= speed / 200, "{senders} senders overflow at step {step}");
                (queue, received) = ((queue - sent).min(speed / 200), received + sent);
                settled += if step > 100 { sent } else { 0 };
                grants.push_back(grantor.update(speed, received, HELLO, step * HELLO));
            }
            assert!(settled >= 2 * speed * 85 / 100, "{senders} senders use {} %", settled * 50 / speed);
        }
    }
}
