//! The mounts, swap areas, open descriptors and socket connections of all processes, from procfs (proc(5)).

use std::collections::BTreeSet;
use std::ffi::OsString;
use std::os::unix::ffi::OsStringExt;
use std::path::{Path, PathBuf};

use rustix::fs::{AtFlags, CWD, FileType, StatxFlags, makedev, statx};

use super::stack::{Member, entries, number};

/// Twinrail's own processes, and the tools that it runs on a device.
const OURS: [&str; 7] =
    ["twinrail", "twinrail-disks", "twinrail-keeper", "twinrail-pin", "blockdev", "losetup", "sync"];
/// These and their children probe a device briefly after each change.
const UDEV: [&str; 3] = ["systemd-udevd", "(udev-worker)", "udevd"];

#[derive(Debug, PartialEq, Eq)]
pub struct Mount {
    /// A process in the mount's namespace.
    process: u32,
    pub path: PathBuf,
}

impl Mount {
    /// A path to the mount that is valid in any mount namespace.
    pub fn reachable_path(&self) -> PathBuf {
        Path::new(&format!("/proc/{}/root", self.process)).join(self.path.strip_prefix("/").unwrap_or(&self.path))
    }
}

/// The mounts of these devices in all mount namespaces, starting with the caller's.
pub fn mounts(members: &[Member]) -> Vec<Mount> {
    let mut mounts = Vec::new();
    for process in one_process_per_namespace("mnt") {
        let table = read(process, "mountinfo");
        let paths = table.lines().filter_map(|line| mount_point(line, members));
        mounts.extend(paths.map(|path| Mount { process, path }));
    }
    mounts
}

/// Whether something is mounted on the path in the caller's namespace. It does not touch the file system, which may hang.
pub fn is_mount_point(path: &Path) -> bool {
    mount_options(path).is_some()
}

/// The options of what is mounted on the path: those of the mount in field 6, and those of the file system at the end.
pub fn mount_options(path: &Path) -> Option<Vec<String>> {
    let resolved = path.parent().and_then(|it| Some(it.canonicalize().ok()?.join(path.file_name()?)));
    let table = read(std::process::id(), "mountinfo");
    let line = table.lines().rfind(|line| line.split(' ').nth(4).is_some_and(|it| Some(unescape(it)) == resolved))?;
    let lists = [line.split(' ').nth(5)?, line.rsplit(' ').next()?];
    Some(lists.into_iter().flat_map(|list| list.split(',')).map(str::to_owned).collect())
}

pub fn is_swap(members: &[Member]) -> bool {
    let table = std::fs::read_to_string("/proc/swaps").unwrap_or_default();
    let mut paths = table.lines().filter_map(|line| line.split_whitespace().next());
    paths.any(|path| members.iter().any(|it| it.is_called(path)))
}

/// The processes that have one of these devices open, as `123 (postgres)`.
pub fn openers(members: &[Member]) -> Vec<String> {
    let has_open = |process: &u32| {
        let directory = PathBuf::from(format!("/proc/{process}/fd"));
        let mut devices = entries(&directory).filter_map(|it| block_device(&directory.join(it)));
        devices.any(|device| members.iter().any(|it| it.number == device))
    };
    let openers = processes().filter(|it| *it != std::process::id()).filter(has_open);
    openers.filter_map(|it| Some(format!("{it} ({})", application(it)?))).collect()
}

/// The processes whose working directory or open files are below a mount point, as `123 (bash)`. Unlike `fuser`, this
/// works on a file system that fails every call.
pub fn users_of(mount_point: &Path) -> Vec<String> {
    let uses = |process: &u32| {
        let directory = PathBuf::from(format!("/proc/{process}/fd"));
        let mut links = entries(&directory).map(|name| directory.join(name)).chain([directory.with_file_name("cwd")]);
        links.any(|link| link.read_link().is_ok_and(|target| target.starts_with(mount_point)))
    };
    processes().filter(uses).filter_map(|process| Some(format!("{process} ({})", application(process)?))).collect()
}

/// The number of connections to an NBD export. The kernel lists a connection in the client's network namespace, under
/// the temporary name that the socket was bound to: `.NAME.PID`.
pub fn clients(socket: &Path) -> usize {
    let name = socket.file_name().unwrap_or_default().to_string_lossy();
    let bound = format!(" {}", socket.with_file_name(format!(".{name}.")).display());
    // Another mount namespace may have an export with the same path. This server's listens in this network namespace.
    let own = std::fs::read("/proc/thread-self/net/unix").unwrap_or_default();
    let own = String::from_utf8_lossy(&own);
    let is_own = |pid: &str| own.contains(&format!("{bound}{pid}\n"));
    let is_client = |line: &&str| line.split_once(&bound).is_some_and(|it| is_own(it.1)) && has_peer(line);
    one_process_per_namespace("net").map(|it| read(it, "net/unix").lines().filter(is_client).count()).sum()
}

