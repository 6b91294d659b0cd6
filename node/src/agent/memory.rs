//! The agent's persistent memory: the cluster, its newest revision and the highest epochs, so that an outdated director
//! cannot set the agent back. It is a small JSON file, replaced as a whole.

use std::collections::BTreeMap;
use std::path::Path;

use serde::{Deserialize, Serialize};
use twinrail_failover::agent::Memory;
use twinrail_proto::domain::{AdapterId, Epoch, Revision, UnixMillis};

use super::state_dir::{StateError, cannot, replace};

const FILE: &str = "epochs.json";

#[derive(Serialize, Deserialize)]
struct Stored {
    /// Not there in what an older build wrote.
    #[serde(default)]
    founded: UnixMillis,
    revision: Revision,
    epochs: BTreeMap<AdapterId, Epoch>,
}

pub fn read(folder: &Path) -> Result<Memory, StateError> {
    let path = folder.join(FILE);
    let text = match std::fs::read(&path) {
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => return Ok(Memory::default()),
        read => read.map_err(cannot("read", &path))?,
    };
    let stored = serde_json::from_slice(&text).map_err(|source| StateError::DamagedMemory { path, source })?;
    let Stored { founded, revision, epochs } = stored;
    Ok(Memory { founded, revision, epochs })
}

/// Durable when it returns.
pub fn write(folder: &Path, Memory { founded, revision, epochs }: Memory) -> Result<(), StateError> {
    let text = serde_json::to_vec(&Stored { founded, revision, epochs }).expect("numbers make JSON");
    Ok(replace(folder, FILE, &text)?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_was_written_is_read() {
        let folder = tempfile::tempdir().unwrap();
        assert_eq!(read(folder.path()).unwrap(), Memory::default());
        let memory = Memory { founded: 5, revision: Revision(7), epochs: BTreeMap::from([(AdapterId(3), Epoch(9))]) };
        write(folder.path(), memory.clone()).unwrap();
        assert_eq!(read(folder.path()).unwrap(), memory);
    }

    #[test]
    fn damage_is_named_and_kept() {
        let folder = tempfile::tempdir().unwrap();
        std::fs::write(folder.path().join(FILE), "{").unwrap();
        assert!(matches!(read(folder.path()), Err(StateError::DamagedMemory { .. })));
    }
}
