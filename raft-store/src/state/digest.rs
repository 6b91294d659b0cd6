//! A short hash of a value, the same on every director, to compare their states.

use serde::Serialize;

use crate::packed;

const OFFSET_BASIS: u64 = 0xcbf2_9ce4_8422_2325;
const PRIME: u64 = 0x0000_0100_0000_01b3;

pub(super) fn digest(value: &impl Serialize) -> u64 {
    fnv(&packed::encode(value).expect("the state's types encode"))
}

/// FNV-1a, 64 bits (draft-eastlake-fnv): stable by definition, unlike the standard library's hashers. It detects
/// accidental differences; it does not resist an attacker.
fn fnv(bytes: &[u8]) -> u64 {
    bytes.iter().fold(OFFSET_BASIS, |hash, &byte| (hash ^ u64::from(byte)).wrapping_mul(PRIME))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_published_vectors_come_out() {
        for (text, expected) in [("", OFFSET_BASIS), ("a", 0xaf63_dc4c_8601_ec8c), ("foobar", 0x8594_4171_f739_67e8)] {
            assert_eq!(fnv(text.as_bytes()), expected, "{text}");
        }
    }
}
