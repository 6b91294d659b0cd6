//! The record that names the store's owner. It is written once, at creation, and so also proves that the store was
//! created: a store with other records but without this one is damaged, not new.

use serde::{Deserialize, Serialize};
use twinrail_proto::domain::DirectorId;

use super::disk::Disk;
use super::{StoreError, keys, record};

/// What the caller says of itself, and what the store then says of itself.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Identity {
    pub cluster: String,
    pub director: DirectorId,
    /// Random, drawn by the caller, kept from the first open on. The replicated state remembers which store claimed a
    /// director's id, so that an empty or a second store under the same id is noticed.
    pub store_id: String,
}

pub fn recorded(disk: &dyn Disk) -> Result<Option<Identity>, StoreError> {
    record::get(disk, "the identity record", keys::IDENTITY)
}

/// Answers the identity that is recorded: the store id of `wanted` counts only for a new store.
pub fn claim(disk: &dyn Disk, wanted: Identity) -> Result<Identity, StoreError> {
    let path = || disk.location().to_owned();
    let Some(found) = recorded(disk)? else { return format(disk, wanted) };
    if found.cluster != wanted.cluster {
        return Err(StoreError::OtherCluster { path: path(), found: found.cluster, wanted: wanted.cluster });
    }
    if found.director != wanted.director {
        return Err(StoreError::OtherDirector { path: path(), found: found.director, wanted: wanted.director });
    }
    Ok(found)
}

fn format(disk: &dyn Disk, identity: Identity) -> Result<Identity, StoreError> {
    let used = !disk.range(&[], keys::END, 1)?.is_empty() || !disk.file_names()?.is_empty();
    if used {
        let what = "it contains data, but its identity record is missing";
        return Err(StoreError::damaged(disk.location(), what));
    }
    disk.commit(vec![record::put("the identity record", keys::IDENTITY, &identity)?])?;
    Ok(identity)
}
