//! Network namespaces that a file keeps alive, as those of `ip netns` are.

use std::ffi::CString;
use std::fs::File;
use std::io;
use std::os::fd::{AsFd, AsRawFd};
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::ptr::null;
use std::sync::{Mutex, PoisonError};

use libc::{IFLA_IFNAME, IFLA_NET_NS_FD, RTM_NEWLINK};
use rustix::net::{AddressFamily, SocketType};
use rustix::thread::{LinkNameSpaceType, move_into_link_name_space};

use crate::link::about_link;
use crate::netlink::{attribute, change};
use crate::{check, interface_index, set_link_up, socket};

const OWN: &str = "/proc/thread-self/ns/net";

/// Returns the calling thread to its namespace, also after a panic.
struct Home(File);

impl Drop for Home {
    fn drop(&mut self) {
        enter(&self.0).expect("a thread can return to its network namespace");
    }
}

fn enter(namespace: &File) -> io::Result<()> {
    Ok(move_into_link_name_space(namespace.as_fd(), Some(LinkNameSpaceType::Network))?)
}

/// A number that no other namespace has while this one exists. `None`: the file is not a namespace.
pub fn namespace_id(path: &Path) -> Option<u64> {
    let is_namespace = rustix::fs::statfs(path).ok()?.f_type as u64 == libc::NSFS_MAGIC as u64;
    path.metadata().ok().filter(|_| is_namespace).map(|metadata| metadata.ino())
}

/// Creates a namespace unless the file already is one, and sets its loopback device up.
pub fn create_namespace(path: &Path) -> io::Result<()> {
    static ALONE: Mutex<()> = Mutex::new(());
    let _alone = ALONE.lock().unwrap_or_else(PoisonError::into_inner);
    if namespace_id(path).is_none() {
        bind_new_namespace(path)?;
    }
    in_namespace(path, || set_link_up(interface_index("lo")?))
}

fn bind_new_namespace(path: &Path) -> io::Result<()> {
    path.parent().map_or(Ok(()), std::fs::create_dir_all)?;
    File::create(path)?;
    let (source, target) = (CString::new(OWN)?, CString::new(path.as_os_str().as_bytes())?);
    let _home = Home(File::open(OWN)?);
    // SAFETY: no pointers are passed, and the thread keeps its descriptors and its memory.
    check(unsafe { libc::unshare(libc::CLONE_NEWNET) })?;
    // SAFETY: both strings outlive the call, and a bind mount reads no other argument.
    check(unsafe { libc::mount(source.as_ptr(), target.as_ptr(), null(), libc::MS_BIND, null()) }).map(drop)
}

/// The namespace ends when no process and no socket is left in it.
pub fn remove_namespace(path: &Path) -> io::Result<()> {
    let target = CString::new(path.as_os_str().as_bytes())?;
    // SAFETY: the string outlives the call. If this fails, the removal fails too.
    unsafe { libc::umount2(target.as_ptr(), libc::MNT_DETACH) };
    std::fs::remove_file(path)
}

/// Sockets that the work opens stay in the namespace. It must start no thread, which would stay there too.
pub fn in_namespace<T>(path: &Path, work: impl FnOnce() -> io::Result<T>) -> io::Result<T> {
    let (namespace, _home) = (File::open(path)?, Home(File::open(OWN)?));
    enter(&namespace)?;
    work()
}

/// Moves a device to a namespace, renames it and sets it up. The new name need not be free here.
pub fn move_link(index: i32, namespace: &Path, name: &str) -> io::Result<()> {
    let namespace = File::open(namespace)?;
    let mut message = about_link(index, true);
    attribute(&mut message, IFLA_NET_NS_FD, &namespace.as_raw_fd().to_ne_bytes());
    attribute(&mut message, IFLA_IFNAME, &[name.as_bytes(), &[0]].concat());
    change(message, RTM_NEWLINK, 0)
}

/// What `bpf_get_netns_cookie` returns for a socket of the calling thread's namespace.
pub fn namespace_cookie() -> io::Result<u64> {
    let socket = socket::open(AddressFamily::INET, SocketType::DGRAM, None)?;
    let (mut cookie, mut length) = (0u64, size_of::<u64>() as libc::socklen_t);
    // SAFETY: the kernel writes at most `length` bytes to `cookie`, and both outlive the call.
    let result = unsafe {
        libc::getsockopt(
            socket.as_raw_fd(),
            libc::SOL_SOCKET,
            libc::SO_NETNS_COOKIE,
            (&raw mut cookie).cast(),
            &raw mut length,
        )
    };
    check(result).map(|_| cookie)
}
