//! Numbered pings, which measure the loss on the way to an array without a session there.

use std::io;
use std::net::{IpAddr, UdpSocket};

use twinrail_datapath_sys::{connect_icmp, device_of_address};
use twinrail_proto::domain::{PacketCounts, SequenceGaps};

use crate::checksum::{checksum, put_word};

/// A bad cable loses long packets most often. This length passes every MTU.
const LENGTH: usize = 1200;
/// The ICMP header, and a sequence number that does not wrap as soon as the header's.
const FIELDS: usize = 12;
const LONGEST_IP_HEADER: usize = 60;
/// The most messages that one call reads.
const MAX_BACKLOG: usize = 1024;

pub struct Pinger {
    socket: UdpSocket,
    is_ipv4: bool,
    identifier: u16,
    sent: u32,
    gaps: SequenceGaps,
}

impl Pinger {
    pub fn open(host: IpAddr) -> io::Result<Self> {
        Ok(Self {
            socket: connect_icmp(host)?,
            is_ipv4: host.is_ipv4(),
            identifier: rand::random(),
            sent: 0,
            gaps: SequenceGaps::default(),
        })
    }

    /// The device that has the pings' source address.
    pub fn device(&self) -> Option<String> {
        device_of_address(self.socket.local_addr().ok()?.ip()).ok()?
    }

    pub fn send(&mut self) {
        self.sent = self.sent.wrapping_add(1);
        let mut request = [0; LENGTH];
        // Echo requests: RFC 792 and RFC 4443, 4.1.
        request[0] = if self.is_ipv4 { 8 } else { 128 };
        put_word(&mut request, 4, self.identifier);
        put_word(&mut request, 6, self.sent as u16);
        request[8..FIELDS].copy_from_slice(&self.sent.to_be_bytes());
        let sum = checksum(&[&request[..FIELDS]]);
        put_word(&mut request, 2, sum);
        _ = self.socket.send(&request);
    }

    /// Counts the replies since the last call, and the gaps before them.
    pub fn receive(&mut self) -> PacketCounts {
        let mut counts = PacketCounts::default();
        let mut packet = [0; LONGEST_IP_HEADER + FIELDS];
        for _ in 0..MAX_BACKLOG {
            let Ok(length) = self.socket.recv(&mut packet) else { break };
            if let Some(sequence) = self.sequence_of_reply(&packet[..length]) {
                counts.add(1, self.gaps.on_packet(sequence));
            }
        }
        counts
    }

    fn sequence_of_reply(&self, packet: &[u8]) -> Option<u32> {
        let start = if self.is_ipv4 { usize::from(packet.first()? & 0xf) * 4 } else { 0 };
        let fields = packet.get(start..start + FIELDS)?;
        let is_reply = fields[0] == if self.is_ipv4 { 0 } else { 129 };
        (is_reply && fields[4..6] == self.identifier.to_be_bytes()).then_some(u32::from_be_bytes(*fields.last_chunk()?))
    }
}
