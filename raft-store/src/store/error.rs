//! Errors of the store and its disk.

use std::io;
use std::path::{Path, PathBuf};

use twinrail_proto::domain::{DirectorId, Revision};

use crate::packed;

/// An error names the operation and the place, and keeps its source. None of them is deterministic: a director that
/// meets one stops, because the others did not meet it.
#[derive(Debug, thiserror::Error)]
pub enum StoreError {
    #[error("cannot {operation} at {path}: {source}")]
    Io { operation: &'static str, path: PathBuf, source: io::Error },

    #[error("the store in {path} is in use by another process; stop that process, or use a different `data_dir`")]
    InUse { path: PathBuf },

    #[error("recovery of the store in {path} was interrupted; run `twinrail cluster recover` again")]
    HalfRecovered { path: PathBuf },

    #[error("director {director} is not a cluster member according to the store in {path}; use the store of a member")]
    Unlisted { path: PathBuf, director: DirectorId },

    #[error("there is no cluster state in {path}")]
    Empty { path: PathBuf },

    #[error(
        "cannot open the store in {path}: the disk is full. No data was changed or lost; free {missing} more bytes and \
         restart"
    )]
    NoSpace { path: PathBuf, missing: u64 },

    /// Never repaired by itself: what is missing may have been acknowledged.
    #[error(
        "the store in {path} is damaged: {what}. It is not repaired automatically, because acknowledged changes may \
         be missing. To recover, run `twinrail director remove`, move the directory {path} away, and join again under \
         a new id as a new voter: run `twinrail director add`, start the director with that id and `join = true`, and \
         set its uplinks again (`twinrail lan update --uplink`). See docs/how-to/recovery.md"
    )]
    Damaged { what: String, path: PathBuf },

    #[error(
        "the store in {path} belongs to cluster '{found}', not to '{wanted}'; check `cluster` in the configuration, or \
         use an empty `data_dir` for a new director"
    )]
    OtherCluster { path: PathBuf, found: String, wanted: String },

    #[error(
        "the store in {path} belongs to director {found}, not to director {wanted}; check `id` in the configuration, \
         or use an empty `data_dir` for a new director"
    )]
    OtherDirector { path: PathBuf, found: DirectorId, wanted: DirectorId },

    #[error(
        "the store in {path} has format {found}, but this version supports formats up to {known}; upgrade Twinrail"
    )]
    NewerFormat { path: PathBuf, found: u8, known: u8 },

    #[error("cannot encode {what}: {source}")]
    Encode { what: &'static str, source: packed::EncodeError },

    #[error(
        "cannot decode the command in log entry {revision}: {source}; if other directors run a newer version, upgrade \
         this director"
    )]
    Unreadable { revision: Revision, source: packed::DecodeError },

    #[error("a record of {length} bytes is longer than the limit of {limit}")]
    RecordTooLong { length: usize, limit: usize },

    #[error("the received snapshot is unusable: {what}")]
    BadSnapshot { what: String },

    #[error("cannot append log entries at index {from}: the next index is {next}")]
    Gap { from: u64, next: u64 },

    /// After a failed write nobody knows what is on the disk: nothing more is written until the store is opened again.
    #[error("the store rejects writes because an earlier write failed: {first}")]
    Stopped { first: String },

    #[error("the store is closed")]
    Closed,

    /// A programming error: what was applied left a state that must not be.
    #[error("the state after revision {revision} breaks its invariants: {violations}")]
    InvariantsBroken { revision: Revision, violations: String },

    #[error("cannot start the flusher thread: {0}")]
    Thread(#[source] io::Error),
}

impl StoreError {
    pub(super) fn damaged(path: &Path, what: impl Into<String>) -> Self {
        Self::Damaged { what: what.into(), path: path.to_owned() }
    }
}

impl From<StoreError> for io::Error {
    fn from(error: StoreError) -> Self {
        Self::other(error)
    }
}
