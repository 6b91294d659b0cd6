//! The lock on the state folder. Two agents in one folder would look like one machine and take each other's adapters.

use std::fs::{File, OpenOptions, TryLockError};
use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use tokio::time::{Instant, sleep};

const FILE: &str = "lock";
/// One that is being stopped may still have it.
pub const LINGERS: Duration = Duration::from_secs(5);
const LOOK_AGAIN: Duration = Duration::from_millis(50);

#[derive(Debug, thiserror::Error)]
pub enum LockError {
    #[error("another agent runs with the `state_dir` {0}: each needs its own")]
    Taken(PathBuf),
    #[error("cannot lock {path}: {source}")]
    Io { path: PathBuf, source: io::Error },
}

/// The folder is there. Held until it is dropped, or the process ends. `patience`: for another one to end.
pub async fn lock(folder: &Path, patience: Duration) -> Result<File, LockError> {
    let path = folder.join(FILE);
    let failed = |source| LockError::Io { path: path.clone(), source };
    let file = OpenOptions::new().create(true).truncate(false).write(true).open(&path).map_err(failed)?;
    let started = Instant::now();
    loop {
        match file.try_lock() {
            Ok(()) => return Ok(file),
            Err(TryLockError::Error(source)) => return Err(failed(source)),
            Err(TryLockError::WouldBlock) if started.elapsed() < patience => sleep(LOOK_AGAIN).await,
            Err(TryLockError::WouldBlock) => return Err(LockError::Taken(folder.to_owned())),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_folder_has_one_agent() {
        let folder = tempfile::tempdir().unwrap();
        let patience = 2 * LOOK_AGAIN;
        let first = lock(folder.path(), patience).await.unwrap();
        assert!(matches!(lock(folder.path(), patience).await, Err(LockError::Taken(_))));
        drop(first);
        assert!(lock(folder.path(), patience).await.is_ok());
    }
}
