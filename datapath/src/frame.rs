//! A view of a frame's parts, wherever its bytes are stored. The VLAN tag is kept beside the frame, so each
//! destination gets the tag that it needs and no bytes move in memory.

use twinrail_proto::rail::{
    ETHERNET_HEADER_LENGTH, EthernetHeader, OFFLOAD_LENGTH, OffloadHeader, ParseError, Segmentation, VlanTag,
};

use crate::arena::{Arena, Piece};
use crate::filter::Frame;
use crate::head::Head;

const ADDRESSES_LENGTH: usize = 12;

/// `offload` is that of the frame without a tag; `payload` starts with the type, after the tag.
#[derive(Clone, Copy, Debug)]
pub struct FrameView {
    pub offload: OffloadHeader,
    pub ethernet: EthernetHeader,
    pub payload: Piece,
}

impl FrameView {
    /// `body`: an offload header and a frame.
    pub fn parse(arena: &Arena, body: Piece) -> Result<Self, ParseError> {
        let bytes = arena.piece(body);
        let frame = bytes.get(OFFLOAD_LENGTH..).unwrap_or_default();
        let ethernet = EthernetHeader::parse(frame)?;
        let offload = OffloadHeader::parse(bytes, frame.len())?;
        let (offload, tag) = match ethernet.tag {
            Some(_) => (offload.without_tag(), 4),
            None => (offload, 0),
        };
        let start = body.start + (OFFLOAD_LENGTH + ADDRESSES_LENGTH + tag) as u32;
        Ok(Self { offload, ethernet, payload: Piece { start, ..body } })
    }

    /// The same with the tag that the kernel had taken out. A frame that carries a second tag keeps it as payload.
    pub fn with_stripped_tag(arena: &Arena, body: Piece, tag: VlanTag) -> Result<Self, ParseError> {
        let bytes = arena.piece(body);
        let frame = bytes.get(OFFLOAD_LENGTH..).unwrap_or_default();
        let ethernet = EthernetHeader { tag: Some(tag), ..EthernetHeader::parse(frame)? };
        let offload = OffloadHeader::parse(bytes, frame.len())?;
        let start = body.start + (OFFLOAD_LENGTH + ADDRESSES_LENGTH) as u32;
        Ok(Self { offload, ethernet, payload: Piece { start, ..body } })
    }

    /// All before the payload, after `head`: offload header, addresses, and the tag if one is wanted.
    pub fn head(&self, head: Head, tag: Option<VlanTag>) -> Head {
        let addresses = |head: Head| head.with(&self.ethernet.destination).with(&self.ethernet.source);
        match tag {
            Some(tag) => addresses(head.with(&self.offload.with_tag().encode())).with(&tag.encode()),
            None => addresses(head.with(&self.offload.encode())),
        }
    }

    /// The length of offload header and frame with or without a tag.
    pub fn body_length(&self, tagged: bool) -> usize {
        OFFLOAD_LENGTH + self.frame_length(tagged)
    }

    pub fn frame_length(&self, tagged: bool) -> usize {
        ADDRESSES_LENGTH + if tagged { 4 } else { 0 } + self.payload.len()
    }

    /// The length of the IP packets into which a super-frame is cut. None: it is a single frame.
    pub fn segment_length(&self, arena: &Arena) -> Option<u32> {
        let transport = usize::from(self.offload.checksum_start).max(ETHERNET_HEADER_LENGTH);
        let header = match self.offload.segmentation {
            Segmentation::None => return None,
            Segmentation::Udp => 8,
            _ if !self.offload.needs_checksum => 20,
            _ => arena.piece(self.payload).get(transport - ADDRESSES_LENGTH + 12).map_or(0, |it| (it >> 4) * 4),
        };
        let segment = transport + usize::from(header) + usize::from(self.offload.segment_size);
        Some((segment.min(self.frame_length(false)) - ETHERNET_HEADER_LENGTH) as u32)
    }

    pub(crate) fn for_filter<'a>(&'a self, arena: &'a Arena) -> Frame<'a> {
        Frame { offload: &self.offload, ethernet: &self.ethernet, payload: arena.piece(self.payload) }
    }

    /// The VLAN of the tag; 0 without one, and for a tag that gives a priority only.
    pub fn vlan(&self) -> u16 {
        self.ethernet.tag.map_or(0, VlanTag::vlan)
    }

    /// Overrides the 802.1Q priority of a frame on this VLAN, unless `priority` is 0.
    pub fn with_priority(mut self, vlan: u16, priority: u8) -> Self {
        if vlan != 0 && priority != 0 {
            self.ethernet.tag = Some(VlanTag(self.tag_for(vlan).0 & 0x1fff | u16::from(priority) << 13));
        }
        self
    }

    /// A tag for this VLAN, with the priority that the frame came with.
    pub fn tag_for(&self, vlan: u16) -> VlanTag {
        VlanTag(self.ethernet.tag.map_or(0, |tag| tag.0 & 0xf000) | vlan)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn body(tagged: bool) -> Vec<u8> {
        let mut bytes = OffloadHeader::PLAIN.encode().to_vec();
        bytes.extend_from_slice(&[0xff; 6]);
        bytes.extend_from_slice(&[2, 0, 0, 0, 0, 1]);
        if tagged {
            bytes.extend_from_slice(&[0x81, 0, 0x60, 10]);
        }
        bytes.extend_from_slice(&[0x08, 0x06]);
        bytes.extend_from_slice(&[9; 46]);
        bytes
    }

    #[test]
    fn a_tag_is_put_in_and_taken_out() {
        let mut arena = Arena::new(2);
        let tagged = arena.store(&body(true)).unwrap();
        let plain = arena.store(&body(false)).unwrap();
        for (from, to, tag) in [(tagged, plain, None), (plain, tagged, Some(VlanTag(0x600a)))] {
            let view = FrameView::parse(&arena, from).unwrap();
            let bytes = [view.head(Head::EMPTY, tag).bytes(), arena.piece(view.payload)].concat();
            assert_eq!(bytes, arena.piece(to));
            assert_eq!(bytes.len(), view.body_length(tag.is_some()));
        }
        let view = FrameView::with_stripped_tag(&arena, plain, VlanTag(0x600a)).unwrap();
        assert_eq!((view.vlan(), view.tag_for(20)), (10, VlanTag(0x6014)));
    }

    #[test]
    fn a_body_without_a_frame_is_refused() {
        let mut arena = Arena::new(2);
        let short = arena.store(&body(true)[..27]).unwrap();
        assert!(FrameView::parse(&arena, short).is_err());
        let none = arena.store(&[0; 3]).unwrap();
        assert!(FrameView::parse(&arena, none).is_err());
    }
}
