//! Mount points that no program can use while nothing is mounted on them, also after a power cut.
//!
//! The directory stays on the server's own disk, with mode 000 and the immutable attribute. Root can still enter it,
//! but cannot write to it. A missing directory would not do, because programs create their data directories.

#![expect(clippy::disallowed_methods, reason = "the agent's mount points, while nothing is mounted on them")]

use std::fs::{DirEntry, File, Permissions};
use std::io;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;

use rustix::fs::{IFlags, ioctl_getflags, ioctl_setflags};
use twinrail_proto::domain::Name;

use crate::vhba::{is_mount_point, stack};

/// Creates the directory if necessary, and locks it unless a file system is mounted on it.
pub fn prepare(path: &Path) -> io::Result<()> {
    if path.is_symlink() {
        std::fs::remove_file(path)?;
    }
    std::fs::create_dir_all(path)?;
    let directory = File::open(path)?;
    if is_mount_point(path) {
        return Ok(());
    }
    if std::fs::read_dir(path)?.next().is_some() {
        tracing::warn!(?path, "a mount point has files on the server's own disk, which the mount hides");
    }
    if let Err(error) = lock(&directory) {
        tracing::warn!(?path, %error, "cannot make a mount point immutable; root can write to it while it is unmounted");
    }
    Ok(())
}

/// Makes room for the link to a raw disk, if the path is an empty mount point.
pub fn remove(path: &Path) {
    if !path.is_symlink()
        && let Ok(directory) = File::open(path)
    {
        _ = ioctl_getflags(&directory).and_then(|flags| ioctl_setflags(&directory, flags - IFlags::IMMUTABLE));
        _ = std::fs::remove_dir(path);
    }
}

/// Removes the links to raw disks that other profiles than these have left. After a reboot, their targets may be other
/// disks.
pub fn remove_stale_links(mount_dir: &Path, profiles: &[Name]) {
    for directory in entries(mount_dir).filter(|entry| profiles.iter().all(|name| entry.file_name() != name.as_str())) {
        let paths = entries(&directory.path()).map(|entry| entry.path());
        for link in paths.filter(|path| path.read_link().is_ok_and(|target| target.starts_with("/dev"))) {
            _ = std::fs::remove_file(link);
        }
    }
}

/// Whether a profile has a link to the block device, or to one of its partitions.
pub fn has_link(mount_dir: &Path, device: &Path) -> bool {
    let members = stack(device).unwrap_or_default();
    let paths = entries(mount_dir).flat_map(|directory| entries(&directory.path()));
    // The type comes from the directory. A mount point is not touched, because its file system may hang.
    let links = paths.filter(|entry| entry.file_type().is_ok_and(|kind| kind.is_symlink()));
    links.flat_map(|link| link.path().read_link()).any(|target| members.iter().any(|member| member.node() == target))
}

fn entries(directory: &Path) -> impl Iterator<Item = DirEntry> + use<> {
    std::fs::read_dir(directory).into_iter().flatten().flatten()
}

fn lock(directory: &File) -> io::Result<()> {
    if directory.metadata()?.permissions().mode() & 0o777 != 0 {
        directory.set_permissions(Permissions::from_mode(0o000))?;
    }
    Ok(ioctl_setflags(directory, ioctl_getflags(directory)? | IFlags::IMMUTABLE)?)
}
