use std::ffi::c_void;
use std::fmt;
use std::fs::File;
use std::io;
use std::ops::{Deref, DerefMut};
use std::os::fd::AsRawFd;
use std::ptr::{NonNull, null_mut};
use std::sync::Arc;

use rustix::fs::{MemfdFlags, memfd_create};
use rustix::mm::{Advice, MapFlags, ProtFlags, madvise, mlock, mmap, mmap_anonymous, munmap};

const ACCESS: ProtFlags = ProtFlags::READ.union(ProtFlags::WRITE);

/// Memory divided into equal buffers with fixed addresses, suitable for DMA. A page becomes resident when it is touched
/// or registered with hardware.
#[derive(Debug)]
pub struct Pages {
    start: NonNull<u8>,
    length: usize,
}

/// A buffer of some [`Pages`]: its one owner. The memory lives as long as any of its buffers.
///
/// The default is a buffer of no bytes, to put in the place of one that is lent.
#[derive(Default)]
pub struct Buffer {
    memory: Option<Memory>,
}

struct Memory {
    start: NonNull<u8>,
    length: usize,
    pages: Arc<Pages>,
}

// SAFETY: `Pages` never reads or writes the memory; it only names and unmaps it.
unsafe impl Send for Pages {}
// SAFETY: as above.
unsafe impl Sync for Pages {}
// SAFETY: a buffer is the only owner of its stretch of the memory, as a box is of its own.
unsafe impl Send for Memory {}
// SAFETY: as above; a shared buffer can only be read.
unsafe impl Sync for Memory {}

/// A file of zeros that exists only in memory, for [`Pages::share`]. Only the pages that are written use memory.
pub fn memory_file(name: &str, length: usize) -> io::Result<File> {
    let file = File::from(memfd_create(name, MemfdFlags::CLOEXEC)?);
    file.set_len(length as u64)?;
    Ok(file)
}

impl Pages {
    /// Allocates zeroed buffers. `size` must be a multiple of the page size (4096), so that no two buffers share a page.
    pub fn allocate(buffers: usize, size: usize) -> io::Result<Vec<Buffer>> {
        // SAFETY: a new mapping, placed by the kernel.
        Self::divide(buffers, size, |length| unsafe { mmap_anonymous(null_mut(), length, ACCESS, MapFlags::PRIVATE) })
    }

    /// Like [`Self::allocate`], with the contents of a [`memory_file`]. Waits until no earlier buffers of that file exist
    /// in any process.
    pub fn share(file: &File, buffers: usize, size: usize) -> io::Result<Vec<Buffer>> {
        // The lock belongs to this new open file, which the mapping keeps open.
        let file = File::options().read(true).write(true).open(format!("/proc/self/fd/{}", file.as_raw_fd()))?;
        file.lock()?;
        if file.metadata()?.len() < buffers.saturating_mul(size) as u64 {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        // SAFETY: a new mapping, placed by the kernel, of a file that is long enough. The lock excludes other buffers.
        Self::divide(buffers, size, |length| unsafe { mmap(null_mut(), length, ACCESS, MapFlags::SHARED, &file, 0) })
    }

    /// `map` must return a new mapping of the given length.
    fn divide(
        buffers: usize,
        size: usize,
        map: impl FnOnce(usize) -> rustix::io::Result<*mut c_void>,
    ) -> io::Result<Vec<Buffer>> {
        assert!(buffers > 0 && size > 0 && size.is_multiple_of(4096), "buffers are made of whole pages");
        let length = buffers.checked_mul(size).ok_or(io::ErrorKind::OutOfMemory)?;
        let pointer = map(length)?;
        let start = NonNull::new(pointer.cast::<u8>()).expect("the kernel never maps address zero unasked");
        let pages = Arc::new(Self { start, length });
        // `fork` would copy all pages that are registered with hardware, and block this process's page faults meanwhile.
        // SAFETY: the range is the mapping, and a child process only runs another program.
        unsafe { madvise(pointer, length, Advice::LinuxDontFork) }?;
        let buffer = |at: usize| {
            // SAFETY: `at * size` is within the mapping, which has `buffers * size` bytes.
            let start = unsafe { start.add(at * size) };
            Buffer { memory: Some(Memory { start, length: size, pages: Arc::clone(&pages) }) }
        };
        Ok((0..buffers).map(buffer).collect())
    }

    /// How much memory it is, used or not.
    pub fn bytes(&self) -> usize {
        self.length
    }

    /// Where all of it is, for a registration.
    #[cfg(feature = "verbs")]
    pub(crate) fn stretch(&self) -> (NonNull<u8>, usize) {
        (self.start, self.length)
    }
}

impl Drop for Pages {
    fn drop(&mut self) {
        // SAFETY: the mapping was made with this address and length; every buffer holds a reference to `self`, so that none
        // is left.
        let _ = unsafe { munmap(self.start.as_ptr().cast(), self.length) };
    }
}

impl Buffer {
    /// What it is a part of; None for the default buffer.
    pub fn pages(&self) -> Option<&Arc<Pages>> {
        self.memory.as_ref().map(|it| &it.pages)
    }

