//! A block device as the checker's disk. Each command in flight has a thread, which does direct I/O.

use std::fs::File;
use std::io::{self, Seek, SeekFrom};
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use anyhow::{Context, Result};
use rustix::fs::{Mode, OFlags, open};
use rustix::io::Errno;

use super::block::BLOCK;
use super::disk::{Cookie, Disk, Reply, Request};
use super::load::DEPTH;

/// Dropping it ends the threads.
pub struct DeviceDisk {
    size: u64,
    requests: SyncSender<(Cookie, Request)>,
    replies: Receiver<Reply>,
}

/// Direct I/O needs aligned memory.
#[repr(align(4096))]
struct Buffer([u8; BLOCK]);

impl DeviceDisk {
    pub fn open(path: &Path) -> Result<Self> {
        let opened = open(path, OFlags::RDWR | OFlags::DIRECT | OFlags::CLOEXEC, Mode::empty());
        let mut device = File::from(opened.with_context(|| format!("cannot open {}", path.display()))?);
        let size = device.seek(SeekFrom::End(0))?;
        let (requests, queue) = sync_channel(DEPTH);
        let (done, replies) = sync_channel(DEPTH);
        let shared = Arc::new((device, Mutex::new(queue), done));
        for _ in 0..DEPTH {
            let shared = Arc::clone(&shared);
            std::thread::spawn(move || {
                let (device, queue, done) = &*shared;
                for (cookie, request) in std::iter::from_fn(|| queue.lock().ok()?.recv().ok()) {
                    let errno =
                        |error| Errno::from_io_error(&error).unwrap_or(Errno::IO).raw_os_error().cast_unsigned();
                    _ = done.send(Reply { cookie, result: execute(device, request).map_err(errno) });
                }
            });
        }
        Ok(Self { size, requests, replies })
    }

    pub fn size(&self) -> u64 {
        self.size
    }
}

impl Disk for DeviceDisk {
    fn submit(&mut self, cookie: Cookie, request: Request) -> Result<()> {
        self.requests.send((cookie, request)).context("the disk's threads have ended")
    }

    fn replies(&mut self, patience: Duration) -> Result<Vec<Reply>> {
        Ok(self.replies.recv_timeout(patience).into_iter().chain(self.replies.try_iter()).collect())
    }
}

fn execute(device: &File, request: Request) -> io::Result<Vec<u8>> {
    let mut buffer = Buffer([0; BLOCK]);
    match request {
        Request::Read { offset, length } => {
            let data = &mut buffer.0[..length as usize];
            return device.read_exact_at(data, offset).map(|()| data.to_vec());
        }
        Request::Write { offset, data } => {
            buffer.0.copy_from_slice(&data);
            device.write_all_at(&buffer.0, offset)?;
        }
        Request::Flush => device.sync_data()?,
    }
    Ok(Vec::new())
}
