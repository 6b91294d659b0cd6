//! The socket on which a director sends and receives VLAN probes.
//!
//! A probe has the form of an announcement, so neither datapath forwards it to vNICs. The socket is
//! separate from those of the datapaths, so a director that drops frames under load still receives its probes.

use std::io;

use twinrail_datapath_sys::{PacketSocket, ReceiveQueue, interface_index, link_facts};
use twinrail_proto::rail::{ETHERNET_HEADER_LENGTH, MacBytes, OFFLOAD_LENGTH, TAG_LENGTH, VlanTag};

use crate::announcement::{BROADCAST, SIGNATURE_OFFSET, Signature, port_probe};

pub(super) const VLAN_PROBE: Signature = *b"vlan";
/// The offset of a probe's fields in an untagged frame with its offload header.
const FIELDS_OFFSET: usize = OFFLOAD_LENGTH + SIGNATURE_OFFSET + VLAN_PROBE.len();
const FIELDS_LENGTH: usize = 20;
/// The 802.1Q priority "internetwork control", shifted into a tag, so that congestion is not mistaken for a fault.
const TAG_PRIORITY: u16 = 6 << 13;
/// The most frames that one call reads. The directors of the largest cluster send far fewer between two calls.
const MAX_BACKLOG: usize = 8192;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ProbeFrame {
    /// Identifies the sender. It is random, and no vNIC receives it.
    pub token: u64,
    pub sequence: u64,
    /// 0 is the native VLAN.
    pub vlan: u16,
    /// The payload size in bytes, at least 60.
    pub size: u16,
}

pub struct ProbePort {
    socket: PacketSocket,
    queue: ReceiveQueue,
    index: i32,
    mac: MacBytes,
}

impl ProbePort {
    pub fn open(device: &str) -> io::Result<Self> {
        let index = interface_index(device)?;
        let socket = PacketSocket::open_for_signature(index, SIGNATURE_OFFSET as u32, VLAN_PROBE)?;
        Ok(Self { socket, queue: ReceiveQueue::default(), index, mac: link_facts(index)?.mac })
    }

    /// Whether this is still the device of that name, with the same MAC.
    pub fn is_current(&self, device: &str) -> bool {
        interface_index(device).is_ok_and(|index| index == self.index)
            && link_facts(self.index).is_ok_and(|facts| facts.mac == self.mac)
    }

    /// A probe that the port refuses is lost, as a vNIC's frame would be.
    pub fn send(&self, probe: ProbeFrame) {
        self.send_to(BROADCAST, probe);
    }

    pub fn send_to(&self, destination: MacBytes, probe: ProbeFrame) {
        _ = self.socket.send(&probe.encode(destination, self.mac));
    }

    /// All probes that arrived since the last call, with their sources. `None` if this machine may have dropped some.
    pub fn receive(&mut self) -> Option<Vec<(MacBytes, ProbeFrame)>> {
        let mut probes = Vec::new();
        let mut buffer = [0; FIELDS_OFFSET + FIELDS_LENGTH];
        for _ in 0..MAX_BACKLOG {
            match self.queue.receive(&self.socket, std::iter::once(&mut buffer[..])) {
                Err(error) if error.kind() != io::ErrorKind::WouldBlock => return None,
                Ok(0) | Err(_) => return (self.socket.take_drops().ok()? == 0).then_some(probes),
                Ok(_) => {}
            }
            let received = self.queue.message(0);
            let vlan = received.tag.map_or(0, |tag| VlanTag(tag.control).vlan());
            let probe = ProbeFrame::decode(&buffer[..received.length.min(buffer.len())]);
            let [destination, source] = [0, 6].map(|at| std::array::from_fn(|byte| buffer[OFFLOAD_LENGTH + at + byte]));
            // A switch port with the wrong native VLAN delivers a probe on another VLAN.
            let is_meant = |probe: &ProbeFrame| probe.vlan == vlan && [BROADCAST, self.mac].contains(&destination);
            probes.extend(probe.filter(is_meant).map(|probe| (source, probe)));
        }
        None
    }
}

impl ProbeFrame {
    fn encode(self, destination: MacBytes, source: MacBytes) -> Vec<u8> {
        let tag = if self.vlan == 0 { 0 } else { self.vlan | TAG_PRIORITY };
        let tag_length = if self.vlan == 0 { 0 } else { TAG_LENGTH };
        let mut frame = port_probe(destination, source, tag, VLAN_PROBE).bytes()[..FIELDS_OFFSET + tag_length].to_vec();
        frame.extend(self.token.to_be_bytes());
        frame.extend(self.sequence.to_be_bytes());
        frame.extend(self.vlan.to_be_bytes());
        frame.extend(self.size.to_be_bytes());
        frame.resize(OFFLOAD_LENGTH + ETHERNET_HEADER_LENGTH + tag_length + usize::from(self.size), 0);
        frame
    }

    /// The kernel has removed the frame's tag.
    fn decode(frame: &[u8]) -> Option<Self> {
        let (token, rest) = frame.get(FIELDS_OFFSET..)?.split_first_chunk()?;
        let (sequence, rest) = rest.split_first_chunk()?;
        let (vlan, rest) = rest.split_first_chunk()?;
        Some(Self {
            token: u64::from_be_bytes(*token),
            sequence: u64::from_be_bytes(*sequence),
            vlan: u16::from_be_bytes(*vlan),
            size: u16::from_be_bytes(*rest.first_chunk()?),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::announcement::announced_by;

    #[test]
    fn a_probe_is_an_announcement_that_fills_the_mtu() {
        let type_offset = OFFLOAD_LENGTH + 12;
        for (vlan, tag) in [(0, &[][..]), (20, &[0x81, 0, 0xc0, 20])] {
            let probe = ProbeFrame { token: u64::MAX - 1, sequence: 7, vlan, size: 1500 };
            let mut frame = probe.encode(BROADCAST, [2, 0, 0, 0, 0, 1]);
            assert_eq!(frame.drain(type_offset..type_offset + tag.len()).as_slice(), tag);
            assert_eq!(frame.len(), OFFLOAD_LENGTH + 1514);
            assert_eq!(announced_by(&frame[type_offset..]), Some(VLAN_PROBE));
            assert_eq!(ProbeFrame::decode(&frame), Some(probe));
            assert_eq!(ProbeFrame::decode(&frame[..FIELDS_OFFSET + FIELDS_LENGTH - 1]), None);
        }
    }
}
