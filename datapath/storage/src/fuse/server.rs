//! Answers the requests of one FUSE connection.

use std::fs::File;
use std::io::{self, ErrorKind, IoSlice, Write};
use std::sync::Arc;
use std::thread::JoinHandle;

use bytes::Bytes;
use twinrail_datapath::Priority;

use super::journal::{Entry, Inbox, Journal};
use super::wire::{self, Attributes, Message};
use super::{Connection, Directory, DiskFile};
use crate::block::{Errno, Request, Ticket, Zeroing};
use crate::lock;

const DIRECTORY_MODE: u32 = 0o040_700;
const READABLE_FILE_MODE: u32 = 0o100_400;
const WRITABLE_FILE_MODE: u32 = 0o100_600;

/// Its thread runs until the file system is unmounted and its last file is closed, even if this is dropped.
pub struct Server {
    journal: Arc<Journal>,
    thread: JoinHandle<()>,
}

struct Session {
    connection: Connection,
    directory: Arc<Directory>,
}

impl Server {
    /// First submits what the connection's previous server left unanswered, so `directory` must have its files.
    pub fn start(connection: Connection, directory: Arc<Directory>) -> io::Result<Self> {
        let [_, states, slots, ..] = &*connection else { return Err(ErrorKind::InvalidInput.into()) };
        let (journal, inbox, entries) = Journal::open(states, slots)?;
        let session = Arc::new(Session { connection, directory });
        for entry in entries {
            match entry.outcome() {
                Some(errno) => session.finish(&entry, errno, &[]),
                None => session.execute(entry),
            }
        }
        let own_journal = Arc::clone(&journal);
        let serve = move || session.serve(&own_journal, inbox);
        Ok(Self { journal, thread: std::thread::Builder::new().name("fuse".into()).spawn(serve)? })
    }

    pub fn has_ended(&self) -> bool {
        self.thread.is_finished()
    }

    /// Call it now and then.
    pub fn release_idle_memory(&self) {
        if let Err(error) = self.journal.release_idle_memory() {
            tracing::debug!(%error, "cannot release the memory of FUSE requests");
        }
    }
}

impl Session {
    fn device(&self) -> &File {
        &self.connection[0]
    }

    fn serve(self: &Arc<Self>, journal: &Arc<Journal>, mut inbox: Inbox) {
        Priority::Disks.take();
        loop {
            match inbox.request().map(|request| (request.opcode(), request)) {
                Some((wire::READ | wire::WRITE | wire::FSYNC | wire::FALLOCATE, _)) => {
                    self.execute(journal.record(&mut inbox));
                }
                Some((wire::FORGET | wire::BATCH_FORGET, _)) => inbox.clear(),
                Some((_, request)) => {
                    match self.describe(request) {
                        Ok(body) => self.reply(request, 0, &body),
                        Err(errno) => self.reply(request, errno, &[]),
                    }
                    inbox.clear();
                }
                None => match inbox.receive(self.device()) {
                    Err(error) if !matches!(error.kind(), ErrorKind::Interrupted | ErrorKind::NotFound) => {
                        return tracing::debug!(%error, "a FUSE connection has ended");
                    }
                    _ => {}
                },
            }
        }
    }

    /// Answers a request that does not reach a disk. These can be answered any number of times.
    fn describe(&self, request: Message<'_>) -> Result<Vec<u8>, u32> {
        let files = lock(&self.directory.0);
        match request.opcode() {
            wire::INIT => Ok(wire::initialized()),
            wire::STATFS => Ok(wire::file_system_status()),
            wire::OPEN | wire::OPENDIR => Ok(wire::opened()),
            wire::FLUSH | wire::RELEASE | wire::RELEASEDIR | wire::DESTROY => Ok(Vec::new()),
            wire::LOOKUP => {
                let found = files.iter().find(|(_, file)| file.name.as_bytes() == request.name());
                found.map(|(inode, file)| attributes(*inode, file).for_lookup()).ok_or(wire::ENOENT)
            }
            // SETATTR changes nothing, but makes the kernel adopt the file's size.
            wire::GETATTR | wire::SETATTR => match request.inode() {
                wire::ROOT => Ok(Attributes { inode: wire::ROOT, size: 0, mode: DIRECTORY_MODE }.for_getattr()),
                inode => files.get(&inode).map(|file| attributes(inode, file).for_getattr()).ok_or(wire::ENOENT),
            },
            wire::READDIR => {
                let next = files.iter().zip(1..).nth(request.offset() as usize);
                Ok(next
                    .map(|((inode, file), next)| wire::directory_entry(*inode, &file.name, next))
                    .unwrap_or_default())
            }
            _ => Err(wire::ENOSYS),
        }
    }

