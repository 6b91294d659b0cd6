//! The links `FOLDER/lunM` to a vHBA's device nodes.

use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

pub fn link_of(folder: &Path, lun: u16) -> PathBuf {
    folder.join(format!("lun{lun}"))
}

/// Replaces a link that a killed agent has left.
pub fn create(folder: &Path, lun: u16, device: &Path) -> io::Result<()> {
    let link = link_of(folder, lun);
    match std::fs::remove_file(&link) {
        Err(error) if error.kind() != ErrorKind::NotFound => Err(error),
        _ => std::os::unix::fs::symlink(device, link),
    }
}

/// Returns whether it has found any of the selected links.
pub fn remove(folder: &Path, selected: impl Fn(&Path) -> bool) -> bool {
    let mut found = false;
    for entry in std::fs::read_dir(folder).into_iter().flatten().flatten() {
        if entry.file_type().is_ok_and(|kind| kind.is_symlink()) && selected(&entry.path()) {
            let _gone = std::fs::remove_file(entry.path());
            found = true;
        }
    }
    found
}
