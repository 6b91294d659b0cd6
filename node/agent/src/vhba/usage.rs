//! What uses a disk on this server, and how to write its cached data to the array.
//!
//! The functions block, and work in any root process: they ask the kernel, not the device daemon.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::io;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::mpsc::{self, Receiver, TryRecvError};
use std::time::Duration;

use parking_lot::Mutex;
use rustix::fs::{Mode, OFlags};
use rustix::io::Errno;

use super::procfs;
use super::stack::{Member, stack};

/// An open that takes longer is waiting for another process's I/O on the device.
const PROBE_TIMEOUT: Duration = Duration::from_secs(1);

/// One reason why a disk cannot be removed safely.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Use {
    /// The mount point, as the mount namespace that has it sees it.
    Mounted(PathBuf),
    /// Swap, LVM, dm-crypt, md, or an exclusive opener.
    Held(String),
    /// A process has the block device open: its ID and name.
    Open(String),
    /// The number of connected NBD clients.
    NbdClients(usize),
}

impl fmt::Display for Use {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Mounted(path) => write!(f, "mounted on {}", path.display()),
            Self::Held(holder) => write!(f, "held by {holder}"),
            Self::Open(process) => write!(f, "open in process {process}"),
            Self::NbdClients(1) => write!(f, "in use by 1 NBD client"),
            Self::NbdClients(count) => write!(f, "in use by {count} NBD clients"),
        }
    }
}

/// The uses of a LUN's device node (`/dev/loopN`) and NBD socket, in all namespaces. Never waits for disk I/O.
///
/// If nothing else is found, the device is opened exclusively for a moment, and a `mount` at that moment fails. So call
/// this when a disk is about to be removed, not periodically.
pub fn uses(device: Option<&Path>, socket: Option<&Path>) -> Vec<Use> {
    let mut uses = device.map(device_uses).unwrap_or_default();
    uses.extend(socket.map(procfs::clients).filter(|count| *count > 0).map(Use::NbdClients));
    uses
}

/// Whether a client of the NBD socket might see an error if its connection ended.
pub fn needs_its_connection(socket: &Path) -> bool {
    match procfs::clients(socket) {
        0 => false,
        1 => !procfs::has_patient_client(socket),
        _ => true,
    }
}

/// Writes out every file system on the device, its partitions and the devices stacked on them, then the device's own
/// page cache. Blocks for as long as the I/O does.
///
/// Call it before every release, even if [`uses`] finds nothing: the device daemon keeps the device open, so data from
/// a program that has just closed it may still be in the page cache.
pub fn flush(device: &Path) -> io::Result<()> {
    let members = stack(device)?;
    let mut result = Ok(());
    for member in &members {
        // Unlike syncfs, BLKFLSBUF reaches lazily unmounted and covered file systems, but it reports no write errors.
        let node = member.node();
        let steps = [sync_file_system(member), write_back(&node), run("sync", &[], &node)];
        result = steps.into_iter().fold(result, Result::and);
    }
    result
}

/// Like [`flush`], but an unused device with a clean cache needs no director.
pub fn flush_for_removal(device: &Path) -> io::Result<()> {
    if device_uses(device).is_empty() { write_back(device) } else { flush(device) }
}

/// Writes and drops the device's page cache, as its last close would. Sends nothing to the array if the cache is clean.
pub fn write_back(device: &Path) -> io::Result<()> {
    run("blockdev", &["--flushbufs"], device)
}

fn device_uses(device: &Path) -> Vec<Use> {
    let Ok(members) = stack(device) else { return Vec::new() };
    let mounts = procfs::mounts(&members).into_iter().map(|it| Use::Mounted(it.path));
    // The loop device of a read-only mount is a part of that mount.
    let is_of_mount =
        |member: &Member| member.detaches_itself() && !procfs::mounts(std::slice::from_ref(member)).is_empty();
    let stacked = members.iter().filter(|member| !is_of_mount(member)).filter_map(|it| it.stacked.clone());
    let swap = procfs::is_swap(&members).then(|| "swap".to_owned());
    let openers = procfs::openers(&members).into_iter().map(Use::Open);
    let mut uses: BTreeSet<Use> = mounts.chain(stacked.chain(swap).map(Use::Held)).chain(openers).collect();
    if uses.is_empty() && is_claimed(device) {
        uses.insert(Use::Held("the kernel (for example, a lazily unmounted file system)".to_owned()));
    }
    uses.into_iter().collect()
}

/// Whether an exclusive open fails, as it does while the device or one of its partitions is claimed. The open can wait
/// behind I/O, so a thread makes it; a device has at most one such thread.
fn is_claimed(device: &Path) -> bool {
    static BLOCKED: Mutex<BTreeMap<PathBuf, Receiver<bool>>> = Mutex::new(BTreeMap::new());
    let mut blocked = BLOCKED.lock();
    blocked.retain(|_, probe| probe.try_recv() == Err(TryRecvError::Empty));
    if blocked.contains_key(device) {
        return true;
    }
    let ((sender, probe), path) = (mpsc::channel(), device.to_owned());
    let open = move || {
        let flags = OFlags::RDONLY | OFlags::EXCL | OFlags::NONBLOCK | OFlags::CLOEXEC;
        let opened = rustix::fs::open(&path, flags, Mode::empty()).map(drop);
        _ = sender.send(opened == Err(Errno::BUSY));
    };
    // Without a thread the channel is closed, and the device counts as claimed.
    _ = std::thread::Builder::new().name("disk-probe".into()).spawn(open);
    probe.recv_timeout(PROBE_TIMEOUT).unwrap_or_else(|_| {
        blocked.insert(device.to_owned(), probe);
        true
    })
}

fn sync_file_system(member: &Member) -> io::Result<()> {
    let mounts = || procfs::mounts(std::slice::from_ref(member));
    let Some(mount) = mounts().into_iter().next() else { return Ok(()) };
    match run("sync", &["--file-system"], &mount.reachable_path()) {
        // It was unmounted meanwhile, or the process through which it was reached has exited.
        Err(_) if !mounts().contains(&mount) => Ok(()),
        result => result,
    }
}

/// The I/O runs in a child process. If the device daemon were killed while one of its own threads waited for a disk
/// that it serves, it could never exit.
fn run(program: &str, arguments: &[&str], path: &Path) -> io::Result<()> {
    let output = Command::new(program).args(arguments).arg(path).stdin(Stdio::null()).output();
    let output = output.map_err(|error| io::Error::new(error.kind(), format!("cannot run {program}: {error}")))?;
    if output.status.success() {
        return Ok(());
    }
    Err(io::Error::other(String::from_utf8_lossy(&output.stderr).trim().to_owned()))
}
