//! LUNs as files of a FUSE file system, which is there for the kernel's loop driver alone: reads and writes go to the same
//! device as those of an export's clients, and wait as long.

use std::collections::BTreeMap;
use std::ffi::OsStr;
use std::fs::File;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Arc, mpsc};
use std::time::{Duration, SystemTime};

use bytes::Bytes;
use fuser::{
    BackgroundSession, Config, Errno, FallocateFlags, FileAttr, FileHandle, FileType, Filesystem, FopenFlags,
    Generation, INodeNo, InitFlags, KernelConfig, LockOwner, MountOption, OpenFlags, ReplyAttr, ReplyData,
    ReplyDirectory, ReplyEmpty, ReplyEntry, ReplyOpen, ReplyWrite, ReplyXattr, Session, SetAttr, WriteFlags,
};
use parking_lot::Mutex;
use rustix::fs::{AtFlags, CWD, StatxAttributes, StatxFlags, statx};
use twinrail_datapath::Priority;
use twinrail_storage::block::{self, BlockDevice, Request, Ticket, Zeroing};

/// The largest write in bytes, equal to the largest transfer of one command.
const LARGEST_WRITE: u32 = 1 << 20;
/// The limit on asynchronous requests, which all LUNs of a vHBA share. A LUN whose I/O waits must not use it up, so
/// the effective limit is the queue of each loop device, which has 128 requests.
const BACKGROUND: u16 = u16::MAX;
/// What the kernel knows of a file it asks again: the LUNs may be others.
const FORGET_AT_ONCE: Duration = Duration::ZERO;
/// The unmount timeout. A copy of the mount in another namespace keeps the session alive until the directory is
/// removed.
const ENDS_WITHIN: Duration = Duration::from_secs(1);

/// A LUN as a file.
#[derive(Clone)]
pub struct DiskFile {
    /// Of the disk: a file of another generation is another file.
    pub generation: u64,
    pub name: String,
    pub size: u64,
    pub read_only: bool,
    pub device: Arc<dyn BlockDevice>,
}

type Table = Arc<Mutex<BTreeMap<u64, DiskFile>>>;

/// The mounted file system. Dropping it unmounts it.
pub struct Files {
    session: Option<BackgroundSession>,
    folder: PathBuf,
    table: Table,
    /// Prevents a deadlock when this process is killed as the last one of its mount namespace. The kernel would unmount
    /// the namespace's file systems before it closes `/dev/fuse`, and wait forever for this process to serve their
    /// writes. With this descriptor open, the unmount comes after all descriptors are closed, and the writes fail.
    _mount_namespace: File,
}

impl Files {
    /// `source` is what the mount is known by.
    pub fn mount(folder: &Path, source: &str) -> io::Result<Self> {
        let _mount_namespace = File::open("/proc/thread-self/ns/mnt")?;
        let table = Table::default();
        let session = Some(start(folder, source, &table)?);
        Ok(Self { session, folder: folder.to_owned(), table, _mount_namespace })
    }

    /// Mounts the file system again after `umount --lazy`. Without it, no further LUN could get a loop device.
    pub fn restore(&mut self, source: &str) -> io::Result<()> {
        let status = statx(CWD, &self.folder, AtFlags::STATX_DONT_SYNC, StatxFlags::empty());
        let is_unmounted = status.map_or_else(
            |error| error == rustix::io::Errno::NOENT,
            |status| (status.stx_attributes_mask - status.stx_attributes).contains(StatxAttributes::MOUNT_ROOT),
        );
        if is_unmounted {
            if let Some(unmounted) = self.session.replace(start(&self.folder, source, &self.table)?) {
                // It serves its loop devices until those are detached.
                std::thread::Builder::new().name("unmounted".into()).spawn(move || unmounted.join())?;
            }
            tracing::warn!(directory = ?self.folder, "restored a vHBA's FUSE file system, which had been unmounted");
        }
        Ok(())
    }

    pub fn show(&self, lun: u16, shown: DiskFile) -> PathBuf {
        let path = self.folder.join(&shown.name);
        self.table.lock().insert(inode(lun, shown.generation), shown);
        path
    }

    pub fn hide(&self, lun: u16, generation: u64) {
        self.table.lock().remove(&inode(lun, generation));
    }
}

fn start(folder: &Path, source: &str, table: &Table) -> io::Result<BackgroundSession> {
    std::fs::create_dir_all(folder)?;
    let mut config = Config::default();
    config.mount_options = vec![
        MountOption::FSName(source.to_owned()),
        MountOption::DefaultPermissions,
        MountOption::NoDev,
        MountOption::NoSuid,
        MountOption::NoExec,
    ];
    let session = Session::new(Luns { table: Arc::clone(table) }, folder, &config)?;
    // The session's threads inherit the priority of the thread that starts them.
    let starter = std::thread::Builder::new().spawn(move || {
        Priority::Disks.take();
        session.spawn()
    })?;
    starter.join().map_err(|_| io::Error::other("a FUSE thread panicked"))?
}

