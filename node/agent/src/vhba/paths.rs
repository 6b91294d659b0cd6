//! The file paths of a vHBA's exports.

use std::os::unix::fs::FileTypeExt;
use std::path::{Path, PathBuf};

/// A unix socket address holds 107 bytes. The temporary name adds a dot and the process ID, up to nine bytes.
const LONGEST: usize = 107 - 9;

/// Why there is no place for an export.
#[derive(Debug, thiserror::Error)]
pub enum PathError {
    #[error(
        "the socket path {path:?} is {length} bytes long, but the limit is {LONGEST}; set a shorter `vhba.run_dir` in \
         the server's configuration, or use shorter names"
    )]
    TooLong { path: PathBuf, length: usize },
    #[error(
        "cannot create the export directory {folder:?}: {source}; check `vhba.run_dir` in the server's configuration"
    )]
    Folder { folder: PathBuf, source: std::io::Error },
}

pub fn socket_path(folder: &Path, lun: u16) -> PathBuf {
    folder.join(format!("lun{lun}.sock"))
}

/// The socket of a LUN, in a directory that is there when this returns.
pub fn socket(folder: &Path, lun: u16) -> Result<PathBuf, PathError> {
    let path = socket_path(folder, lun);
    let length = path.as_os_str().len();
    if length > LONGEST {
        return Err(PathError::TooLong { path, length });
    }
    match std::fs::create_dir_all(folder) {
        Ok(()) => Ok(path),
        Err(source) => Err(PathError::Folder { folder: folder.into(), source }),
    }
}

/// Removes the sockets of a killed daemon, and then the vHBA's directory and its profile's, as far as they are empty.
pub fn clear(folder: &Path) {
    for entry in std::fs::read_dir(folder).into_iter().flatten().flatten() {
        if entry.file_type().is_ok_and(|kind| kind.is_socket()) {
            _ = std::fs::remove_file(entry.path());
        }
    }
    for it in [Some(folder), folder.parent()].into_iter().flatten() {
        if std::fs::remove_dir(it).is_err() {
            return;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_path_that_no_socket_can_have_is_refused_before_anything_is_made() {
        let folder = tempfile::tempdir().unwrap();
        let long = folder.path().join("x".repeat(80)).join("fc0");
        let error = socket(&long, 7).unwrap_err().to_string();
        assert!(error.contains("lun7.sock") && error.contains("vhba.run_dir"), "{error}");
        assert!(!long.exists());
        let good = folder.path().join("web/fc0");
        assert_eq!(socket(&good, 7).unwrap(), good.join("lun7.sock"));
        std::os::unix::net::UnixListener::bind(good.join("lun7.sock")).unwrap();
        clear(&good);
        assert!(!folder.path().join("web").exists() && folder.path().exists());
    }

    #[test]
    fn a_folder_that_cannot_be_made_is_named() {
        let folder = tempfile::tempdir().unwrap();
        std::fs::write(folder.path().join("web"), "a file").unwrap();
        let error = socket(&folder.path().join("web/fc0"), 0).unwrap_err().to_string();
        assert!(error.contains("web/fc0") && error.contains("vhba.run_dir"), "{error}");
    }
}
