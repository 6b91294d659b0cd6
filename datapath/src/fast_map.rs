//! Hash maps for per-frame look-ups, with a hash several times as fast as the standard one. The hash is predictable.
//! That is safe because the keys come from the committed state, not from the wire.

use std::collections::HashMap;
use std::hash::{BuildHasherDefault, Hasher};

pub type FastMap<K, V> = HashMap<K, V, BuildHasherDefault<FastHasher>>;

#[derive(Clone, Copy, Default)]
pub struct FastHasher(u64);

/// Mixes bytes into a hash, eight at a time.
pub fn mix(hash: u64, bytes: &[u8]) -> u64 {
    let number = |chunk: &[u8]| chunk.iter().fold(0, |number: u64, &byte| number << 8 | u64::from(byte));
    bytes.chunks(8).map(number).fold(hash, mix_number)
}

fn mix_number(hash: u64, number: u64) -> u64 {
    (hash.rotate_left(5) ^ number).wrapping_mul(0x9e37_79b9_7f4a_7c15)
}

impl Hasher for FastHasher {
    fn write(&mut self, bytes: &[u8]) {
        self.0 = mix(self.0, bytes);
    }

    fn write_u16(&mut self, number: u16) {
        self.write_u64(u64::from(number));
    }

    fn write_u32(&mut self, number: u32) {
        self.write_u64(u64::from(number));
    }

    fn write_u64(&mut self, number: u64) {
        self.0 = mix_number(self.0, number);
    }

    fn finish(&self) -> u64 {
        // The map looks at the lowest and at the highest bits; the multiplication leaves the lowest poor.
        self.0 ^ self.0 >> 29
    }
}
