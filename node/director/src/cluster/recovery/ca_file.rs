//! The passphrase of a backup, and a secure cluster's second file: the CA with its key. Without it no server would trust
//! the restored cluster.

use std::io;
use std::path::{Path, PathBuf};

use twinrail_security::files::read_secret;
use twinrail_security::{Authorities, SecurityError, passphrase};

const PASSPHRASE_VARIABLE: &str = "TWINRAIL_PASSPHRASE_FILE";

#[derive(Debug, thiserror::Error)]
pub enum CaFileError {
    #[error(
        "a passphrase is required, because a secure cluster's backup includes the CA's key; pass --passphrase-file"
    )]
    NoPassphrase,
    #[error("{0} is encrypted; pass --passphrase-file")]
    Encrypted(PathBuf),
    #[error("the CA file has no default path when the backup is a stream; pass --ca-file")]
    NoPlace,
    #[error("--ca-file names the backup itself; choose a different path for the CA file")]
    SameFile,
    #[error("this director has `insecure = true`, so it has no use for --ca-file")]
    NoCa,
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

impl CaFile {
    pub(super) fn passphrase(&self) -> Result<Passphrase, CaFileError> {
        let from_environment = || std::env::var_os(PASSPHRASE_VARIABLE).map(PathBuf::from);
        Passphrase::read(self.passphrase_file.clone().or_else(from_environment))
    }

    /// The path of the CA file, if the cluster has a CA. `backup`: `None` for a stream.
    pub(super) fn path(&self, backup: Option<&Path>, has_ca: bool) -> Result<Option<PathBuf>, CaFileError> {
        if !has_ca {
            return if self.ca_file.is_some() { Err(CaFileError::NoCa) } else { Ok(None) };
        }
        let beside = backup.map(|backup| backup.with_added_extension("ca"));
        let path = self.ca_file.clone().or(beside).ok_or(CaFileError::NoPlace)?;
        if backup.is_some_and(|backup| resolved(backup) == resolved(&path)) {
            return Err(CaFileError::SameFile);
        }
        Ok(Some(path))
    }
}

/// Without one, files are written as they are.
pub(super) struct Passphrase(Option<String>);

impl Passphrase {
    pub fn read(file: Option<PathBuf>) -> Result<Self, CaFileError> {
        let read = |path: PathBuf| read_secret(&path).map_err(|source| CaFileError::Read { path, source });
        file.map(read).transpose().map(Self)
    }

    pub fn is_given(&self) -> bool {
        self.0.is_some()
    }

    pub fn encrypt(&self, contents: Vec<u8>) -> Vec<u8> {
        match &self.0 {
            Some(passphrase) => passphrase::encrypt(&contents, passphrase),
            None => contents,
        }
    }

    /// The contents of a file, which may be encrypted or not.
    pub fn open(&self, path: &Path) -> Result<Vec<u8>, CaFileError> {
        let file = std::fs::read(path).map_err(|source| CaFileError::Read { path: path.to_owned(), source })?;
        if !passphrase::is_encrypted(&file) {
            return Ok(file);
        }
        let passphrase = self.0.as_ref().ok_or_else(|| CaFileError::Encrypted(path.to_owned()))?;
        passphrase::decrypt(&file, passphrase).map_err(|source| CaFileError::Unusable { path: path.to_owned(), source })
    }

    pub fn open_ca(&self, path: PathBuf) -> Result<Authorities, CaFileError> {
        Authorities::from_backup(&self.open(&path)?).map_err(|source| CaFileError::Unusable { path, source })
    }
}

/// The canonical path of a file that may not exist yet.
fn resolved(file: &Path) -> PathBuf {
    let in_folder = || Some(Path::new(".").join(file).parent()?.canonicalize().ok()?.join(file.file_name()?));
    file.canonicalize().ok().or_else(in_folder).unwrap_or_else(|| file.to_owned())
}