impl Drop for Files {
    fn drop(&mut self) {
        let Some(session) = self.session.take() else { return };
        let (ended, end) = mpsc::channel();
        let folder = self.folder.clone();
        // The unmount is lazy: the directory is free at once, even if files are open.
        let unmount = move || {
            if let Err(error) = session.umount_and_join() {
                tracing::warn!(%error, ?folder, "removed LUNs that are still in use; applications will get I/O errors");
            }
            _ = ended.send(());
        };
        // Without a thread the session is dropped, which unmounts too.
        let _ = std::thread::Builder::new().name("unmount".into()).spawn(unmount);
        _ = end.recv_timeout(ENDS_WITHIN);
        // Copies of the mount in other namespaces go with its directory.
        let _ = std::fs::remove_dir(&self.folder);
    }
}

struct Luns {
    table: Table,
}

impl Luns {
    fn find(&self, inode: INodeNo) -> Option<DiskFile> {
        self.table.lock().get(&inode.0).cloned()
    }

    fn submit_empty(&self, inode: INodeNo, request: Request, reply: ReplyEmpty) {
        let Some(shown) = self.find(inode) else { return reply.error(Errno::EIO) };
        let answer = move |result: Result<Bytes, block::Errno>| match result {
            Ok(_) => reply.ok(),
            Err(errno) => reply.error(system(errno)),
        };
        shown.device.submit(request, Ticket::answering(answer));
    }
}

impl Filesystem for Luns {
    fn init(&mut self, _request: &fuser::Request, config: &mut KernelConfig) -> io::Result<()> {
        let refused = |what: &str, most: u32| io::Error::other(format!("the kernel limits FUSE to {most} {what}"));
        config.set_max_write(LARGEST_WRITE).map_err(|most| refused("bytes per write", most))?;
        config.set_max_background(BACKGROUND).map_err(|most| refused("requests", most.into()))?;
        // Without this flag, a loop device waits for each request before it sends the next.
        let asynchronous = config.add_capabilities(InitFlags::FUSE_ASYNC_DIO);
        asynchronous.map_err(|_| io::Error::other("the kernel's FUSE lacks asynchronous direct I/O"))
    }

    fn lookup(&self, _request: &fuser::Request, _parent: INodeNo, name: &OsStr, reply: ReplyEntry) {
        let table = self.table.lock();
        match table.iter().find(|(_, it)| OsStr::new(&it.name) == name) {
            Some((&inode, shown)) => reply.entry(&FORGET_AT_ONCE, &attributes(inode, shown), Generation(0)),
            None => reply.error(Errno::ENOENT),
        }
    }

    fn getattr(&self, _request: &fuser::Request, inode: INodeNo, _handle: Option<FileHandle>, reply: ReplyAttr) {
        match self.find(inode) {
            _ if inode == INodeNo::ROOT => reply.attr(&FORGET_AT_ONCE, &root()),
            Some(shown) => reply.attr(&FORGET_AT_ONCE, &attributes(inode.0, &shown)),
            None => reply.error(Errno::ENOENT),
        }
    }

    /// Changes nothing, but makes the kernel adopt the file's size. See [`super::loops::resize`].
    fn setattr(
        &self,
        request: &fuser::Request,
        inode: INodeNo,
        _changes: SetAttr,
        handle: Option<FileHandle>,
        _kill_suid: bool,
        reply: ReplyAttr,
    ) {
        self.getattr(request, inode, handle, reply);
    }

    /// After ENOSYS the kernel stops asking. The default implementation replies the same, but logs a warning.
    fn getxattr(&self, _request: &fuser::Request, _inode: INodeNo, _name: &OsStr, _size: u32, reply: ReplyXattr) {
        reply.error(Errno::ENOSYS);
    }

    fn listxattr(&self, _request: &fuser::Request, _inode: INodeNo, _size: u32, reply: ReplyXattr) {
        reply.error(Errno::ENOSYS);
    }

    /// Nothing is cached between the loop device and the LUN: another server may write to it.
    fn open(&self, _request: &fuser::Request, _inode: INodeNo, _flags: OpenFlags, _kill_suid: bool, reply: ReplyOpen) {
        reply.opened(FileHandle(0), FopenFlags::FOPEN_DIRECT_IO | FopenFlags::FOPEN_PARALLEL_DIRECT_WRITES);
    }

