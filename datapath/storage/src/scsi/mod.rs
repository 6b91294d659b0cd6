//! The SCSI types that vHBAs, rails and SANs share: SAM-5 (commands, LUNs, status, task management), SPC-4 and SBC-3
//! (CDBs, sense data). No I/O, and no input causes a panic.
//!
//! ```text
//!   initiator ── Command { lun, cdb, attribute, data_out, data_in_length } ──▶ device server
//!             ◀── Response { status, sense, data_in, residual } ──────────────
//!             ── TaskManagement { lun, function } ──▶      ◀── TaskAnswer ────
//! ```
//!
//! [`replay`] decides which commands may be sent again when their outcome is unknown.

mod build;
mod cdb;
mod command;
pub(crate) mod designators;
mod lun;
mod opcode;
pub mod replay;
mod sense;
mod sense_code;
mod status;
mod task_management;

pub use cdb::{Cdb, CdbError, Transfer};
pub use command::{Command, Response};
pub use lun::{Lun, LunError};
pub use opcode::Opcode;
pub use sense::{Sense, SenseError, SenseKey};
pub use sense_code::SenseCode;
pub use status::{Status, UnknownStatus};
pub use task_management::TaskManagement;
pub use twinrail_proto::rail::command::{Residual, TaskAnswer, TaskAttribute, TaskFunction};

/// The number that big-endian bytes spell; at most eight of them.
pub(crate) fn number(bytes: &[u8]) -> u64 {
    debug_assert!(bytes.len() <= 8);
    bytes.iter().fold(0, |number, &byte| number << 8 | u64::from(byte))
}
