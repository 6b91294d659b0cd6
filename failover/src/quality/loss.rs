//! The loss among the most recent packets of a path.

use std::collections::VecDeque;

use twinrail_proto::domain::{Grade, PacketCounts};

/// The window is counted in packets, so fewer probes make a verdict later but not less certain.
const WINDOW: u32 = 400;
/// One per cent of a full window.
const MIN_LOST: u32 = 4;
/// One outage spoils at most two samples.
const MIN_LOSSY_SAMPLES: usize = 3;
/// More than repeated outages explain.
const STEADY_LOSSY_SAMPLES: usize = 5;
const POOR_PERMILLE: u16 = 100;
/// The number of samples after which a loss has ended, or a window without packets is outdated.
const RECENT_SAMPLES: usize = 6;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Loss {
    pub permille: u16,
    /// The losses are too many to be chance, and have not ended.
    pub persists: bool,
}

#[derive(Clone, Debug, Default)]
pub struct LossWindow {
    /// Newest first.
    samples: VecDeque<PacketCounts>,
    packets: u32,
    lost: u32,
    /// The number of consecutive samples without packets, which are not stored.
    idle: usize,
}

impl LossWindow {
    /// Returns the grade that this sample shows. A sample without loss shows no fault.
    pub fn add(&mut self, sample: PacketCounts) -> Grade {
        if packets(sample) == 0 {
            self.idle += 1;
            return Grade::Good;
        }
        self.idle = 0;
        self.samples.push_front(sample);
        self.packets += packets(sample);
        self.lost += u32::from(sample.lost);
        while let Some(&oldest) = self.samples.back().filter(|oldest| self.packets - packets(**oldest) >= WINDOW) {
            self.samples.pop_back();
            self.packets -= packets(oldest);
            self.lost -= u32::from(oldest.lost);
        }
        match self.permille() {
            _ if sample.lost == 0 || !self.persists() => Grade::Good,
            POOR_PERMILLE.. => Grade::Poor,
            _ => Grade::Marginal,
        }
    }

    pub fn permille(&self) -> u16 {
        (self.lost * 1000 / self.packets.max(1)) as u16
    }

    /// `None` if the evidence is too little or too old for a comparison.
    pub fn loss(&self) -> Option<Loss> {
        let is_known = self.samples.len() >= RECENT_SAMPLES && self.idle < RECENT_SAMPLES;
        is_known.then(|| Loss { permille: self.permille(), persists: self.persists() })
    }

    /// Whether packets are lost all the time, as opposed to a link that flaps.
    pub(super) fn is_steady(&self) -> bool {
        self.has_lossy_samples(STEADY_LOSSY_SAMPLES)
    }

    fn persists(&self) -> bool {
        let mut recent = self.samples.iter().take(RECENT_SAMPLES.saturating_sub(self.idle));
        self.has_lossy_samples(MIN_LOSSY_SAMPLES) && recent.any(|sample| sample.lost > 0)
    }

    fn has_lossy_samples(&self, count: usize) -> bool {
        self.lost >= MIN_LOST && self.samples.iter().filter(|sample| sample.lost > 0).count() >= count
    }
}

fn packets(sample: PacketCounts) -> u32 {
    u32::from(sample.received) + u32::from(sample.lost)
}
