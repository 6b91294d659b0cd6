use std::io;
use std::path::PathBuf;

use twinrail_proto::domain::Wwn;

/// Why a SAN of files could not be opened or changed.
#[derive(Debug, thiserror::Error)]
pub enum FileSanError {
    #[error("could not {operation} {path:?}")]
    File { operation: &'static str, path: PathBuf, source: io::Error },
    #[error("{0:?} is in use by another process; a file-backed SAN cannot be shared")]
    InUse(PathBuf),
    #[error(
        "{path:?} has {found} bytes, more than the configured {wanted}; truncating it would lose data, \
         so increase the disk's size"
    )]
    Larger { path: PathBuf, found: u64, wanted: u64 },
    #[error("the disk {name:?} cannot have {bytes} bytes in blocks of {block_length}: {reason}")]
    Geometry { name: String, bytes: u64, block_length: u32, reason: &'static str },
    #[error("the disk name {0:?} must have 1 to 64 printable ASCII characters")]
    Name(String),
    #[error("two disks are named {0:?}")]
    SameName(String),
    #[error("the LUN mask of {wwpn} refers to the unknown disk {name:?}")]
    UnknownDisk { wwpn: Wwn, name: String },
    #[error("the LUN mask of {wwpn} has {luns} LUNs; the maximum is {limit}")]
    TooManyLuns { wwpn: Wwn, luns: usize, limit: usize },
    #[error("the LUN mask of {wwpn} contains LUN {lun}; the maximum is 16383")]
    Lun { wwpn: Wwn, lun: u16 },
    /// To go on without them could let two initiators write that had been kept apart.
    #[error("the persistent reservation file {path:?} is corrupt: {reason}")]
    DamagedReservations { path: PathBuf, reason: &'static str },
    #[error("could not start the I/O thread for disk {name:?}")]
    Thread { name: String, source: io::Error },
}
