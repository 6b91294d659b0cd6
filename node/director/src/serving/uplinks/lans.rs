//! The loss between this director's LAN port and those of the others.
//!
//! Loss probes share the socket and the format of VLAN probes, from which a director learns the others' MACs. They are
//! unicast, so no other host receives them. Their token is the inverse of the sender's, so older directors ignore them.

use std::collections::BTreeMap;

use twinrail_datapath::edge::probe_port::{ProbeFrame, ProbePort};
use twinrail_failover::quality::{LossWindow, Saturation};
use twinrail_proto::domain::{DirectorId, PacketCounts, SequenceGaps};
use twinrail_proto::grpc::internal::v1::ProbeLoss;
use twinrail_proto::rail::MacBytes;

use super::loss::{is_saturated, write_loss};

const PROBES_PER_ROUND: usize = 20;
/// A bad cable loses long frames most often.
const SIZE: u16 = 1200;
/// The number of rounds without a VLAN's probes after which another VLAN is used.
const LEAVE_VLAN_AFTER: u32 = 6;

pub struct LanLoss {
    device: String,
    saturation: Saturation,
    /// The number of probes for each director. It outlasts a pause, which must not look like a gap.
    sent: BTreeMap<DirectorId, u32>,
    /// Empty while the port is saturated, so that it neither sends nor counts probes.
    peers: BTreeMap<DirectorId, Peer>,
}

#[derive(Default)]
struct Peer {
    token: u64,
    /// Its MAC, and a VLAN on which it is reached.
    address: Option<(MacBytes, u16)>,
    silent_rounds: u32,
    gaps: SequenceGaps,
    window: LossWindow,
}

impl LanLoss {
    pub fn new(device: &str) -> Self {
        Self {
            device: device.to_owned(),
            saturation: Saturation::default(),
            sent: BTreeMap::new(),
            peers: BTreeMap::new(),
        }
    }

    /// `frames` is `None` if this machine has dropped some.
    pub fn receive(
        &mut self,
        tokens: impl Iterator<Item = (DirectorId, u64)>,
        frames: Option<&[(MacBytes, ProbeFrame)]>,
    ) {
        let is_saturated = is_saturated(&mut self.saturation, &self.device);
        let mut known = std::mem::take(&mut self.peers);
        let Some(frames) = frames.filter(|_| !is_saturated) else { return };
        for (director, token) in tokens {
            let same = known.remove(&director).filter(|peer| peer.token == token);
            let mut peer = same.unwrap_or(Peer { token, ..Peer::default() });
            peer.receive(frames);
            self.peers.insert(director, peer);
        }
    }

    pub fn send(&mut self, socket: &ProbePort, own_token: u64) {
        for (director, peer) in &self.peers {
            let Some((mac, vlan)) = peer.address else { continue };
            let sent = self.sent.entry(*director).or_default();
            for _ in 0..PROBES_PER_ROUND {
                *sent = sent.wrapping_add(1);
                socket.send_to(mac, ProbeFrame { token: !own_token, sequence: (*sent).into(), vlan, size: SIZE });
            }
        }
    }

    pub fn report(&self) -> BTreeMap<u64, ProbeLoss> {
        self.peers.iter().filter_map(|(director, peer)| Some((director.0, write_loss(peer.window.loss()?)))).collect()
    }
}

impl Peer {
    fn receive(&mut self, frames: &[(MacBytes, ProbeFrame)]) {
        let mut counts = PacketCounts::default();
        self.silent_rounds = self.silent_rounds.saturating_add(1);
        for (source, frame) in frames {
            let address = (*source, frame.vlan);
            let is_usable = self.address.is_none_or(|known| known == address) || self.silent_rounds > LEAVE_VLAN_AFTER;
            if frame.token == !self.token {
                counts.add(1, self.gaps.on_packet(frame.sequence as u32));
            } else if frame.token == self.token && is_usable {
                self.address = Some(address);
                self.silent_rounds = 0;
            }
        }
        self.window.add(counts);
    }
}
