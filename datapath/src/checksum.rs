//! The Internet checksum (RFC 1071).

/// The checksum of these parts together. All but the last must have an even length.
pub(crate) fn checksum(parts: &[&[u8]]) -> u16 {
    let word = |it: &[u8]| u32::from(it[0]) << 8 | u32::from(it.get(1).copied().unwrap_or(0));
    let fold = |sum: u32| (sum & 0xffff) + (sum >> 16);
    !(fold(fold(parts.iter().flat_map(|it| it.chunks(2)).map(word).sum())) as u16)
}

pub(crate) fn put_word(bytes: &mut [u8], at: usize, value: u16) {
    bytes[at..at + 2].copy_from_slice(&value.to_be_bytes());
}
