//! The NBD export: its engine by golden bytes and by properties, its server by a client of ours and by real peers.

mod golden;
mod loans;
pub mod peers;
mod properties;
mod refusals;
mod scsi_disk;
mod serving;
pub mod support;
mod translating;
