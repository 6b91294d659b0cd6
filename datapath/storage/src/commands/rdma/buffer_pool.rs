use std::collections::BTreeMap;

/// Registered buffers that wait to be used again, by their size: to register memory costs more than to copy a block.
pub(super) struct BufferPool<T> {
    free: BTreeMap<usize, Vec<T>>,
    bytes: usize,
}

/// Bytes that a connection keeps registered for each direction while nothing is under way: some dozen requests of the
/// usual size.
const KEPT: usize = 2 << 20;

const PAGE: usize = 4096;

/// The size of the buffer for so many bytes: few sizes, so that buffers fit again.
pub(super) fn size_for(length: usize) -> usize {
    length.next_power_of_two().max(PAGE)
}

impl<T> Default for BufferPool<T> {
    fn default() -> Self {
        Self { free: BTreeMap::new(), bytes: 0 }
    }
}

impl<T> BufferPool<T> {
    pub fn take(&mut self, size: usize) -> Option<T> {
        let buffer = self.free.get_mut(&size)?.pop()?;
        self.bytes -= size;
        Some(buffer)
    }

    /// Where enough is kept already the buffer is dropped.
    pub fn put(&mut self, size: usize, buffer: T) {
        if self.bytes + size <= KEPT {
            self.bytes += size;
            self.free.entry(size).or_default().push(buffer);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn buffers_are_used_again_by_their_size_and_few_are_kept() {
        let sizes = [1, 4096, 4097, 100_000, 8 << 20].map(size_for);
        assert_eq!(sizes, [4096, 4096, 8192, 131_072, 8 << 20]);
        let mut pool = BufferPool::default();
        pool.put(4096, 'a');
        assert_eq!((pool.take(8192), pool.take(4096), pool.take(4096)), (None, Some('a'), None));
        pool.put(KEPT, 'b');
        pool.put(4096, 'c');
        assert_eq!((pool.take(4096), pool.take(KEPT)), (None, Some('b')));
    }
}
