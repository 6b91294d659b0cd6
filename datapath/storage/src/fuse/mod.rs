//! Block devices as the files of a FUSE file system, for the kernel's loop driver. The server can be killed at any
//! moment, and another process continues its work.
//!
//! ```text
//!   /dev/fuse ── read ──▶ inbox ──▶ journal entry ──▶ BlockDevice ── answer ──▶ /dev/fuse
//!                         └──── shared memory ────┘
//! ```
//!
//! The kernel keeps a connection while any process has its descriptor, and accepts a reply from any of them. But it
//! never repeats a request that was read, which is why this is not built on a FUSE library: each request is read
//! straight into memory that outlives the process.
//!
//! Processes of different releases continue each other's work. So the order of a [`Connection`]'s files and the layout
//! of the journal must stay as they are.

mod journal;
mod server;
mod wire;

use std::collections::BTreeMap;
use std::fs::File;
use std::io;
use std::path::Path;
use std::sync::{Arc, Mutex};

pub use server::Server;
pub use twinrail_datapath_sys::unmount_lazily;

use crate::block::BlockDevice;
use crate::lock;

/// All that a mounted file system needs to outlive its server: `/dev/fuse`, the two files of the journal, and the mount
/// namespace.
///
/// The namespace prevents a deadlock when the last process in it is killed. The kernel would unmount the namespace's
/// file systems before it closes `/dev/fuse`, and wait forever for their writes. With this descriptor open, the unmount
/// comes after all descriptors are closed, and the writes fail.
pub type Connection = Arc<[File]>;

/// `source` is the name in the mount table. Any access waits until a [`Server`] runs.
pub fn mount(source: &str, directory: &Path) -> io::Result<Connection> {
    let namespace = File::open("/proc/thread-self/ns/mnt")?;
    let [states, slots] = journal::create()?;
    Ok(Arc::new([twinrail_datapath_sys::mount_fuse(source, directory)?, states, slots, namespace]))
}

#[derive(Clone)]
pub struct DiskFile {
    pub name: String,
    pub size: u64,
    pub read_only: bool,
    pub device: Arc<dyn BlockDevice>,
}

/// The files by their inode numbers, which must be 2 or more. Requests for any other number fail.
#[derive(Default)]
pub struct Directory(Mutex<BTreeMap<u64, DiskFile>>);

impl Directory {
    pub fn insert(&self, inode: u64, file: DiskFile) {
        lock(&self.0).insert(inode, file);
    }

    pub fn remove(&self, inode: u64) {
        lock(&self.0).remove(&inode);
    }
}
