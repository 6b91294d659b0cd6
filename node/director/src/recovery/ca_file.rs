//! The second file of a secure cluster's backup: the CA with its key, encrypted by a passphrase. Without it no server
//! would trust the restored cluster.

use std::io;
use std::path::{Path, PathBuf};

use twinrail_security::files::read_secret;
use twinrail_security::{Authorities, SecurityError};

const PASSPHRASE_VARIABLE: &str = "TWINRAIL_PASSPHRASE_FILE";

#[derive(Debug, thiserror::Error)]
pub enum CaFileError {
    #[error(
        "a passphrase is required, because a secure cluster's backup includes an encrypted CA file; pass \
         --passphrase-file"
    )]
    NoPassphrase,
    #[error("the CA file has no default path when the backup is a stream; pass --ca-file")]
    NoPlace,
    #[error("--ca-file names the backup itself; choose a different path for the CA file")]
    SameFile,
    #[error("cannot read {path}: {source}")]
    Read { path: PathBuf, source: io::Error },
    #[error("cannot use {path}: {source}")]
    Unusable { path: PathBuf, source: SecurityError },
}

/// The paths that the operator has given.
pub struct CaFile {
    pub passphrase_file: Option<PathBuf>,
    pub ca_file: Option<PathBuf>,
}

/// The CA file's path and passphrase.
pub struct Place {
    pub path: PathBuf,
    pub passphrase: String,
}

impl Place {
    /// `backup`: None for a stream.
    pub fn of(options: &CaFile, backup: Option<&Path>) -> Result<Self, CaFileError> {
        let beside = backup.map(|it| it.with_added_extension("ca"));
        let path = options.ca_file.clone().or(beside).ok_or(CaFileError::NoPlace)?;
        if backup.is_some_and(|it| resolved(it) == resolved(&path)) {
            return Err(CaFileError::SameFile);
        }
        let named =
            options.passphrase_file.clone().or_else(|| std::env::var_os(PASSPHRASE_VARIABLE).map(PathBuf::from));
        let named = named.ok_or(CaFileError::NoPassphrase)?;
        let passphrase = read_secret(&named).map_err(|source| CaFileError::Read { path: named, source })?;
        Ok(Self { path, passphrase })
    }

    pub fn read(self) -> Result<Authorities, CaFileError> {
        let Self { path, passphrase } = self;
        let file = std::fs::read(&path).map_err(|source| CaFileError::Read { path: path.clone(), source })?;
        Authorities::decrypt(&file, &passphrase).map_err(|source| CaFileError::Unusable { path, source })
    }
}

/// The canonical path of a file that may not exist yet.
fn resolved(file: &Path) -> PathBuf {
    let in_folder = || Some(Path::new(".").join(file).parent()?.canonicalize().ok()?.join(file.file_name()?));
    file.canonicalize().ok().or_else(in_folder).unwrap_or_else(|| file.to_owned())
}
