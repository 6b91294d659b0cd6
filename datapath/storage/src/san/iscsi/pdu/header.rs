/// The basic header segment's length (RFC 7143, 11.2).
pub const HEADER_LENGTH: usize = 48;

/// DataSegmentLength has 24 bits.
pub const LARGEST_SEGMENT: u32 = (1 << 24) - 1;

/// A basic header segment as it travels.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Header(pub [u8; HEADER_LENGTH]);

/// In the first byte.
const IMMEDIATE: u8 = 0x40;
/// In the second byte: the F bit (the T bit of a login), and the C bit.
pub(super) const LAST: u8 = 0x80;
pub(super) const CONTINUES: u8 = 0x40;

impl Header {
    /// A header with the fields that every PDU has.
    pub(super) fn new(opcode: u8, flags: u8, task_tag: u32) -> Self {
        Self([0; HEADER_LENGTH]).with(0, &[opcode, flags]).with_u32(16, task_tag)
    }

    /// The opcode, without the immediate bit.
    pub fn opcode(&self) -> u8 {
        self.0[0] & 0x3f
    }

    /// Bytes of additional headers between this one and its digest.
    pub fn additional_length(&self) -> usize {
        usize::from(self.0[4]) * 4
    }

    pub fn data_length(&self) -> u32 {
        self.u32(4) & LARGEST_SEGMENT
    }

    /// # Panics
    ///
    /// With more than [`LARGEST_SEGMENT`] bytes.
    pub fn with_data_length(self, length: u32) -> Self {
        assert!(length <= LARGEST_SEGMENT, "a data segment has at most 24 bits of length");
        let additional = u32::from(self.0[4]) << 24;
        self.with_u32(4, additional | length)
    }

    pub(super) fn is_immediate(&self) -> bool {
        self.0[0] & IMMEDIATE != 0
    }

    pub(super) fn with_immediate(mut self, immediate: bool) -> Self {
        self.0[0] |= bit(immediate, IMMEDIATE);
        self
    }

    pub(super) fn flag(&self, mask: u8) -> bool {
        self.0[1] & mask != 0
    }

    pub(super) fn array<const N: usize>(&self, at: usize) -> [u8; N] {
        self.0[at..at + N].try_into().expect("a range has its own length")
    }

    pub(super) fn u16(&self, at: usize) -> u16 {
        u16::from_be_bytes(self.array(at))
    }

    pub(super) fn u32(&self, at: usize) -> u32 {
        u32::from_be_bytes(self.array(at))
    }

    pub(super) fn with(mut self, at: usize, bytes: &[u8]) -> Self {
        self.0[at..at + bytes.len()].copy_from_slice(bytes);
        self
    }

    pub(super) fn with_u16(self, at: usize, value: u16) -> Self {
        self.with(at, &value.to_be_bytes())
    }

    pub(super) fn with_u32(self, at: usize, value: u32) -> Self {
        self.with(at, &value.to_be_bytes())
    }

    /// Sets the LUN and the Target Transfer Tag.
    pub(super) fn with_transfer(self, lun: [u8; 8], transfer_tag: u32) -> Self {
        self.with(8, &lun).with_u32(20, transfer_tag)
    }
}

/// A flag's bit, or 0.
pub(super) fn bit(set: bool, mask: u8) -> u8 {
    if set { mask } else { 0 }
}
