//! The FUSE file system of one vHBA, which shows its LUNs to the kernel's loop driver. Reads and writes go to the same
//! device as those of an export's clients, and wait as long.

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

use rustix::fs::{AtFlags, CWD, StatxAttributes, StatxFlags, statx};
use twinrail_storage::fuse::{self, Directory, DiskFile, Server};

use super::inheritance::{Owner, Record};
use super::keeper::{Keeper, Kept};

/// The unmount timeout. A copy of the mount in another namespace keeps a server running until the directory is removed.
const ENDS_WITHIN: Duration = Duration::from_secs(1);
const CHECK_INTERVAL: Duration = Duration::from_millis(2);

/// Dropping it unmounts it.
pub struct Files {
    owner: Owner,
    keeper: Keeper,
    directory: Arc<Directory>,
    /// By name.
    shown: BTreeMap<String, FileId>,
    /// One for each time that it was mounted. After `umount --lazy`, a server still has its loop devices.
    servers: Vec<(Server, Kept)>,
}

#[derive(Clone, Copy)]
pub struct FileId {
    /// Of the disk: a file of another generation is another file.
    pub generation: u64,
    pub inode: u64,
}

impl Files {
    /// It is not mounted yet.
    pub fn new(owner: Owner, keeper: Keeper) -> Self {
        Self { owner, keeper, directory: Arc::default(), shown: BTreeMap::new(), servers: Vec::new() }
    }

    /// Continues a connection of a previous daemon. Its files must have been [inserted](Self::insert).
    pub fn adopt(&mut self, connection: Kept) -> io::Result<()> {
        let server = Server::start(Arc::clone(connection.files()), Arc::clone(&self.directory))?;
        self.servers.push((server, connection));
        Ok(())
    }

    /// Mounts it unless it is mounted.
    pub fn mount(&mut self) -> io::Result<()> {
        self.servers.retain(|(server, _)| !server.has_ended());
        self.servers.iter().for_each(|(server, _)| server.release_idle_memory());
        let folder = self.folder();
        if !self.servers.is_empty() {
            if !is_unmounted(&folder) {
                return Ok(());
            }
            tracing::warn!(directory = ?folder, "restoring a vHBA's FUSE file system, which had been unmounted");
        }
        std::fs::create_dir_all(&folder)?;
        let connection = fuse::mount(&self.owner.name, &folder)?;
        let kept = self.keeper.keep(Record::describe(&self.owner, None), connection);
        self.adopt(kept).inspect_err(|_| _ = fuse::unmount_lazily(&folder))
    }

    pub fn is_used(&self) -> bool {
        !self.servers.is_empty()
    }

    /// Adds a file, or updates the one with its name and generation. Returns its inode number.
    ///
    /// New numbers are random, so that a loop device which an earlier daemon left open never reaches another disk.
    pub fn show(&mut self, generation: u64, file: DiskFile) -> u64 {
        let same = self.shown.get(&file.name).filter(|id| id.generation == generation);
        let inode = same.map_or_else(|| rand::random_range(2..1 << 63), |id| id.inode);
        self.insert(FileId { generation, inode }, file);
        inode
    }

    pub fn insert(&mut self, id: FileId, file: DiskFile) {
        if let Some(replaced) = self.shown.insert(file.name.clone(), id).filter(|old| old.inode != id.inode) {
            self.directory.remove(replaced.inode);
        }
        self.directory.insert(id.inode, file);
    }

    pub fn hide(&mut self, name: &str) {
        if let Some(id) = self.shown.remove(name) {
            self.directory.remove(id.inode);
        }
    }

    pub fn folder(&self) -> PathBuf {
        self.owner.folder.join("disks")
    }
}

fn is_unmounted(folder: &Path) -> bool {
    statx(CWD, folder, AtFlags::STATX_DONT_SYNC, StatxFlags::empty()).map_or_else(
        |error| error == rustix::io::Errno::NOENT,
        |status| (status.stx_attributes_mask - status.stx_attributes).contains(StatxAttributes::MOUNT_ROOT),
    )
}

impl Drop for Files {
    fn drop(&mut self) {
        if !self.is_used() {
            return;
        }
        _ = fuse::unmount_lazily(&self.folder());
        let deadline = Instant::now() + ENDS_WITHIN;
        while self.servers.iter().any(|(server, _)| !server.has_ended()) && Instant::now() < deadline {
            std::thread::sleep(CHECK_INTERVAL);
        }
        // Copies of the mount in other namespaces go with its directory.
        _ = std::fs::remove_dir(self.folder());
    }
}
