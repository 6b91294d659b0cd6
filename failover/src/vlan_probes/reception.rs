//! Whether the probes of one other director arrive.
//!
//! ```text
//!            silent for MAX_SILENCE                LOST_AFTER in a row are missing
//!   steady ──────────────────────────▶ unknown ───────────────────────────────────▶ lost
//!          ◀──────────────────────────         ◀───────────────────────────────────
//!            STEADY_AFTER have arrived             one arrives
//! ```

const LOST_AFTER: u64 = 6;
const STEADY_AFTER: u64 = 6;
/// Counted in this director's own probes, which it sends as often as the other director does.
const MAX_SILENCE: u64 = 3;

#[derive(Debug)]
pub(super) struct Reception {
    token: u64,
    /// The sequence number in the sender's last report.
    reported: u64,
    /// The sequence number of the last probe that arrived, or that was sent before the observation began.
    last: u64,
    missing: u64,
    arrivals: u64,
    silence: u64,
}

impl Reception {
    pub fn new(token: u64, reported: u64) -> Self {
        Self { token, reported, last: reported, missing: 0, arrivals: 0, silence: 0 }
    }

    /// False if the sender has reopened its port, or has restarted its sequence numbers.
    pub fn continues(&self, token: u64, reported: u64) -> bool {
        token == self.token && reported >= self.reported
    }

    /// A round counts at most one probe, so that a backlog of frames or a late report decides nothing at once.
    pub fn on_round(&mut self, reported: u64, arrived: Option<u64>) {
        self.reported = reported;
        match arrived {
            Some(sequence) => {
                self.last = sequence;
                self.missing = 0;
                self.silence = 0;
                self.arrivals += 1;
            }
            None => self.missing = reported.saturating_sub(self.last).min(self.missing + 1),
        }
    }

    pub fn on_own_probe(&mut self) {
        self.silence += 1;
        if self.silence >= MAX_SILENCE {
            self.arrivals = 0;
        }
    }

    pub fn is_steady(&self) -> bool {
        self.arrivals >= STEADY_AFTER && !self.is_lost()
    }

    pub fn is_lost(&self) -> bool {
        self.missing >= LOST_AFTER
    }
}
