//! The files of keys and certificates. Only their owner can read them, and each is replaced whole or not at all.

use std::fs::{self, DirBuilder, File, OpenOptions};
use std::io::{self, Write};
use std::os::unix::fs::{DirBuilderExt, MetadataExt, OpenOptionsExt, fchown};
use std::path::Path;

use crate::SecurityError;

pub const CA_CERTIFICATE: &str = "ca.crt";
pub const CA_KEY: &str = "ca.key";
pub const CERTIFICATE: &str = "client.crt";
pub const KEY: &str = "client.key";
/// A server's key for the rails.
pub const RAIL_KEY: &str = "rail.key";
/// The second one, while the CA is replaced.
pub const OTHER_RAIL_KEY: &str = "other-rail.key";
/// The new CA with its key, while the CA is replaced.
pub(crate) const NEXT_CA: &str = "next-ca.pem";
/// The IDs of the keys of retired CAs.
pub(crate) const RETIRED_CAS: &str = "retired-cas";

fn cannot(operation: &'static str, path: &Path) -> impl FnOnce(io::Error) -> SecurityError {
    move |source| SecurityError::File { operation, path: path.to_owned(), source }
}

/// The first line of a file, without a byte order mark. An empty line gives [`io::ErrorKind::UnexpectedEof`].
pub fn read_secret(file: &Path) -> io::Result<String> {
    let text = fs::read_to_string(file)?;
    let line = text.trim_start_matches('\u{feff}').lines().next().filter(|it| !it.is_empty());
    line.map(str::to_owned).ok_or_else(|| {
        io::Error::new(io::ErrorKind::UnexpectedEof, "the first line is empty; it must contain the secret")
    })
}

pub fn create_folder(folder: &Path) -> Result<(), SecurityError> {
    DirBuilder::new().recursive(true).mode(0o700).create(folder).map_err(cannot("create", folder))
}

/// Creates the directory, and writes and removes a test file in it. Call this before a step that cannot be repeated.
pub fn check_writable(folder: &Path) -> Result<(), SecurityError> {
    create_folder(folder)?;
    let path = folder.join(format!("write-test.{}", std::process::id()));
    _ = fs::remove_file(&path);
    // Not empty: a full file system can still create an empty file.
    let written = File::create_new(&path).and_then(|mut file| file.write_all(b"test").and_then(|()| file.sync_all()));
    _ = fs::remove_file(&path);
    written.map_err(cannot("write in", folder))
}

/// The file is durable when this returns. It keeps the owner and group of the file that it replaces.
pub fn write(folder: &Path, name: &str, contents: &[u8]) -> Result<(), SecurityError> {
    create_folder(folder)?;
    let (path, unfinished) = (folder.join(name), folder.join(format!("{name}.{}.new", std::process::id())));
    _ = fs::remove_file(&unfinished);
    let written = OpenOptions::new().write(true).create_new(true).mode(0o600).open(&unfinished).and_then(|mut file| {
        keep_owner(&file, folder, &path)?;
        file.write_all(contents)?;
        file.sync_all()?;
        fs::rename(&unfinished, &path)?;
        File::open(folder)?.sync_all()
    });
    written.inspect_err(|_| _ = fs::remove_file(&unfinished)).map_err(cannot("write", &path))
}

/// Succeeds if there is no such file.
pub fn remove(folder: &Path, name: &str) -> Result<(), SecurityError> {
    let path = folder.join(name);
    match fs::remove_file(&path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        removed => removed.and_then(|()| File::open(folder)?.sync_all()).map_err(cannot("remove", &path)),
    }
}

fn keep_owner(new: &File, folder: &Path, replaced: &Path) -> io::Result<()> {
    let Ok(old) = replaced.symlink_metadata() else { return Ok(()) };
    // In a world-writable directory any user could create the file first, and so receive the key.
    if folder.metadata()?.mode() & 0o002 != 0 {
        return Ok(());
    }
    match fchown(new, Some(old.uid()), Some(old.gid())) {
        // Only root can change the owner, and only to a user that its user namespace maps.
        Err(error) if matches!(error.kind(), io::ErrorKind::PermissionDenied | io::ErrorKind::InvalidInput) => Ok(()),
        changed => changed,
    }
}

/// An error of `parse` gets the file's path.
pub(crate) fn read<T>(
    folder: &Path,
    name: &str,
    parse: impl FnOnce(&str) -> Result<T, SecurityError>,
) -> Result<T, SecurityError> {
    read_path(&folder.join(name), parse)
}

pub(crate) fn read_path<T>(
    path: &Path,
    parse: impl FnOnce(&str) -> Result<T, SecurityError>,
) -> Result<T, SecurityError> {
    let contents = fs::read(path).map_err(cannot("read", path))?;
    let (text, path) = (String::from_utf8_lossy(&contents), path.to_owned());
    parse(text.trim_start_matches('\u{feff}')).map_err(|it| SecurityError::Content { path, source: Box::new(it) })
}