    /// Maps all its pages for writing now, and keeps them from being swapped out if the process may lock memory.
    pub fn make_resident(&mut self) {
        // SAFETY: the range is this buffer's own, and locking does not change it.
        _ = unsafe { mlock(self.as_mut_ptr().cast(), self.len()) };
        self.iter_mut().step_by(4096).for_each(|byte| *byte = std::hint::black_box(*byte));
    }

    /// Its first byte.
    #[cfg(feature = "verbs")]
    pub(crate) fn start(&self) -> NonNull<u8> {
        self.memory.as_ref().map_or(NonNull::dangling(), |it| it.start)
    }
}

impl Deref for Buffer {
    type Target = [u8];

    fn deref(&self) -> &[u8] {
        match &self.memory {
            // SAFETY: the stretch is mapped, belongs to this buffer alone, and any bytes are valid.
            Some(it) => unsafe { std::slice::from_raw_parts(it.start.as_ptr(), it.length) },
            None => &[],
        }
    }
}

impl DerefMut for Buffer {
    fn deref_mut(&mut self) -> &mut [u8] {
        match &mut self.memory {
            // SAFETY: as above, and `self` is borrowed exclusively.
            Some(it) => unsafe { std::slice::from_raw_parts_mut(it.start.as_ptr(), it.length) },
            None => &mut [],
        }
    }
}

impl fmt::Debug for Buffer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Buffer({} bytes)", self.len())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_child_process_gets_no_copy() {
        let buffers = Pages::allocate(1, 4096).unwrap();
        let address = buffers[0].as_ptr() as usize;
        let contains = |line: &str| {
            let bounds = line.split(['-', ' ']).take(2).filter_map(|bound| usize::from_str_radix(bound, 16).ok());
            matches!(bounds.collect::<Vec<_>>()[..], [start, end] if (start..end).contains(&address))
        };
        let maps = std::fs::read_to_string("/proc/self/smaps").unwrap();
        let flags = maps.lines().skip_while(|line| !contains(line)).find(|line| line.starts_with("VmFlags")).unwrap();
        assert!(flags.contains(" dc"), "{flags}");
    }

    #[test]
    fn buffers_are_apart_and_outlive_each_other() {
        let mut buffers = Pages::allocate(3, 8192).unwrap();
        for (number, buffer) in buffers.iter_mut().enumerate() {
            assert!(buffer.iter().all(|&it| it == 0) && buffer.len() == 8192);
            buffer.fill(number as u8 + 1);
        }
        let last = buffers.pop().unwrap();
        drop(buffers);
        assert!(last.iter().all(|&it| it == 3));
        assert_eq!((Buffer::default().len(), Buffer::default().pages().is_none()), (0, true));
    }
}
