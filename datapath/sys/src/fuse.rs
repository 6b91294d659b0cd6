use std::ffi::CString;
use std::fs::File;
use std::io;
use std::os::fd::AsRawFd;
use std::path::Path;

use rustix::mount::{MountFlags, UnmountFlags, mount, unmount};
use rustix::process::{getegid, geteuid};

/// Mounts a FUSE file system that only this user can enter. Returns the device from which its requests are read.
pub fn mount_fuse(source: &str, directory: &Path) -> io::Result<File> {
    let device = File::options().read(true).write(true).open("/dev/fuse")?;
    let (descriptor, user, group) = (device.as_raw_fd(), geteuid().as_raw(), getegid().as_raw());
    let options = format!("fd={descriptor},rootmode=40000,user_id={user},group_id={group},default_permissions");
    let flags = MountFlags::NODEV | MountFlags::NOSUID | MountFlags::NOEXEC;
    mount(source, directory, "fuse", flags, CString::new(options)?.as_c_str())?;
    Ok(device)
}

/// The directory is free at once, and open files stay usable until they are closed.
pub fn unmount_lazily(directory: &Path) -> io::Result<()> {
    Ok(unmount(directory, UnmountFlags::DETACH)?)
}