    fn readdir(
        &self,
        _request: &fuser::Request,
        _inode: INodeNo,
        _handle: FileHandle,
        offset: u64,
        mut reply: ReplyDirectory,
    ) {
        let table = self.table.lock();
        for (index, (&inode, shown)) in table.iter().enumerate().skip(offset as usize) {
            if reply.add(INodeNo(inode), index as u64 + 1, FileType::RegularFile, &shown.name) {
                break;
            }
        }
        reply.ok();
    }

    fn read(
        &self,
        _request: &fuser::Request,
        inode: INodeNo,
        _handle: FileHandle,
        offset: u64,
        size: u32,
        _flags: OpenFlags,
        _owner: Option<LockOwner>,
        reply: ReplyData,
    ) {
        let Some(shown) = self.find(inode) else { return reply.error(Errno::EIO) };
        let length = shown.size.saturating_sub(offset).min(size.into()) as u32;
        if length == 0 {
            return reply.data(&[]);
        }
        let answer = move |result: Result<Bytes, block::Errno>| match result {
            Ok(data) => reply.data(&data),
            Err(errno) => reply.error(system(errno)),
        };
        shown.device.submit(Request::Read { offset, length }, Ticket::answering(answer));
    }

    fn write(
        &self,
        _request: &fuser::Request,
        inode: INodeNo,
        _handle: FileHandle,
        offset: u64,
        data: &[u8],
        _write_flags: WriteFlags,
        _flags: OpenFlags,
        _owner: Option<LockOwner>,
        reply: ReplyWrite,
    ) {
        let Some(shown) = self.find(inode) else { return reply.error(Errno::EIO) };
        let length = data.len() as u32;
        if offset.saturating_add(length.into()) > shown.size {
            return reply.error(Errno::ENOSPC);
        }
        let answer = move |result: Result<Bytes, block::Errno>| match result {
            Ok(_) => reply.written(length),
            Err(errno) => reply.error(system(errno)),
        };
        let data = Bytes::copy_from_slice(data);
        shown.device.submit(Request::Write { offset, data, fua: false }, Ticket::answering(answer));
    }

    fn flush(
        &self,
        _request: &fuser::Request,
        _inode: INodeNo,
        _handle: FileHandle,
        _owner: LockOwner,
        reply: ReplyEmpty,
    ) {
        reply.ok();
    }

    fn fsync(&self, _request: &fuser::Request, inode: INodeNo, _handle: FileHandle, _data: bool, reply: ReplyEmpty) {
        self.submit_empty(inode, Request::Flush, reply);
    }

    /// What cannot be done fast is not done: the loop device then stops asking for discards, and zeroes by writing.
    fn fallocate(
        &self,
        _request: &fuser::Request,
        inode: INodeNo,
        _handle: FileHandle,
        offset: u64,
        length: u64,
        mode: FallocateFlags,
        reply: ReplyEmpty,
    ) {
        let zeroes = mode.intersects(FallocateFlags::FALLOC_FL_PUNCH_HOLE | FallocateFlags::FALLOC_FL_ZERO_RANGE);
        let Ok(length) = u32::try_from(length) else { return reply.error(Errno::EOPNOTSUPP) };
        if !zeroes || length == 0 {
            return reply.error(Errno::EOPNOTSUPP);
        }
        let how = Zeroing { fua: false, may_unmap: true, only_if_fast: true };
        self.submit_empty(inode, Request::WriteZeroes { offset, length, how }, reply);
    }
}

/// Above the root's, and another one for each generation of a LUN.
fn inode(lun: u16, generation: u64) -> u64 {
    (generation << 16 | u64::from(lun)) + 2
}

/// The numbers of NBD are those of Linux.
fn system(errno: block::Errno) -> Errno {
    Errno::from_i32(errno.to_u32() as i32)
}

fn attributes(inode: u64, shown: &DiskFile) -> FileAttr {
    let perm = if shown.read_only { 0o400 } else { 0o600 };
    FileAttr { size: shown.size, blocks: shown.size / 512, kind: FileType::RegularFile, perm, nlink: 1, ..node(inode) }
}

fn root() -> FileAttr {
    FileAttr { kind: FileType::Directory, perm: 0o700, nlink: 2, ..node(INodeNo::ROOT.0) }
}

fn node(inode: u64) -> FileAttr {
    let never = SystemTime::UNIX_EPOCH;
    FileAttr {
        ino: INodeNo(inode),
        size: 0,
        blocks: 0,
        atime: never,
        mtime: never,
        ctime: never,
        crtime: never,
        kind: FileType::RegularFile,
        perm: 0,
        nlink: 1,
        uid: 0,
        gid: 0,
        rdev: 0,
        blksize: 4096,
        flags: 0,
    }
}
