//! Writes and drops a device node's page cache after a program closes the device.
//!
//! The kernel does that at the last close, which never comes while the device is pinned ([`super::pin`]). Without it, the
//! data of a finished `dd` would stay in memory for half a minute, and the next reader would miss what other servers or
//! NBD clients have written.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::mem::MaybeUninit;
use std::os::fd::OwnedFd;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use parking_lot::Mutex;
use rustix::fs::inotify::{self, CreateFlags, ReadFlags, WatchFlags};
use rustix::io::{ioctl_fionread, retry_on_intr};

use super::usage;

/// Watches the device nodes of one vHBA. Dropping it ends its thread.
pub struct Closes(Arc<Shared>);

struct Shared {
    inotify: OwnedFd,
    /// By watch descriptor. None: the thread is to end.
    devices: Mutex<Option<BTreeMap<i32, PathBuf>>>,
}

impl Closes {
    pub fn start() -> io::Result<Self> {
        let devices = Mutex::new(Some(BTreeMap::new()));
        let shared = Arc::new(Shared { inotify: inotify::init(CreateFlags::CLOEXEC)?, devices });
        let closes = Self(Arc::clone(&shared));
        let run = move || shared.run().inspect_err(|error| tracing::warn!(%error, "cannot watch device nodes"));
        std::thread::Builder::new().name("vhba-closes".into()).spawn(run)?;
        Ok(closes)
    }

    pub fn watch(&self, device: &Path) -> io::Result<()> {
        let mut devices = self.0.devices.lock();
        let watch = inotify::add_watch(&self.0.inotify, device, WatchFlags::CLOSE)?;
        devices.get_or_insert_default().insert(watch, device.to_owned());
        Ok(())
    }

    /// Waits for a write-back in progress, which has its device open.
    pub fn forget(&self, device: &Path) {
        for (watch, _) in self.0.devices.lock().get_or_insert_default().extract_if(.., |_, it| it == device) {
            _ = inotify::remove_watch(&self.0.inotify, watch);
        }
    }
}

impl Drop for Closes {
    fn drop(&mut self) {
        *self.0.devices.lock() = None;
        // Removing a watch queues an event, which wakes the thread.
        let watch = inotify::add_watch(&self.0.inotify, "/", WatchFlags::DELETE_SELF);
        _ = watch.and_then(|it| inotify::remove_watch(&self.0.inotify, it));
    }
}

impl Shared {
    fn run(&self) -> io::Result<()> {
        let mut closed = BTreeSet::new();
        loop {
            let Some(watch) = closed.pop_first() else {
                self.read(&mut closed, None)?;
                continue;
            };
            match self.devices.lock().as_ref().map(|it| it.get(&watch)) {
                None => return Ok(()),
                Some(None) => continue,
                // The kernel logs write errors, and reports them to the next fsync.
                Some(Some(device)) => _ = usage::write_back(device),
            }
            while ioctl_fionread(&self.inotify)? > 0 {
                self.read(&mut closed, Some(watch))?;
            }
        }
    }

    /// Waits for events. Ignores read-only closes of the device `written`: its write-back has just caused one.
    fn read(&self, closed: &mut BTreeSet<i32>, written: Option<i32>) -> io::Result<()> {
        let mut buffer = [MaybeUninit::uninit(); 512];
        let mut reader = inotify::Reader::new(&self.inotify, &mut buffer);
        loop {
            let (watch, kind) = retry_on_intr(|| reader.next().map(|it| (it.wd(), it.events())))?;
            if Some(watch) != written || kind != ReadFlags::CLOSE_NOWRITE {
                closed.insert(watch);
            }
            if reader.is_buffer_empty() {
                return Ok(());
            }
        }
    }
}
