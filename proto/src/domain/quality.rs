//! The measured quality of paths. The datapath counts packets, and `failover::quality` grades them.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::rail::command::COMMAND_PORT;
use crate::rail::{INTERNAL_PORT, TUNNEL_PORT};

/// From the best to the worst. Traffic uses the paths with the best grade.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Grade {
    #[default]
    Good,
    /// It works again, but has failed repeatedly.
    Recovering,
    /// It loses or delays some packets.
    Marginal,
    /// It loses at least a tenth of the packets.
    Poor,
    Blocked,
}

impl Grade {
    pub fn is_fault(self) -> bool {
        self >= Self::Marginal
    }
}

/// Totals wrap around.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct PacketCounts {
    pub received: u16,
    pub lost: u16,
}

impl PacketCounts {
    pub fn add(&mut self, received: u16, lost: u16) {
        self.received = self.received.wrapping_add(received);
        self.lost = self.lost.wrapping_add(lost);
    }

    /// Zero if the totals have gone backwards.
    pub fn since(self, earlier: Self) -> Self {
        let received = self.received.wrapping_sub(earlier.received);
        let lost = self.lost.wrapping_sub(earlier.lost);
        if received.max(lost) < u16::MAX / 4 { Self { received, lost } } else { Self::default() }
    }
}

/// Finds the gaps in a series of numbered packets. A sender that pauses or stops causes none.
#[derive(Clone, Copy, Debug, Default)]
pub struct SequenceGaps {
    last: Option<u32>,
}

impl SequenceGaps {
    /// A longer gap is an outage, which must not look like lasting loss.
    const LONGEST: u32 = 8;
    /// A number that is further behind begins a new series.
    const MAX_REORDERING: u32 = 64;

    /// Returns the number of packets that were lost before this one.
    pub fn on_packet(&mut self, sequence: u32) -> u16 {
        if self.last.is_some_and(|last| last.wrapping_sub(sequence) < Self::MAX_REORDERING) {
            return 0;
        }
        let missing = self.last.replace(sequence).map_or(0, |last| sequence.wrapping_sub(last) - 1);
        missing.min(Self::LONGEST) as u16
    }
}

/// What the datapath has measured on a rail path.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct PathReading {
    pub up: bool,
    /// Identifies the peer's process. `None` if that does not measure loss, as up to release 0.4.
    pub process: Option<u64>,
    pub incoming: PacketCounts,
    pub outgoing: PacketCounts,
    pub round_trip: Option<Duration>,
    /// Whether beacons pass in both directions.
    pub has_tunnel: bool,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct PathGrades {
    /// By loss and delay. It applies to all traffic.
    pub link: Grade,
    /// By connections to the port for Raft, leases and agents.
    pub control_port: Grade,
    /// By connections to the port for SCSI commands.
    pub disk_port: Grade,
    /// By the beacons of the kernel datapath.
    pub tunnel_port: Grade,
}

impl PathGrades {
    pub fn for_control(self) -> Grade {
        self.link.max(self.control_port)
    }

    pub fn for_disks(self) -> Grade {
        self.link.max(self.disk_port)
    }

    /// The protocol, number and grade of each port.
    pub fn ports(self) -> [(&'static str, u16, Grade); 3] {
        [
            ("TCP", INTERNAL_PORT, self.control_port),
            ("TCP", COMMAND_PORT, self.disk_port),
            ("UDP", TUNNEL_PORT, self.tunnel_port),
        ]
    }

    pub fn worst(self) -> Grade {
        self.for_control().max(self.disk_port).max(self.tunnel_port)
    }
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct PathQuality {
    pub grades: PathGrades,
    pub receive_loss_permille: u16,
    pub send_loss_permille: u16,
    /// The shortest of the recent round trips.
    pub round_trip: Option<Duration>,
    /// All paths to the peer lose packets steadily, so a short silence does not mean that the peer has failed.
    pub needs_patience: bool,
}

impl PathQuality {
    /// Multiplies the times after which the peer counts as silent. With 50 % loss, twelve packets in a row are lost once
    /// in 4,096.
    pub fn patience_factor(self) -> u64 {
        if self.needs_patience { 4 } else { 1 }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn gaps_are_bounded_and_survive_duplicates_and_wrapping() {
        let mut gaps = SequenceGaps::default();
        let lost = [u32::MAX - 1, u32::MAX, 2, 2, 1, 3, 1_000].map(|sequence| gaps.on_packet(sequence));
        assert_eq!(lost, [0, 0, 2, 0, 0, 0, 8]);
    }

    #[test]
    fn totals_may_wrap_but_not_go_backwards() {
        let earlier = PacketCounts { received: u16::MAX, lost: 7 };
        let later = PacketCounts { received: 24, lost: 9 };
        assert_eq!(later.since(earlier), PacketCounts { received: 25, lost: 2 });
        assert_eq!(earlier.since(later), PacketCounts::default());
    }
}