/// Whether a QEMU program was told to hold its I/O while it reconnects to the export.
pub fn has_patient_client(socket: &Path) -> bool {
    let socket = socket.to_string_lossy();
    processes().any(|process| read(process, "cmdline").split('\0').any(|argument| is_patient(argument, &socket)))
}

/// QEMU's options for a disk are one argument, as `KEY=VALUE,…` or as JSON.
fn is_patient(argument: &str, socket: &str) -> bool {
    let delay = argument.split_once("reconnect-delay").map(|(_, rest)| rest.trim_start_matches(['=', '"', ':', ' ']));
    argument.contains(socket) && delay.is_some_and(|delay| delay.starts_with(|digit| matches!(digit, '1'..='9')))
}

/// A line of `net/unix` has the reference count in field 2 and the state in field 6. An export keeps its end of a finished
/// connection until the next client comes; that end is still in the connected state, but lacks the peer's reference.
fn has_peer(line: &str) -> bool {
    const CONNECTED: &str = "03";
    const REFERENCES_WITHOUT_PEER: u32 = 2;
    let field = |index| line.split_whitespace().nth(index).unwrap_or_default();
    field(5) == CONNECTED && u32::from_str_radix(field(1), 16).is_ok_and(|it| it > REFERENCES_WITHOUT_PEER)
}

/// A line of `mountinfo` has the device number in field 3, the mount point in field 5, and the type and source after a
/// dash. Btrfs reports an anonymous device number, so only the source identifies its device.
fn mount_point(line: &str, members: &[Member]) -> Option<PathBuf> {
    let (mount, file_system) = line.split_once(" - ")?;
    let (number, path) = (mount.split(' ').nth(2)?, mount.split(' ').nth(4)?);
    let source = file_system.split(' ').nth(1)?;
    let matches = |it: &Member| it.number == number || number.starts_with("0:") && it.is_called(source);
    members.iter().any(matches).then(|| unescape(path))
}

/// The kernel writes white space and backslashes in octal, as `\040`.
fn unescape(path: &str) -> PathBuf {
    let mut parts = path.split('\\');
    let mut bytes = parts.next().unwrap_or_default().as_bytes().to_vec();
    for (digits, rest) in parts.filter_map(|it| it.split_at_checked(3)) {
        bytes.extend(u8::from_str_radix(digits, 8));
        bytes.extend(rest.bytes());
    }
    OsString::from_vec(bytes).into()
}

/// The number of the block device behind a descriptor. Files outside `/dev` are skipped: their file system may hang.
fn block_device(descriptor: &Path) -> Option<String> {
    descriptor.read_link().ok().filter(|it| it.starts_with("/dev"))?;
    let status = statx(CWD, descriptor, AtFlags::STATX_DONT_SYNC, StatxFlags::TYPE).ok()?;
    let is_block_device = FileType::from_raw_mode(status.stx_mode.into()) == FileType::BlockDevice;
    is_block_device.then(|| number(makedev(status.stx_rdev_major, status.stx_rdev_minor)))
}

/// The name of a process, unless it belongs to Twinrail or udev, or has exited.
fn application(process: u32) -> Option<String> {
    let name_of = |process| read(process, "comm").trim_end().to_owned();
    let parent = read(process, "stat").rsplit_once(") ")?.1.split(' ').nth(1)?.parse().ok()?;
    let (name, parent) = (name_of(process), name_of(parent));
    let is_udev = UDEV.contains(&name.as_str()) || UDEV.contains(&parent.as_str());
    (!is_udev && !OURS.contains(&name.as_str())).then_some(name)
}

fn one_process_per_namespace(kind: &'static str) -> impl Iterator<Item = u32> {
    let mut seen = BTreeSet::new();
    let is_new = move |it: &u32| std::fs::read_link(format!("/proc/{it}/ns/{kind}")).is_ok_and(|it| seen.insert(it));
    std::iter::once(std::process::id()).chain(processes()).filter(is_new)
}

fn processes() -> impl Iterator<Item = u32> {
    entries(Path::new("/proc")).filter_map(|it| it.parse().ok())
}

/// Empty if the process has exited.
fn read(process: u32, file: &str) -> String {
    String::from_utf8_lossy(&std::fs::read(format!("/proc/{process}/{file}")).unwrap_or_default()).into_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_client_is_patient_with_a_delay_for_this_socket() {
        for (argument, expected) in [
            ("nbd,server.path=/run/a.sock,reconnect-delay=600", true),
            (r#"{"driver":"nbd","server":{"type":"unix","path":"/run/a.sock"},"reconnect-delay":600}"#, true),
            ("nbd,server.path=/run/a.sock,reconnect-delay=0", false),
            ("nbd,server.path=/run/b.sock,reconnect-delay=600", false),
            ("nbd,server.path=/run/a.sock", false),
        ] {
            assert_eq!(is_patient(argument, "/run/a.sock"), expected, "{argument}");
        }
    }
}
