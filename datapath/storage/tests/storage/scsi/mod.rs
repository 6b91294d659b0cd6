//! The SCSI types, checked against tables from the standards.

mod cdbs;
mod replays;
mod senses;
