//! The storage tests, in one program so that they link only once. Run a single module with
//! `cargo test --workspace --test storage MODULE::`.

mod chaos_san;
mod commands;
mod disks;
mod file_san;
#[cfg(feature = "verbs")]
mod infiniband;
mod iscsi;
mod nbd;
#[cfg(feature = "verbs")]
mod rdma;
mod scsi;
mod streams;
mod support;
