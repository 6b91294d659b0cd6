//! Registered buffers that wait to be used again. Registering memory costs far more than copying it.
//!
//! A connection keeps a few buffers for itself. What large transfers need beyond that goes to a list of the whole
//! process, from which the buffers that have been idle longest are released.

use std::any::Any;
use std::collections::{BTreeMap, VecDeque};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};

/// Bytes that a connection keeps for each direction: some dozen requests of the usual size.
const KEPT: usize = 2 << 20;
/// The limits of the process's list. The bytes are enough for two connections with all their data in flight.
const SURPLUS_BYTES: usize = 128 << 20;
const SURPLUS_BUFFERS: usize = 1024;

const PAGE: usize = 4096;

static SURPLUS: Mutex<Surplus> = Mutex::new(Surplus { buffers: VecDeque::new(), bytes: 0 });

/// A buffer belongs to one connection's protection domain, so only that connection can use it again.
pub(super) struct BufferPool<T> {
    id: u64,
    /// By size.
    free: BTreeMap<usize, Vec<T>>,
    bytes: usize,
    /// Whether the process's list may have buffers of this pool.
    has_overflowed: bool,
}

/// The oldest buffer comes first.
struct Surplus {
    buffers: VecDeque<Idle>,
    bytes: usize,
}

struct Idle {
    pool: u64,
    size: usize,
    buffer: Box<dyn Any + Send>,
}

/// The size of the buffer for this number of bytes. There are few sizes, so that buffers fit again.
pub(super) fn size_for(length: usize) -> usize {
    length.next_power_of_two().max(PAGE)
}

impl<T> Default for BufferPool<T> {
    fn default() -> Self {
        static POOLS: AtomicU64 = AtomicU64::new(0);
        Self { id: POOLS.fetch_add(1, Ordering::Relaxed), free: BTreeMap::new(), bytes: 0, has_overflowed: false }
    }
}

impl<T: Send + 'static> BufferPool<T> {
    pub fn take(&mut self, size: usize) -> Option<T> {
        if let Some(buffer) = self.free.get_mut(&size).and_then(Vec::pop) {
            self.bytes -= size;
            return Some(buffer);
        }
        let idle = self.has_overflowed.then(|| surplus().take(|idle| idle.pool == self.id && idle.size == size))??;
        idle.buffer.downcast().ok().map(|buffer| *buffer)
    }

    pub fn put(&mut self, size: usize, buffer: T) {
        if self.bytes + size <= KEPT {
            self.bytes += size;
            self.free.entry(size).or_default().push(buffer);
            return;
        }
        self.has_overflowed = true;
        let evicted = surplus().put(Idle { pool: self.id, size, buffer: Box::new(buffer) });
        // Releasing memory is slow, so the lock is no longer held.
        drop(evicted);
    }
}

impl<T> Drop for BufferPool<T> {
    fn drop(&mut self) {
        while self.has_overflowed {
            let own = surplus().take(|idle| idle.pool == self.id);
            self.has_overflowed = own.is_some();
        }
    }
}

fn surplus() -> MutexGuard<'static, Surplus> {
    SURPLUS.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Surplus {
    /// The newest buffer that is wanted.
    fn take(&mut self, is_wanted: impl Fn(&Idle) -> bool) -> Option<Idle> {
        let position = self.buffers.iter().rposition(is_wanted)?;
        self.remove(position)
    }

    /// Returns the buffers that no longer fit.
    fn put(&mut self, idle: Idle) -> Vec<Idle> {
        self.bytes += idle.size;
        self.buffers.push_back(idle);
        let mut evicted = Vec::new();
        while self.bytes > SURPLUS_BYTES || self.buffers.len() > SURPLUS_BUFFERS {
            evicted.extend(self.remove(0));
        }
        evicted
    }

    fn remove(&mut self, position: usize) -> Option<Idle> {
        self.buffers.remove(position).inspect(|idle| self.bytes -= idle.size)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn buffers_return_only_to_their_pool_and_the_oldest_are_released() {
        assert_eq!([1, 4096, 4097, 100_000, 8 << 20].map(size_for), [4096, 4096, 8192, 131_072, 8 << 20]);
        let mut first = BufferPool::default();
        let mut second = BufferPool::default();
        first.put(4096, 'a');
        assert_eq!((first.take(8192), first.take(4096), first.take(4096)), (None, Some('a'), None));

        let half = SURPLUS_BYTES / 2;
        first.put(half, 'b');
        first.put(half, 'c');
        second.put(half, 'd');
        assert_eq!([first.take(half), first.take(half)], [Some('c'), None]);
        drop(second);
        assert_eq!(surplus().bytes, 0);
    }
}