    fn execute(self: &Arc<Self>, entry: Entry) {
        let entry = Arc::new(entry);
        let files = lock(&self.directory.0);
        let found = files.get(&entry.request().inode()).map(|file| (Arc::clone(&file.device), file.size));
        drop(files);
        let Some((device, size)) = found else { return self.finish(&entry, Errno::Io.to_u32(), &[]) };
        match block_request(&entry, size) {
            Ok(Request::Read { length: 0, .. }) => self.finish(&entry, 0, &[]),
            Err(errno) => self.finish(&entry, errno.to_u32(), &[]),
            Ok(request) => {
                let session = Arc::clone(self);
                let answer = move |result: Result<Bytes, Errno>| match result {
                    Ok(data) => session.finish(&entry, 0, &data),
                    Err(errno) => session.finish(&entry, errno.to_u32(), &[]),
                };
                device.submit(request, Ticket::answering(answer));
            }
        }
    }

    fn finish(&self, entry: &Entry, errno: u32, data: &[u8]) {
        let request = entry.request();
        // The journal does not keep the data of a read, so a successor reads again.
        if request.opcode() != wire::READ {
            entry.mark_done(errno);
        }
        match (request.opcode(), errno) {
            (wire::WRITE, 0) => self.reply(request, 0, &wire::written(request)),
            (wire::READ, 0) => self.reply(request, 0, data),
            _ => self.reply(request, errno, &[]),
        }
        entry.mark_replied();
    }

    /// The kernel refuses a reply that it has had from a predecessor.
    fn reply(&self, request: Message<'_>, errno: u32, body: &[u8]) {
        let header = wire::reply_header(request, errno, body.len());
        if let Err(error) = self.device().write_vectored(&[IoSlice::new(&header), IoSlice::new(body)]) {
            tracing::debug!(%error, opcode = request.opcode(), "the kernel has refused a FUSE reply");
        }
    }
}

fn attributes(inode: u64, file: &DiskFile) -> Attributes {
    Attributes { inode, size: file.size, mode: if file.read_only { READABLE_FILE_MODE } else { WRITABLE_FILE_MODE } }
}

fn block_request(entry: &Arc<Entry>, file_size: u64) -> Result<Request, Errno> {
    let request = entry.request();
    let offset = request.offset();
    let room = file_size.saturating_sub(offset);
    match request.opcode() {
        wire::READ => Ok(Request::Read { offset, length: room.min(request.size().into()) as u32 }),
        wire::WRITE if u64::from(request.size()) > room => Err(Errno::NoSpace),
        wire::WRITE => Ok(Request::Write { offset, data: Bytes::from_owner(WriteData(Arc::clone(entry))), fua: false }),
        // After a refusal, the loop device stops asking for discards, and zeroes by writing.
        wire::FALLOCATE => {
            let how = Zeroing { fua: false, may_unmap: true, only_if_fast: true };
            Ok(Request::WriteZeroes { offset, length: request.zeroed_length().ok_or(Errno::NotSupported)?, how })
        }
        _ => Ok(Request::Flush),
    }
}

/// Keeps a slot from being reused while its data is being sent.
struct WriteData(Arc<Entry>);

impl AsRef<[u8]> for WriteData {
    fn as_ref(&self) -> &[u8] {
        let request = self.0.request();
        &request.0[wire::DATA_OFFSET..request.length()]
    }
}
