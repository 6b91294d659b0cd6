//! The agent's state directory: its lock, the machine's id, and the durable replacement of a file.

use std::fs::{File, OpenOptions, TryLockError};
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::time::Duration;

use tokio::time::{Instant, sleep};

const MACHINE_ID: &str = "machine-id";
const LOCK: &str = "lock";
/// An agent that is being stopped may hold the lock for this long.
pub const LINGERS: Duration = Duration::from_secs(5);
const LOOK_AGAIN: Duration = Duration::from_millis(50);

#[derive(Debug, thiserror::Error)]
pub enum StateError {
    #[error(transparent)]
    File(#[from] FileError),
    #[error("another agent is using the `state_dir` {0}; stop it, or use a different directory")]
    Taken(PathBuf),
    #[error(
        "{0} does not contain a machine ID; restore the file, or delete it and run `twinrail server update NAME \
         --forget-machine`"
    )]
    NoMachineId(PathBuf),
    #[error("{path} is damaged: {source}; delete it only if all directors of the cluster can be reached")]
    DamagedMemory { path: PathBuf, source: serde_json::Error },
}

#[derive(Debug, thiserror::Error)]
#[error("cannot {operation} {path}: {source}")]
pub struct FileError {
    pub operation: &'static str,
    pub path: PathBuf,
    pub source: io::Error,
}

/// For `map_err`.
pub fn cannot(operation: &'static str, path: &Path) -> impl FnOnce(io::Error) -> FileError {
    move |source| FileError { operation, path: path.to_owned(), source }
}

/// Reads the machine id, or draws and keeps one. It is on disk, under its name, before it is used. The id distinguishes
/// a restarted agent from a second machine with the same server name.
pub fn machine_id(folder: &Path) -> Result<String, StateError> {
    std::fs::create_dir_all(folder).map_err(cannot("create", folder))?;
    let path = folder.join(MACHINE_ID);
    match std::fs::read_to_string(&path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => {
            let id = uuid::Uuid::new_v4().to_string();
            replace(folder, MACHINE_ID, id.as_bytes())?;
            Ok(id)
        }
        read => {
            let id = read.map_err(cannot("read", &path))?.trim().to_owned();
            uuid::Uuid::parse_str(&id).map_err(|_| StateError::NoMachineId(path))?;
            Ok(id)
        }
    }
}

/// For a machine that keeps its identity elsewhere.
pub fn set_machine_id(folder: &Path, id: uuid::Uuid) -> Result<(), FileError> {
    replace(folder, MACHINE_ID, id.to_string().as_bytes())
}

/// The machine ID, if an agent has run with this directory.
pub fn known_machine_id(folder: &Path) -> Option<String> {
    Some(std::fs::read_to_string(folder.join(MACHINE_ID)).ok()?.trim().to_owned())
}

/// Locks an existing directory until the file is dropped, and waits up to `patience` for another agent to end. Two
/// agents in one directory would look like one machine and take each other's adapters.
pub async fn lock(folder: &Path, patience: Duration) -> Result<File, StateError> {
    let path = folder.join(LOCK);
    let file =
        OpenOptions::new().create(true).truncate(false).write(true).open(&path).map_err(cannot("lock", &path))?;
    let started = Instant::now();
    loop {
        match file.try_lock() {
            Ok(()) => return Ok(file),
            Err(TryLockError::Error(source)) => return Err(FileError { operation: "lock", path, source }.into()),
            Err(TryLockError::WouldBlock) if started.elapsed() < patience => sleep(LOOK_AGAIN).await,
            Err(TryLockError::WouldBlock) => return Err(StateError::Taken(folder.to_owned())),
        }
    }
}

/// Whether an agent has this directory.
pub fn is_running(folder: &Path) -> bool {
    File::open(folder.join(LOCK)).is_ok_and(|it| it.try_lock().is_err())
}

/// Replaces a file as a whole: it holds the old text or the new one, whatever happens, and the new one when this returns.
pub fn replace(folder: &Path, name: &str, text: &[u8]) -> Result<(), FileError> {
    let (path, temporary) = (folder.join(name), folder.join(format!("{name}.new")));
    let mut file = File::create(&temporary).map_err(cannot("create", &path))?;
    file.write_all(text).map_err(cannot("write", &path))?;
    file.sync_all().map_err(cannot("sync", &path))?;
    std::fs::rename(&temporary, &path).map_err(cannot("rename", &path))?;
    let parent = File::open(folder).map_err(cannot("open the directory of", &path))?;
    parent.sync_all().map_err(cannot("sync the directory of", &path))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_machine_stays_who_it_is() {
        let folder = tempfile::tempdir().unwrap();
        let first = machine_id(folder.path()).unwrap();
        assert_eq!(machine_id(folder.path()).unwrap(), first);
    }

    #[test]
    fn a_damaged_file_is_not_replaced() {
        let folder = tempfile::tempdir().unwrap();
        std::fs::write(folder.path().join(MACHINE_ID), "half").unwrap();
        assert!(matches!(machine_id(folder.path()), Err(StateError::NoMachineId(_))));
    }

    #[tokio::test]
    async fn a_folder_has_one_agent() {
        let folder = tempfile::tempdir().unwrap();
        let patience = 2 * LOOK_AGAIN;
        let first = lock(folder.path(), patience).await.unwrap();
        assert!(matches!(lock(folder.path(), patience).await, Err(StateError::Taken(_))));
        drop(first);
        // Another test's child process may hold the lock for a moment.
        assert!(lock(folder.path(), LINGERS).await.is_ok());
    }
}
