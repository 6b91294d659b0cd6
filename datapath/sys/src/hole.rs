use std::io;
use std::os::fd::AsFd;

use rustix::fs::{FallocateFlags, fallocate};

/// Deallocates a range of a file, which then reads as zeros. The file keeps its size. Returns `Unsupported` if the file
/// system cannot punch holes.
pub fn punch_hole(file: &impl AsFd, offset: u64, length: u64) -> io::Result<()> {
    Ok(fallocate(file, FallocateFlags::PUNCH_HOLE | FallocateFlags::KEEP_SIZE, offset, length)?)
}
