//! The consistency checker: a disk must keep acknowledged writes while its path changes again and again.
//!
//! ```text
//!              seed
//!        ┌──────┴───────┐
//!      Load           faults ──▶ lab: takeovers of the disk's home
//!   48 in flight         │
//!        │               └── the epoch, which goes into what is written
//!      Disk: an NBD export, a block device, or one in memory that misbehaves
//!        │
//!      Model: what each block may hold        Verdict: stale, lost, torn, errors, gaps
//! ```
//!
//! [`model`] is pure and decides; [`load`] draws commands and keeps them in flight; [`disk`] receives them. The disk is
//! a real export or, in tests, an in-memory disk with a fault that the model must find.

pub mod check;
mod device;
pub mod disk;
pub mod faults;
pub mod gaps;
pub mod load;
pub mod nbd;
pub mod running;
pub mod verdict;
pub mod without_quorum;

pub use twinrail_storage::verify::{block, model};

#[cfg(test)]
mod mutations;
