//! Buffers for received data. Large ones are reused, because clearing a new one costs as much as copying the data.

use std::collections::VecDeque;
use std::sync::Mutex;

use bytes::Bytes;

use crate::lock;

/// The lengths that are reused.
const POOLED: std::ops::RangeInclusive<usize> = 16 << 10..=1 << 20;
/// Unused buffers that a process keeps. The oldest is freed when another is returned.
const MAX_UNUSED: usize = 32;

static UNUSED: Mutex<VecDeque<Vec<u8>>> = Mutex::new(VecDeque::new());

/// Gets its memory at the first write. A command that waits at the array then holds none, and the most recently
/// returned buffer is still in the CPU's cache.
#[derive(Debug)]
pub(crate) struct Buffer {
    length: usize,
    memory: Memory,
}

#[derive(Debug, Default)]
struct Memory(Vec<u8>);

impl Buffer {
    pub fn new(length: usize) -> Self {
        Self { length, memory: Memory::default() }
    }

    pub fn len(&self) -> usize {
        self.length
    }

    /// The bytes that the caller has not written may be the data of another vHBA.
    pub fn bytes(&mut self) -> &mut [u8] {
        if self.memory.0.len() != self.length {
            self.memory.0 = reuse(self.length).unwrap_or_else(|| vec![0; self.length]);
        }
        &mut self.memory.0
    }

    /// The caller must have written the first `written` bytes. The rest becomes unreachable.
    pub fn finish(mut self, written: usize) -> Bytes {
        let is_pooled = POOLED.contains(&self.length);
        let mut bytes =
            if is_pooled { Bytes::from_owner(self.memory) } else { std::mem::take(&mut self.memory.0).into() };
        bytes.truncate(written);
        bytes
    }
}

fn reuse(length: usize) -> Option<Vec<u8>> {
    let mut unused = POOLED.contains(&length).then(|| lock(&UNUSED))?;
    let index = unused.iter().position(|memory| memory.len() == length)?;
    unused.remove(index)
}

impl AsRef<[u8]> for Memory {
    fn as_ref(&self) -> &[u8] {
        &self.0
    }
}

impl Drop for Memory {
    fn drop(&mut self) {
        if POOLED.contains(&self.0.len()) {
            let mut unused = lock(&UNUSED);
            unused.push_front(std::mem::take(&mut self.0));
            unused.truncate(MAX_UNUSED);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_buffer_shows_only_what_was_written_and_is_not_reused_while_shared() {
        for length in [100, 20_001, 2 << 20] {
            let filled = |byte, written| {
                let mut buffer = Buffer::new(length);
                buffer.bytes()[..written].fill(byte);
                buffer.finish(written)
            };
            let shared = filled(1, length).slice(..10);
            drop(filled(2, length));
            assert_eq!(filled(3, 7), [3; 7][..]);
            assert_eq!(shared, [1; 10][..]);
            assert!(Buffer::new(length).finish(0).is_empty());
        }
    }
}
