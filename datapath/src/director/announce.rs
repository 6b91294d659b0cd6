//! Announcements, by which a new home shows the LAN's switches where its adapters are now. Each is a RARP request (RFC
//! 903), as hypervisors send after a migration: switches learn the source address, and hosts ignore it.
//!
//! [`Pace`] decides when they go out.

use twinrail_proto::domain::{AdapterId, Epoch, MacAddress};
use twinrail_proto::rail::{OffloadHeader, VlanTag};

use super::forwarding::{Adapter, Forwarding};
use super::pace::Pace;
use crate::fast_map::FastMap;
use crate::head::Head;
use crate::rail::Nanos;

/// The shortest Ethernet frame, without its check sequence.
const SHORTEST_FRAME: usize = 60;

/// Stands where the frame is filled up to its length: so that other directors know it, and do not carry it to each of their servers' cards. The
/// announcements of a thousand cards to a thousand others would be a million frames.
const MARK: &[u8; 8] = b"twinrail";
/// Octets of a RARP request from its type on.
const REQUEST_LENGTH: usize = 30;

/// What is to be announced.
#[derive(Default)]
pub(super) struct Announcer {
    pending: Vec<Pending>,
    /// The epoch with which each adapter of the table was taken up last.
    taken_up: FastMap<u32, Epoch>,
}

struct Pending {
    adapter: AdapterId,
    epoch: Epoch,
    pace: Pace,
}

/// An adapter to announce now.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Due {
    pub adapter: u32,
    pub first: bool,
}

impl Announcer {
    /// Adapters that are carried here anew, or with another epoch, are to be announced; those that left are not any more.
    pub fn adopt(&mut self, table: &Forwarding) {
        let carried = || table.adapters().iter().filter(|it| it.carry);
        let former = std::mem::take(&mut self.taken_up);
        carried().for_each(|it| _ = self.taken_up.insert(it.id.0, it.epoch));
        self.pending.retain(|it| self.taken_up.get(&it.adapter.0) == Some(&it.epoch));
        let anew = carried().filter(|it| former.get(&it.id.0) != Some(&it.epoch));
        self.pending.extend(anew.map(|it| Pending { adapter: it.id, epoch: it.epoch, pace: Pace::default() }));
    }

    /// Adds those that are due to `into`, and moves them on.
    pub fn take_due(&mut self, table: &Forwarding, now: Nanos, into: &mut Vec<Due>) {
        self.pending.retain_mut(|pending| {
            let Some(index) = table.index_of(pending.adapter) else { return false };
            let adapter = table.adapter(index);
            let heard = adapter.hold.heard_for(pending.epoch);
            if pending.pace.is_due(heard, now) {
                into.push(Due { adapter: index, first: pending.pace.sent() == 1 });
            }
            !pending.pace.is_over()
        });
    }

    pub fn next_deadline(&self) -> Option<Nanos> {
        self.pending.iter().map(|it| it.pace.deadline()).min()
    }
}

/// The announcements of an adapter: one for each of its VLANs.
pub(super) fn announcements(adapter: &Adapter) -> impl Iterator<Item = Head> + '_ {
    adapter.membership.vlans().map(|vlan| frame(adapter.mac, (vlan != 0).then_some(VlanTag(vlan))))
}

/// A RARP request for its own address, to everybody, with a plain offload header before it.
fn frame(mac: MacAddress, tag: Option<VlanTag>) -> Head {
    let mac = mac.octets();
    let head = Head::EMPTY.with(&OffloadHeader::PLAIN.encode()).with(&[0xff; 6]).with(&mac);
    let head = tag.map_or(head, |tag| head.with(&tag.encode()));
    // Type RARP; Ethernet, IPv4, lengths 6 and 4, operation 3 "request reverse".
    let head = head.with(&[0x80, 0x35, 0, 1, 8, 0, 6, 4, 0, 3]);
    let head = head.with(&mac).with(&[0; 4]).with(&mac).with(&[0; 4]).with(MARK);
    let frame_length = head.len() - OffloadHeader::PLAIN.encode().len();
    head.with(&[0; SHORTEST_FRAME][..SHORTEST_FRAME.saturating_sub(frame_length)])
}

/// Whether a director made this frame, of which the part from the type on is given.
pub(super) fn is_announcement(payload: &[u8]) -> bool {
    payload.starts_with(&[0x80, 0x35]) && payload.get(REQUEST_LENGTH..).is_some_and(|it| it.starts_with(MARK))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_frame_is_a_rarp_request_of_full_length() {
        let mac = MacAddress::new([2, 0, 0, 0, 0, 7]).unwrap();
        let plain = frame(mac, None);
        assert_eq!(plain.len(), 10 + 60);
        assert_eq!(plain.bytes()[10..24], [255, 255, 255, 255, 255, 255, 2, 0, 0, 0, 0, 7, 0x80, 0x35]);
        assert_eq!(plain.bytes()[32..38], mac.octets());
        assert_eq!(plain.bytes()[42..48], mac.octets());
        let tagged = frame(mac, Some(VlanTag(10)));
        assert_eq!(tagged.len(), 10 + 60);
        assert_eq!(tagged.bytes()[22..28], [0x81, 0, 0, 10, 0x80, 0x35]);
        assert!(is_announcement(&plain.bytes()[22..]) && is_announcement(&tagged.bytes()[26..]));
        let mut of_somebody_else = plain.bytes()[22..].to_vec();
        of_somebody_else[REQUEST_LENGTH..].fill(0);
        assert!(!is_announcement(&of_somebody_else));
    }
}
