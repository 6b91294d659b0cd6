//! The disks of servers: SCSI commands from a server's vHBA, through its home director, to an array in the SAN.
//!
//! ```text
//!   server                                             director
//!   program ─▶ nbd ─▶ disks ─▶ commands (initiator) ══ rail A/B ══▶ commands (target) ─▶ san ─▶ array
//! ```
//!
//! * [`scsi`] has the types of vHBAs and SANs. vHBAs log in through [`san`], and [`commands`] carries SCSI commands
//!   there from servers. A server's programs attach disks through [`nbd`], [`fuse`] or [`tcmu`]; [`disks`] joins
//!   these there.
//! * [`verify`] checks a disk's contents through takeovers.
//! * Nothing here touches frames. Time, priorities and rails over RDMA come from [`twinrail_datapath`].

pub mod batching;
pub mod block;
mod buffer;
pub mod commands;
pub mod disks;
pub mod fuse;
pub mod nbd;
pub mod polling;
pub mod san;
pub mod scsi;
pub mod tcmu;
pub mod translate;
pub mod verify;

use std::sync::{Mutex, MutexGuard, PoisonError};

/// Whether this build has the feature `testing`. Packages are built without it.
pub const IS_TEST_BUILD: bool = cfg!(feature = "testing");

/// Locks a mutex, also one whose former holder has panicked.
fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
