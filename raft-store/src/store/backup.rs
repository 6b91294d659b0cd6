//! A backup: the whole state in one file, from which one director can restore the cluster.
//!
//! ```text
//!   twinrail backup of cluster lab at revision 4711 ⏎      for people
//!   a snapshot, as directors send it to each other          with its format and its checksum
//! ```

use std::collections::BTreeMap;
use std::path::Path;

use openraft::LogIdOptionExt;
use twinrail_proto::domain::{Director, Name, Revision, UnixMillis};

use super::disk::Disk;
use super::snapshot::{self, Image};
use super::state_machine::{Machine, StateView};
use super::survivor::{Fresh, Survivor, holds_a_cluster, replace, replace_by};
use super::{Identity, StoreError};

const TITLE: &[u8] = b"twinrail backup of cluster ";

#[derive(Debug, thiserror::Error)]
pub enum BackupError {
    #[error("the file is not a backup of a Twinrail cluster")]
    NotOne,
    #[error("the backup is damaged: {what}; use another backup")]
    Damaged { what: String },
    #[error("the backup belongs to cluster '{found}', but the configuration specifies '{wanted}'")]
    OtherCluster { found: String, wanted: String },
    #[error("director {wanted} was not in the cluster when the backup was taken; restore it on {listed}")]
    Unlisted { wanted: String, listed: String },
    #[error("{path} already contains cluster state; move that directory away first")]
    Occupied { path: String },
    #[error(transparent)]
    Store(#[from] StoreError),
}

/// A backup that was read whole.
pub struct Backup {
    image: Image,
}

/// What came of it.
#[derive(Debug)]
pub struct Restored {
    pub revision: Revision,
    /// How many identities of each pool rest, since they may have been given away after the backup.
    pub resting: BTreeMap<Name, usize>,
}

impl StateView {
    /// All that this director has applied. Takes as long as a snapshot.
    pub fn backup(&self) -> Result<Vec<u8>, StoreError> {
        let machine = self.copy();
        let (cluster, Revision(revision)) = (machine.state.cluster().unwrap_or_default(), machine.state.revision());
        let mut file = [TITLE, format!("{cluster} at revision {revision}\n").as_bytes()].concat();
        file.extend(snapshot::encode(&machine.meta(), &machine.state)?);
        Ok(file)
    }
}

impl Backup {
    pub fn read(file: &[u8]) -> Result<Self, BackupError> {
        let title = file.iter().take(1_000).position(|&byte| byte == b'\n').filter(|_| file.starts_with(TITLE));
        if title.is_none() && (TITLE.starts_with(file) || file.starts_with(TITLE)) {
            return Err(BackupError::Damaged { what: "it is empty or its header is truncated".to_owned() });
        }
        let title = title.ok_or(BackupError::NotOne)?;
        let image = snapshot::decode_received(&file[title + 1..]).map_err(|error| match error {
            StoreError::BadSnapshot { what } => BackupError::Damaged { what },
            other => BackupError::Store(other),
        })?;
        Ok(Self { image })
    }

    pub fn revision(&self) -> Revision {
        self.image.state.revision()
    }

    /// The newest time of a change that is in it.
    pub fn last_at(&self) -> UnixMillis {
        self.image.state.last_at()
    }

    pub fn directors(&self) -> impl Iterator<Item = &Director> {
        self.image.state.directors().values().map(|it| &it.value)
    }

    /// The API tokens that a restore makes valid, as `USER/TOKEN`.
    pub fn api_tokens(&self, now: UnixMillis) -> Vec<String> {
        let mut names = Vec::new();
        for (user, found) in self.image.state.users() {
            let valid = found.value.tokens.iter().filter(|(_, token)| now < token.expires);
            names.extend(valid.map(|(name, _)| format!("{user}/{name}")));
        }
        names
    }

    /// See [`Known::with_grace`](super::Known::with_grace).
    pub fn others_with_grace(&self, identity: &Identity) -> Vec<Name> {
        self.image.state.others_with_grace(identity.director)
    }

    /// Whether it can be made the store of that director there. Blocks.
    pub fn fits(&self, path: &Path, identity: &Identity) -> Result<(), BackupError> {
        self.check(identity)?;
        match holds_a_cluster(path)? {
            true => Err(BackupError::Occupied { path: path.display().to_string() }),
            false => Ok(()),
        }
    }

    /// Makes it the store of a director that has none, which is a cluster of its own then. Blocks.
    pub fn restore(self, path: &Path, identity: &Identity, now: UnixMillis) -> Result<Restored, BackupError> {
        self.fits(path, identity)?;
        let (machine, term, resting) = self.prepare(identity, now);
        let survivor = replace(path, machine, identity, term, now)?;
        Ok(Restored { revision: survivor.revision, resting })
    }

    /// Replaces the store of a stopped director of this cluster by the backup. None: the store has changes by people
    /// that the backup lacks. Blocks.
    pub fn adopt(&self, path: &Path) -> Result<Option<Survivor>, StoreError> {
        replace_by(path, &self.image)
    }

    /// The same as [`Self::restore`], on a disk that may be another one than a directory, and is empty.
    pub fn restore_on(self, disk: &dyn Disk, identity: &Identity, now: UnixMillis) -> Result<(), BackupError> {
        self.check(identity)?;
        let (machine, term, _) = self.prepare(identity, now);
        Ok(Fresh::alone(disk.location(), machine, identity, term, now)?.write(disk)?)
    }

    fn check(&self, identity: &Identity) -> Result<(), BackupError> {
        let found = self.image.state.cluster().unwrap_or_default();
        if found != identity.cluster {
            return Err(BackupError::OtherCluster { found: found.to_owned(), wanted: identity.cluster.clone() });
        }
        if !self.directors().any(|it| it.id == identity.director) {
            let listed: Vec<String> = self.directors().map(|it| format!("{} (id {})", it.name, it.id)).collect();
            return Err(BackupError::Unlisted { wanted: identity.director.to_string(), listed: listed.join(" or ") });
        }
        Ok(())
    }

    /// The state with its term, and how many identities of each pool rest in it.
    fn prepare(self, identity: &Identity, now: UnixMillis) -> (Machine, u64, BTreeMap<Name, usize>) {
        let term = self.image.meta.last_log_id.map_or(0, |it| it.committed_leader_id().term);
        let mut machine = Machine::from(self.image);
        debug_assert!(machine.last_applied.index().is_some());
        let resting = machine.state.rest_what_comes_next(now);
        machine.state.forget_ca_rotation();
        machine.state.confirm_others_off(identity.director);
        (machine, term, resting)
    }
}
