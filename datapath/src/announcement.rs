//! The frame that tells a LAN's switches where an address is.

use twinrail_proto::domain::AdapterId;
use twinrail_proto::rail::{Header, MacBytes, OffloadHeader, VlanTag};

use crate::head::Head;

/// The shortest Ethernet frame, without its check sequence.
const SHORTEST_FRAME: usize = 60;

/// Stands where the frame is filled up to its length: so that other directors know it, and do not carry it to each of their servers' cards. The
/// announcements of a thousand cards to a thousand others would be a million frames.
const MARK: &[u8; 8] = b"twinrail";
/// Stands there before an adapter's number, so that a server knows its own announcement. `bpf/server.c` has it too.
const VNIC_MARK: &[u8; 4] = b"vnic";
/// Bytes of a RARP request from its type on.
const REQUEST_LENGTH: usize = 30;

/// Stands behind the mark, and tells the process that announces from others.
pub(crate) type Signature = [u8; 4];
/// In an untagged frame.
pub(crate) const SIGNATURE_OFFSET: usize = 2 * size_of::<MacBytes>() + REQUEST_LENGTH + MARK.len();

pub(crate) const BROADCAST: MacBytes = [0xff; 6];

/// Of this process. Signatures with a clear top bit are left to port probes.
pub(crate) fn signature(header: Header) -> Signature {
    (header.incarnation.get() as u32 | 1 << 31).to_be_bytes()
}

/// A probe of a LAN port. It has the form of an announcement, so no director forwards it to vNICs.
pub(crate) fn port_probe(to: MacBytes, from: MacBytes, vlan: u16, kind: Signature) -> Head {
    request(to, from, vlan, &[MARK, &kind])
}

/// A director's announcement. Without a signature it passes as any other frame of that address.
pub(crate) fn announcement(mac: MacBytes, vlan: u16, by: Option<Signature>) -> Head {
    match by {
        Some(by) => request(BROADCAST, mac, vlan, &[MARK, &by]),
        None => request(BROADCAST, mac, vlan, &[]),
    }
}

/// A server's announcement of an address behind this vNIC.
pub(crate) fn announcement_behind(adapter: AdapterId, mac: MacBytes, vlan: u16) -> Head {
    request(BROADCAST, mac, vlan, &[VNIC_MARK, &adapter.0.to_be_bytes()])
}

/// A RARP request for its own address, with a plain offload header before it.
fn request(to: MacBytes, mac: MacBytes, vlan: u16, marks: &[&[u8]]) -> Head {
    let head = Head::EMPTY.with(&OffloadHeader::PLAIN.encode()).with(&to).with(&mac);
    let head = if vlan == 0 { head } else { head.with(&VlanTag(vlan).encode()) };
    // Type RARP; Ethernet, IPv4, lengths 6 and 4, operation 3 "request reverse".
    let head = head.with(&[0x80, 0x35, 0, 1, 8, 0, 6, 4, 0, 3]);
    let head = head.with(&mac).with(&[0; 4]).with(&mac).with(&[0; 4]);
    let head = marks.iter().fold(head, |head, mark| head.with(mark));
    let frame_length = head.len() - OffloadHeader::PLAIN.encode().len();
    head.with(&[0; SHORTEST_FRAME][..SHORTEST_FRAME.saturating_sub(frame_length)])
}

/// Who made this frame, of which the part from the type on is given; None: it is not a director's announcement.
pub(crate) fn announced_by(payload: &[u8]) -> Option<Signature> {
    Some(behind_mark(payload, MARK)?.first_chunk().copied().unwrap_or_default())
}

/// Whether a server made this frame for an address behind this vNIC.
pub(crate) fn is_announced_behind(payload: &[u8], adapter: AdapterId) -> bool {
    behind_mark(payload, VNIC_MARK).is_some_and(|it| it.starts_with(&adapter.0.to_be_bytes()))
}

fn behind_mark<'a>(payload: &'a [u8], mark: &[u8]) -> Option<&'a [u8]> {
    payload.get(REQUEST_LENGTH..).filter(|_| payload.starts_with(&[0x80, 0x35]))?.strip_prefix(mark)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_frame_is_a_rarp_request_of_full_length() {
        let mac = [2, 0, 0, 0, 0, 7];
        let plain = announcement(mac, 0, Some([7; 4]));
        assert_eq!(plain.len(), 10 + 60);
        assert_eq!(plain.bytes()[10..24], [255, 255, 255, 255, 255, 255, 2, 0, 0, 0, 0, 7, 0x80, 0x35]);
        assert_eq!(plain.bytes()[32..38], mac);
        assert_eq!(plain.bytes()[42..48], mac);
        let tagged = announcement(mac, 10, Some([7; 4]));
        assert_eq!(tagged.len(), 10 + 60);
        assert_eq!(tagged.bytes()[22..28], [0x81, 0, 0, 10, 0x80, 0x35]);
        assert_eq!([&plain.bytes()[22..], &tagged.bytes()[26..]].map(announced_by), [Some([7; 4]); 2]);
        let mut of_somebody_else = plain.bytes()[22..].to_vec();
        of_somebody_else[REQUEST_LENGTH..].fill(0);
        assert_eq!(announced_by(&of_somebody_else), None);
    }
}
