//! Announcements, by which a new home shows the LAN's switches where its adapters are now. Each is a RARP request (RFC
//! 903), as hypervisors send after a migration: switches learn the source address, and hosts ignore it.
//!
//! [`Pace`] decides when they go out.

use std::collections::BTreeMap;
use std::sync::Arc;

use crossbeam_queue::SegQueue;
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

/// More adapters than a director's table has. If so many wait, the announcing thread does not run.
const MOST_ARRIVALS: usize = 65_536;

/// Repetitions of one turn. More would delay the first announcements of other adapters, which traffic waits for.
const REPETITIONS_A_TURN: usize = 64;

/// Stands behind the mark, and tells the process that announces from others.
pub(super) type Signature = [u8; 4];

/// The adapters whose servers have just chosen this director, on their way from one thread to the other.
#[derive(Clone, Default)]
pub(super) struct Arrivals(Arc<SegQueue<AdapterId>>);

/// What is to be announced.
#[derive(Default)]
pub(super) struct Announcer {
    /// With the table's epoch for which each is announced.
    pending: BTreeMap<AdapterId, (Epoch, Pace)>,
    /// The epoch with which each adapter of the table was taken up last.
    taken_up: FastMap<u32, Epoch>,
    pub arrivals: Arrivals,
}

/// An adapter to announce now.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Due {
    pub adapter: u32,
    /// The first announcement of a home.
    pub first: bool,
}

impl Arrivals {
    pub fn add(&self, adapter: AdapterId) {
        if self.0.len() < MOST_ARRIVALS {
            self.0.push(adapter);
        }
    }
}

impl Announcer {
    /// Adapters that are at home here anew, or with another epoch, are to be announced; those that left are not any more.
    pub fn adopt(&mut self, table: &Forwarding) {
        let at_home = || table.adapters().iter().filter(|it| it.carry && !it.standby);
        let former = std::mem::take(&mut self.taken_up);
        at_home().for_each(|it| _ = self.taken_up.insert(it.id.0, it.epoch));
        let anew = at_home().filter(|it| former.get(&it.id.0) != Some(&it.epoch));
        self.pending.extend(anew.map(|it| (it.id, (it.epoch, Pace::default()))));
    }

    /// Adds those that are due to `into`, and moves them on.
    pub fn take_due(&mut self, table: &Forwarding, now: Nanos, into: &mut Vec<Due>) {
        while let Some(id) = self.arrivals.0.pop() {
            self.pending.extend(table.index_of(id).map(|it| (id, (table.adapter(it).epoch, Pace::default()))));
        }
        let mut room = REPETITIONS_A_TURN;
        self.pending.retain(|&id, (epoch, pace)| {
            let Some(index) = table.index_of(id) else { return false };
            let adapter = table.adapter(index);
            if adapter.epoch != *epoch || !adapter.carry || !adapter.is_here() {
                return false;
            }
            if (pace.sent() == 0 || room > 0) && pace.is_due(adapter.hold.heard_for(adapter.epoch_in_use()), now) {
                room -= usize::from(pace.sent() > 1);
                into.push(Due { adapter: index, first: pace.sent() == 1 && !adapter.standby });
            }
            !pace.is_over()
        });
    }

    pub fn next_deadline(&self) -> Option<Nanos> {
        self.pending.values().map(|(_, pace)| pace.deadline()).min()
    }
}

/// The announcements of an adapter: one for each of its VLANs.
pub(super) fn announcements(adapter: &Adapter, by: Signature) -> impl Iterator<Item = Head> + '_ {
    adapter.membership.vlans().map(move |vlan| frame(adapter.mac, (vlan != 0).then_some(VlanTag(vlan)), by))
}

/// A RARP request for its own address, to everybody, with a plain offload header before it.
fn frame(mac: MacAddress, tag: Option<VlanTag>, by: Signature) -> Head {
    let mac = mac.octets();
    let head = Head::EMPTY.with(&OffloadHeader::PLAIN.encode()).with(&[0xff; 6]).with(&mac);
    let head = tag.map_or(head, |tag| head.with(&tag.encode()));
    // Type RARP; Ethernet, IPv4, lengths 6 and 4, operation 3 "request reverse".
    let head = head.with(&[0x80, 0x35, 0, 1, 8, 0, 6, 4, 0, 3]);
    let head = head.with(&mac).with(&[0; 4]).with(&mac).with(&[0; 4]).with(MARK).with(&by);
    let frame_length = head.len() - OffloadHeader::PLAIN.encode().len();
    head.with(&[0; SHORTEST_FRAME][..SHORTEST_FRAME.saturating_sub(frame_length)])
}

/// Who made this frame, of which the part from the type on is given; None: it is not a director's announcement.
pub(super) fn announced_by(payload: &[u8]) -> Option<Signature> {
    let signature = payload.get(REQUEST_LENGTH..).filter(|_| payload.starts_with(&[0x80, 0x35]))?.strip_prefix(MARK)?;
    Some(signature.first_chunk().copied().unwrap_or_default())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_frame_is_a_rarp_request_of_full_length() {
        let mac = MacAddress::new([2, 0, 0, 0, 0, 7]).unwrap();
        let plain = frame(mac, None, [7; 4]);
        assert_eq!(plain.len(), 10 + 60);
        assert_eq!(plain.bytes()[10..24], [255, 255, 255, 255, 255, 255, 2, 0, 0, 0, 0, 7, 0x80, 0x35]);
        assert_eq!(plain.bytes()[32..38], mac.octets());
        assert_eq!(plain.bytes()[42..48], mac.octets());
        let tagged = frame(mac, Some(VlanTag(10)), [7; 4]);
        assert_eq!(tagged.len(), 10 + 60);
        assert_eq!(tagged.bytes()[22..28], [0x81, 0, 0, 10, 0x80, 0x35]);
        assert_eq!([&plain.bytes()[22..], &tagged.bytes()[26..]].map(announced_by), [Some([7; 4]); 2]);
        let mut of_somebody_else = plain.bytes()[22..].to_vec();
        of_somebody_else[REQUEST_LENGTH..].fill(0);
        assert_eq!(announced_by(&of_somebody_else), None);
    }
}
