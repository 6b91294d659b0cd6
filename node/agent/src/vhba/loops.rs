//! Loop devices, by `losetup` and `umount` of util-linux.

use std::io;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use super::stack;

#[derive(Debug, thiserror::Error)]
pub enum LoopError {
    #[error("cannot run {program}: {source}; device nodes need Debian's packages mount and util-linux")]
    Run { program: &'static str, source: io::Error },
    #[error("{program} failed: {text}")]
    Failed { program: &'static str, text: String },
}

/// Makes a loop device of a file, and one for each partition in it. Nothing of it is cached twice.
pub fn attach(file: &Path, block_length: u32, read_only: bool) -> Result<PathBuf, LoopError> {
    let block_length = block_length.to_string();
    let mut arguments = vec!["--find", "--show", "--direct-io=on", "--partscan", "--sector-size", &block_length];
    arguments.extend(read_only.then_some("--read-only"));
    Ok(run("losetup", &arguments, Some(file))?.trim().into())
}

/// Bounds the memory for a disk's writes. The device daemon copies each queued write, just when memory may be short.
/// A queue has 128 requests, so the copies take at most 32 MiB.
///
/// It also extends the read-ahead. With the default of 128 KiB, a program that reads a file would have only two small
/// requests at the array.
///
/// The settings are not restored: a change waits for all requests, and those of a disk that is being removed may hang.
pub fn tune_queue(device: &Path) -> Result<(), LoopError> {
    let script = r#"cd "/sys/block/${0##*/}/queue" && echo 256 > max_sectors_kb && echo 1024 > read_ahead_kb"#;
    run("sh", &["-c", script], Some(device)).map(drop)
}

/// The file has another size.
pub fn resize(device: &Path, file: &Path) -> Result<(), LoopError> {
    // FUSE ignores the size in the reply to a `stat` if a write completes meanwhile, but never that of a truncation.
    run("truncate", &["--no-create", "--size=+0"], Some(file))?;
    run("losetup", &["--set-capacity"], Some(device)).map(drop)
}

pub fn is_attached(device: &Path, file: &Path) -> bool {
    let backing = device.file_name().and_then(|it| stack::backing_file(&it.to_string_lossy()));
    backing.is_some_and(|backing| file.ends_with(file_name(&backing)))
}

/// One that is in use goes as soon as it is not.
pub fn detach(device: &Path) -> Result<(), LoopError> {
    run("losetup", &["--detach"], Some(device)).map(drop)
}

/// Detaches the loop devices, and unmounts the file systems, that a former process of this machine left. `is_left` gets
/// the name of each device's file, and the source of each mount.
pub fn clear(is_left: impl Fn(&str) -> bool) -> Result<(), LoopError> {
    // `losetup --list` would ask each file's server, and wait for one that is being replaced.
    for name in stack::entries(Path::new("/sys/block")) {
        if stack::backing_file(&name).is_some_and(|file| is_left(file_name(&file))) {
            tracing::info!(device = name, "detaching a loop device left by a previous device daemon");
            detach(&Path::new("/dev").join(name))?;
        }
    }
    let mounts = std::fs::read_to_string("/proc/self/mountinfo").unwrap_or_default();
    for folder in mounts_of(&mounts, is_left) {
        tracing::info!(folder, "unmounting a FUSE file system left by a previous device daemon");
        unmount(Path::new(folder))?;
    }
    Ok(())
}

/// Unmounts lazily: the directory is free at once, and open files stay usable until they are closed.
pub fn unmount(folder: &Path) -> Result<(), LoopError> {
    run("umount", &["--lazy"], Some(folder)).map(drop)
}

/// A backing file's name is unique. Its directory depends on the mount namespace, and its mount may be gone.
fn file_name(backing_file: &str) -> &str {
    backing_file.trim_end_matches(" (deleted)").rsplit('/').next().unwrap_or_default()
}

/// Of `/proc/self/mountinfo` (proc(5)): the mount point is the fifth field; after a dash come type and source.
fn mounts_of<'a>(mounts: &'a str, is_left: impl Fn(&str) -> bool) -> Vec<&'a str> {
    let mount = |line: &'a str| {
        let (mount, system) = line.split_once(" - ")?;
        let mut system = system.split(' ');
        let (kind, source) = (system.next()?, system.next()?);
        (kind == "fuse" && is_left(source)).then(|| mount.split(' ').nth(4)).flatten()
    };
    mounts.lines().filter_map(mount).collect()
}

fn run(program: &'static str, arguments: &[&str], path: Option<&Path>) -> Result<String, LoopError> {
    let output = Command::new(program).args(arguments).args(path).stdin(Stdio::null()).output();
    let output = output.map_err(|source| LoopError::Run { program, source })?;
    if output.status.success() {
        return Ok(String::from_utf8_lossy(&output.stdout).into_owned());
    }
    let text = String::from_utf8_lossy(&output.stderr).trim().to_owned();
    Err(LoopError::Failed { program, text })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_ours_are_found() {
        assert_eq!(file_name("/run/twinrail/a/b/disks/twinrail-1-7-lun0"), "twinrail-1-7-lun0");
        assert_eq!(file_name("/twinrail-1-8-lun3 (deleted)"), "twinrail-1-8-lun3");
        let mounts = "36 35 98:0 / /mnt rw,noatime - ext4 /dev/root rw\n\
                      40 35 0:50 / /run/twinrail/a/b/disks rw,nosuid - fuse twinrail-1-7 rw,user_id=0\n\
                      41 35 0:51 / /run/other rw - fuse twinrail-2-7 rw\n\
                      42 35 0:52 / /run/shared rw shared:3 - fuse sshfs rw\n";
        assert_eq!(mounts_of(mounts, |source| source.starts_with("twinrail-1-")), ["/run/twinrail/a/b/disks"]);
    }
}
