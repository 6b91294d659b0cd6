//! Changes to sysctl settings that the machine's other programs share, and their restoration when Twinrail leaves.
//!
//! Each former value is in a file in /run, so it outlives the process, and ends with a reboot as the change does.

use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

const DIRECTORY: &str = "/run/twinrail-host-settings";

/// Sets `/proc/sys/net/NAME`. The change is made even if its record cannot be written.
pub fn change(name: &str, value: &str) -> io::Result<()> {
    let setting = Path::new("/proc/sys/net").join(name);
    let former = std::fs::read_to_string(&setting)?;
    let recorded = records().and_then(|directory| {
        std::fs::create_dir_all(&directory)?;
        std::fs::write(directory.join(name.replace('/', ":")), format!("{}\n{value}\n{name}", former.trim()))
    });
    if let Err(error) = recorded {
        tracing::debug!(name, %error, "cannot record a setting's former value");
    }
    std::fs::write(setting, value)
}

/// Undoes the changes in this network namespace. A setting that has been given another value since is left alone.
pub fn restore() {
    let Ok(directory) = records() else { return };
    for record in std::fs::read_dir(&directory).into_iter().flatten().flatten() {
        let text = std::fs::read_to_string(record.path()).unwrap_or_default();
        let [former, value, name] = text.lines().collect::<Vec<_>>()[..] else { continue };
        let setting = Path::new("/proc/sys/net").join(name);
        if std::fs::read_to_string(&setting).is_ok_and(|present| present.trim() == value)
            && let Err(error) = std::fs::write(setting, former)
        {
            tracing::warn!(name, former, %error, "cannot restore a setting");
        }
    }
    _ = std::fs::remove_dir_all(directory);
}

/// A director beside a server has its own network namespace, but the same /run.
fn records() -> io::Result<PathBuf> {
    Ok(Path::new(DIRECTORY).join(std::fs::metadata("/proc/thread-self/ns/net")?.ino().to_string()))
}
