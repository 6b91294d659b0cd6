//! Memory that a device shares with this process. It is only copied, never borrowed, because the kernel writes to it.

use std::io;
use std::os::fd::BorrowedFd;
use std::ptr::{copy_nonoverlapping, null_mut};
use std::sync::atomic::AtomicU32;

use rustix::mm::{MapFlags, ProtFlags, mmap, munmap};

#[derive(Debug)]
pub struct SharedMemory {
    start: *mut u8,
    length: usize,
}

// SAFETY: the mapping belongs to this value, not to a thread.
unsafe impl Send for SharedMemory {}

impl SharedMemory {
    pub fn map(device: BorrowedFd<'_>, length: usize) -> io::Result<Self> {
        // SAFETY: the kernel places the new mapping, and the result is checked.
        let start =
            unsafe { mmap(null_mut(), length, ProtFlags::READ | ProtFlags::WRITE, MapFlags::SHARED, device, 0) }?;
        Ok(Self { start: start.cast(), length })
    }

    pub fn read(&self, offset: usize, into: &mut [u8]) {
        // SAFETY: `at` checks the bounds, and no slice can point into the mapping.
        unsafe { copy_nonoverlapping(self.at(offset, into.len()), into.as_mut_ptr(), into.len()) }
    }

    pub fn write(&mut self, offset: usize, data: &[u8]) {
        // SAFETY: as in `read`.
        unsafe { copy_nonoverlapping(data.as_ptr(), self.at(offset, data.len()), data.len()) }
    }

    pub fn word(&mut self, offset: usize) -> &AtomicU32 {
        assert!(offset.is_multiple_of(4), "a word must be aligned");
        // SAFETY: the word is aligned and within the mapping, and the exclusive borrow prevents copies while it is in use.
        unsafe { AtomicU32::from_ptr(self.at(offset, 4).cast()) }
    }

    fn at(&self, offset: usize, length: usize) -> *mut u8 {
        assert!(offset.checked_add(length).is_some_and(|end| end <= self.length), "outside the mapping");
        self.start.wrapping_add(offset)
    }
}

impl Drop for SharedMemory {
    fn drop(&mut self) {
        // SAFETY: the mapping has this address and length, and no reference to it outlives `self`.
        _ = unsafe { munmap(self.start.cast(), self.length) };
    }
}
