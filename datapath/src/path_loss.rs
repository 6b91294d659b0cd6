//! Counts the packets that one path loses in each direction. No clock and no socket: time is an argument.
//!
//! Hellos are numbered, and each reports the totals of the other direction. A bad cable loses long packets far more often
//! than hellos, so some hellos follow a long probe and say so. Only hellos are authenticated: a forged probe can hide
//! a loss, but cannot feign one.

use twinrail_proto::domain::{PacketCounts, SequenceGaps};
use twinrail_proto::rail::Hello;

use crate::rail::Nanos;

/// The number of hellos for each probe, normally and after a loss.
const USUAL_PROBE_INTERVAL: u32 = 32;
const ALERT_PROBE_INTERVAL: u32 = 2;
const ALERT_FOR: Nanos = 5_000_000_000;

#[derive(Debug, Default)]
pub struct PathLoss {
    pub incoming: PacketCounts,
    /// `None` if the peer does not count.
    pub outgoing: Option<PacketCounts>,
    sent: u32,
    gaps: SequenceGaps,
    /// A probe has arrived since the last hello.
    has_probe: bool,
    alert_until: Nanos,
}

impl PathLoss {
    pub fn on_probe(&mut self) {
        self.has_probe = true;
    }

    /// `is_overloaded`: this machine may have dropped packets itself, which says nothing about the path.
    pub fn on_hello(&mut self, hello: &Hello, is_overloaded: bool, now: Nanos) {
        let before = self.totals_lost();
        let lost = self.gaps.on_packet(hello.sequence);
        let has_probe = std::mem::take(&mut self.has_probe);
        self.outgoing = hello.counts;
        if !is_overloaded {
            self.incoming.add(1, lost);
            if hello.follows_probe {
                self.incoming.add(has_probe.into(), (!has_probe).into());
            }
        }
        if self.totals_lost() != before {
            self.suspect(now);
        }
    }

    /// There is a sign of loss, so the path is measured more closely for a while.
    pub fn suspect(&mut self, now: Nanos) {
        self.alert_until = now + ALERT_FOR;
    }

    pub fn is_suspect(&self, now: Nanos) -> bool {
        now < self.alert_until
    }

    /// The peer's next process numbers its hellos from the start.
    pub fn on_restart(&mut self) {
        self.gaps = SequenceGaps::default();
    }

    /// Returns the sequence number of the next hello, and whether a probe is due before it.
    pub fn next_hello(&mut self, now: Nanos) -> (u32, bool) {
        self.sent = self.sent.wrapping_add(1);
        let interval = if self.is_suspect(now) { ALERT_PROBE_INTERVAL } else { USUAL_PROBE_INTERVAL };
        (self.sent, self.outgoing.is_some() && self.sent.is_multiple_of(interval))
    }

    fn totals_lost(&self) -> [u16; 2] {
        [self.incoming.lost, self.outgoing.unwrap_or_default().lost]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Exchanges 100 hellos, and returns the losses that the first end knows: incoming, then outgoing. `drops` decides
    /// on that end's packets, by their number and whether they are probes.
    fn losses(is_overloaded: bool, drops: impl Fn(u32, bool) -> bool) -> [u16; 2] {
        let mut ends = [PathLoss::default(), PathLoss::default()];
        for (from, to) in [(0, 1), (1, 0)].repeat(100) {
            let (sequence, follows_probe) = ends[from].next_hello(1);
            let hello = Hello { sequence, follows_probe, counts: Some(ends[from].incoming), ..Hello::default() };
            let arrives = |is_probe| from == 1 || !drops(sequence, is_probe);
            if follows_probe && arrives(true) {
                ends[to].on_probe();
            }
            if arrives(false) {
                ends[to].on_hello(&hello, is_overloaded, 1);
            }
        }
        ends[0].totals_lost()
    }

    #[test]
    fn the_sender_learns_of_its_losses() {
        assert_eq!(losses(false, |_, _| false), [0, 0]);
        assert_eq!(losses(false, |sequence, _| sequence % 10 == 5), [0, 10]);
        assert_eq!(losses(true, |sequence, _| sequence % 10 == 5), [0, 0]);
    }

    #[test]
    fn a_lost_probe_causes_more_probes() {
        assert_eq!(losses(false, |_, is_probe| is_probe), [0, 35]);
    }
}
