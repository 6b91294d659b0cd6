//! The directors' probes on the LAN and their pings to the array.

use std::collections::BTreeMap;

use twinrail_failover::quality::{Loss, LossWindow};
use twinrail_proto::domain::{PacketCounts, SequenceGaps};

use super::fault::{Cables, Hop, Protocol, Wire};
use crate::sim::network::Node;
use crate::sim::queue::Nanos;

const PROBES_PER_ROUND: usize = 20;

#[derive(Debug, Default)]
pub struct Uplinks {
    /// By sending and receiving director.
    lan: BTreeMap<(u8, u8), Series>,
    san: BTreeMap<u8, Series>,
}

#[derive(Debug, Default)]
struct Series {
    sent: u32,
    gaps: SequenceGaps,
    window: LossWindow,
}

impl Uplinks {
    /// `directors` are those that run and have uplinks.
    pub fn round(&mut self, directors: &[u8], cables: &mut Cables, now: Nanos) {
        self.lan.retain(|(from, to), _| directors.contains(from) && directors.contains(to));
        self.san.retain(|director, _| directors.contains(director));
        let probe = Protocol::Other.large();
        for &director in directors {
            let from = Some(Node::Director(director));
            let to_array = Hop { wire: Wire::San, from, to: None };
            self.san.entry(director).or_default().round(|| cables.round_trip(to_array, probe, now).is_some());
            for &other in directors.iter().filter(|other| **other != director) {
                let hop = Hop { wire: Wire::Lan, from, to: Some(Node::Director(other)) };
                self.lan.entry((director, other)).or_default().round(|| cables.pass(hop, probe, now).is_some());
            }
        }
    }

    pub fn lan_losses(&self) -> impl Iterator<Item = ((u8, u8), Loss)> {
        self.lan.iter().filter_map(|(link, series)| Some((*link, series.window.loss()?)))
    }

    pub fn san_losses(&self) -> impl Iterator<Item = (u8, Loss)> {
        self.san.iter().filter_map(|(director, series)| Some((*director, series.window.loss()?)))
    }
}

impl Series {
    fn round(&mut self, mut arrives: impl FnMut() -> bool) {
        let mut counts = PacketCounts::default();
        for _ in 0..PROBES_PER_ROUND {
            self.sent += 1;
            if arrives() {
                counts.add(1, self.gaps.on_packet(self.sent));
            }
        }
        self.window.add(counts);
    }
}
