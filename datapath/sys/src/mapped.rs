use std::fs::OpenOptions;
use std::io;
use std::os::fd::{AsFd, BorrowedFd};
use std::path::Path;
use std::ptr::{NonNull, null_mut};
use std::sync::atomic::AtomicU64;

use rustix::mm::{MapFlags, ProtFlags, mmap, mmap_anonymous, munmap};

/// A file or an eBPF array in shared memory, seen as 64-bit words. What was stored stays there when the process is killed; only a
/// crash of the machine loses what the kernel had not written yet.
#[derive(Debug)]
pub struct MappedWords {
    words: NonNull<AtomicU64>,
    count: usize,
}

// SAFETY: the memory is only ever seen as atomic words, which any thread may use at any time.
unsafe impl Send for MappedWords {}
// SAFETY: as above.
unsafe impl Sync for MappedWords {}

impl MappedWords {
    /// Opens or creates the file, and extends it with zeros to at least `words` words.
    pub fn open(path: &Path, words: usize) -> io::Result<Self> {
        let file = OpenOptions::new().read(true).write(true).create(true).truncate(false).open(path)?;
        let length = (words * size_of::<u64>()) as u64;
        if file.metadata()?.len() < length {
            file.set_len(length)?;
        }
        Self::of(file.as_fd(), words)
    }

    /// Maps the first `words` words of `file`, which must be at least that long. The kernel checks this for eBPF arrays.
    pub fn of(file: BorrowedFd<'_>, words: usize) -> io::Result<Self> {
        assert!(words > 0, "a mapping must not be empty");
        let length = words * size_of::<u64>();
        // SAFETY: a new mapping, placed by the kernel, of something that is at least this long; the result is checked.
        let pointer =
            unsafe { mmap(null_mut(), length, ProtFlags::READ | ProtFlags::WRITE, MapFlags::SHARED, file, 0) }?;
        let words_pointer = NonNull::new(pointer.cast()).expect("the kernel never maps address zero unasked");
        Ok(Self { words: words_pointer, count: words })
    }

    /// Zeroed words of this process alone. Only the pages that are written use memory.
    pub fn private(words: usize) -> io::Result<Self> {
        let (length, access) = (words * size_of::<u64>(), ProtFlags::READ | ProtFlags::WRITE);
        // SAFETY: a new mapping, placed by the kernel; the result is checked.
        let pointer = unsafe { mmap_anonymous(null_mut(), length, access, MapFlags::PRIVATE) }?;
        Ok(Self { words: NonNull::new(pointer.cast()).ok_or(io::ErrorKind::OutOfMemory)?, count: words })
    }

    pub fn words(&self) -> &[AtomicU64] {
        // SAFETY: the mapping is page-aligned, `count` words long, and lives as long as `self`; any bytes are valid
        // words.
        unsafe { std::slice::from_raw_parts(self.words.as_ptr(), self.count) }
    }
}

impl Drop for MappedWords {
    fn drop(&mut self) {
        // SAFETY: the mapping was made with this address and length, and no reference to it outlives `self`.
        let _ = unsafe { munmap(self.words.as_ptr().cast(), self.count * size_of::<u64>()) };
    }
}
