//! The boot LUN of a diskless server. The system mounts it itself, so its "mount point" is only a link to the device, for
//! the script of the service `os`.

#![expect(clippy::disallowed_methods, reason = "/dev, and the agent's own links")]

use std::io;
use std::path::{Path, PathBuf};

use tokio::process::Command;

use super::command::{QUERY_TIMEOUT, tool};
use crate::vhba::backing_file;

/// The first partition of the loop device, or the whole device if it has none.
pub fn device(node: &Path) -> PathBuf {
    Some(PathBuf::from(format!("{}p1", node.display()))).filter(|partition| partition.exists()).unwrap_or(node.into())
}

pub fn link(device: &Path, path: &Path) -> io::Result<()> {
    path.parent().map_or(Ok(()), std::fs::create_dir_all)?;
    unlink(path);
    std::os::unix::fs::symlink(device, path)
}

pub fn unlink(path: &Path) {
    _ = std::fs::remove_file(path);
}

/// Whether the device daemon that served the loop device has exited. A child process asks, because a daemon that hangs
/// would block the call.
pub async fn is_dead(node: &Path) -> bool {
    let Some(file) = node.file_name().and_then(|name| backing_file(&name.to_string_lossy())) else { return true };
    let answer = tool(Command::new("stat").arg(file), "", QUERY_TIMEOUT).await;
    answer.is_err_and(|cause| cause.contains("No such file") || cause.contains("not connected"))
}
