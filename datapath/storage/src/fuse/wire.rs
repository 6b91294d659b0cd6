//! The messages of the FUSE protocol, version 7.31 (`linux/fuse.h`). Numbers have the byte order of the machine.

use bytes::{Buf, BufMut};

pub const LOOKUP: u32 = 1;
pub const FORGET: u32 = 2;
pub const GETATTR: u32 = 3;
pub const SETATTR: u32 = 4;
pub const OPEN: u32 = 14;
pub const READ: u32 = 15;
pub const WRITE: u32 = 16;
pub const STATFS: u32 = 17;
pub const RELEASE: u32 = 18;
pub const FSYNC: u32 = 20;
pub const FLUSH: u32 = 25;
pub const INIT: u32 = 26;
pub const OPENDIR: u32 = 27;
pub const READDIR: u32 = 28;
pub const RELEASEDIR: u32 = 29;
pub const DESTROY: u32 = 38;
pub const BATCH_FORGET: u32 = 42;
pub const FALLOCATE: u32 = 43;

pub const ENOENT: u32 = 2;
pub const ENOSYS: u32 = 38;

pub const ROOT: u64 = 1;
/// The largest write in bytes, equal to the largest transfer of one command.
pub const LARGEST_WRITE: usize = 1 << 20;
/// The data of a write follows `fuse_in_header` and `fuse_write_in`.
pub const DATA_OFFSET: usize = HEADER + 40;
const HEADER: usize = 40;

/// A request, which may be followed by other bytes.
#[derive(Clone, Copy)]
pub struct Message<'a>(pub &'a [u8]);

impl<'a> Message<'a> {
    pub fn length(self) -> usize {
        self.at(0).get_u32_ne() as usize
    }

    pub fn opcode(self) -> u32 {
        self.at(4).get_u32_ne()
    }

    /// The kernel numbers its requests in ascending order.
    pub fn number(self) -> u64 {
        self.at(8).get_u64_ne()
    }

    pub fn inode(self) -> u64 {
        self.at(16).get_u64_ne()
    }

    /// Of LOOKUP.
    pub fn name(self) -> &'a [u8] {
        &self.0[HEADER..self.length() - 1]
    }

    /// Of READ, READDIR, WRITE and FALLOCATE.
    pub fn offset(self) -> u64 {
        self.at(HEADER + 8).get_u64_ne()
    }

    /// Of READ, READDIR and WRITE.
    pub fn size(self) -> u32 {
        self.at(HEADER + 16).get_u32_ne()
    }

    /// The length of a FALLOCATE whose range must read as zeros afterwards.
    pub fn zeroed_length(self) -> Option<u32> {
        const PUNCH_HOLE: u32 = 0x02;
        const ZERO_RANGE: u32 = 0x10;
        let zeroes = self.at(HEADER + 24).get_u32_ne() & (PUNCH_HOLE | ZERO_RANGE) != 0;
        self.at(HEADER + 16).get_u64_ne().try_into().ok().filter(|length| zeroes && *length > 0)
    }

    fn at(self, offset: usize) -> &'a [u8] {
        &self.0[offset..]
    }
}

pub fn reply_header(request: Message<'_>, errno: u32, body_length: usize) -> [u8; 16] {
    let mut header = [0; 16];
    let mut fields = header.as_mut_slice();
    fields.put_u32_ne((16 + body_length) as u32);
    fields.put_u32_ne(errno.wrapping_neg());
    fields.put_u64_ne(request.number());
    header
}

pub fn initialized() -> Vec<u8> {
    const ASYNC_READ: u32 = 1;
    const BIG_WRITES: u32 = 1 << 5;
    /// Without it, a loop device waits for each request before it sends the next.
    const ASYNC_DIO: u32 = 1 << 15;
    const MAX_PAGES: u32 = 1 << 22;
    /// All files share the limit on asynchronous requests. A file whose I/O waits must not use it up, so the effective
    /// limit is the queue of each loop device.
    const BACKGROUND: u16 = u16::MAX;
    let mut body = Vec::new();
    body.put_u32_ne(7); // major
    body.put_u32_ne(31); // minor
    body.put_u32_ne(0); // max_readahead
    body.put_u32_ne(ASYNC_READ | BIG_WRITES | ASYNC_DIO | MAX_PAGES);
    body.put_u16_ne(BACKGROUND); // max_background
    body.put_u16_ne(BACKGROUND); // congestion_threshold
    body.put_u32_ne(LARGEST_WRITE as u32);
    body.put_u32_ne(1); // time_gran
    body.put_u16_ne((LARGEST_WRITE / 4096) as u16); // max_pages
    body.resize(64, 0);
    body
}

/// Nothing is cached between the loop device and the disk, because another server may write to it.
pub fn opened() -> Vec<u8> {
    const DIRECT_IO: u32 = 1;
    const PARALLEL_DIRECT_WRITES: u32 = 1 << 6;
    let mut body = vec![0; 8]; // fh
    body.put_u32_ne(DIRECT_IO | PARALLEL_DIRECT_WRITES);
    body.resize(16, 0);
    body
}

pub fn written(request: Message<'_>) -> [u8; 8] {
    let mut body = [0; 8];
    body.as_mut_slice().put_u32_ne(request.size());
    body
}

/// The loop driver takes the block size as its granularity of discards.
pub fn file_system_status() -> Vec<u8> {
    let mut body = vec![0; 40]; // counts of blocks and files
    body.put_u32_ne(512); // bsize
    body.put_u32_ne(255); // namelen
    body.resize(80, 0);
    body
}

pub struct Attributes {
    pub inode: u64,
    pub size: u64,
    pub mode: u32,
}

/// Both replies are valid for no time, so the kernel asks at each access.
impl Attributes {
    pub fn for_getattr(&self) -> Vec<u8> {
        self.append_to(vec![0; 16])
    }

    pub fn for_lookup(&self) -> Vec<u8> {
        let mut body = self.inode.to_ne_bytes().to_vec();
        body.resize(40, 0);
        self.append_to(body)
    }

    fn append_to(&self, mut body: Vec<u8>) -> Vec<u8> {
        body.put_u64_ne(self.inode);
        body.put_u64_ne(self.size);
        body.put_u64_ne(self.size / 512); // blocks
        body.put_bytes(0, 36); // times
        body.put_u32_ne(self.mode);
        body.put_u32_ne(1); // nlink
        body.put_bytes(0, 12); // uid, gid, rdev
        body.put_u32_ne(4096); // blksize
        body.put_u32_ne(0); // flags
        body
    }
}

/// `next` is the offset with which the kernel asks for the entries after this one.
pub fn directory_entry(inode: u64, name: &str, next: u64) -> Vec<u8> {
    const REGULAR_FILE: u32 = 8;
    let mut entry = Vec::new();
    entry.put_u64_ne(inode);
    entry.put_u64_ne(next);
    entry.put_u32_ne(name.len() as u32);
    entry.put_u32_ne(REGULAR_FILE);
    entry.put_slice(name.as_bytes());
    entry.resize(entry.len().next_multiple_of(8), 0);
    entry
}
