//! The PDUs of iSCSI (RFC 7143, section 11), without I/O and without state.
//!
//! ```text
//!   ┌────────────────┬─────────┬────────────────┬──────────────┬───────────┬─────────────┐
//!   │ header, 48     │ AHS     │ header digest  │ data segment │ pad to 4  │ data digest │
//!   │ bytes         │ skipped │ if negotiated  │              │ if data   │ if data     │
//!   └────────────────┴─────────┴────────────────┴──────────────┴───────────┴─────────────┘
//! ```
//!
//! [`FromInitiator`] and [`FromTarget`] are the decoded headers; [`Header`] is the 48 bytes; [`digest`] computes
//! CRC32C. The reader decides where the data segment goes. Numbers are big-endian on the wire, digests little-endian.

pub mod digest;
mod from_initiator;
mod from_target;
mod header;
mod serial;

pub use from_initiator::{
    DataOut, FromInitiator, InitiatorNumbers, LoginRequest, LogoutRequest, NopOut, ScsiCommand, TaskManagementRequest,
    TextRequest,
};
pub use from_target::{
    AsyncMessage, DataIn, FromTarget, LoginResponse, LogoutResponse, NopIn, ReadyToTransfer, Reject, Residual,
    ScsiResponse, TargetNumbers, TaskManagementResponse, TextResponse,
};
use header::{CONTINUES, LAST, bit};
pub use header::{HEADER_LENGTH, Header, LARGEST_SEGMENT};
pub use serial::Serial;

/// The tag that names no task (RFC 7143, 11.2.1.8), and no transfer.
pub const NO_TAG: u32 = u32::MAX;

/// A stage of the login (RFC 7143, 11.12.3).
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Stage {
    Security = 0,
    Operational = 1,
    FullFeature = 3,
}

/// What of a PDU cannot be so.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum PduError {
    #[error("the opcode {0:#04x} is not valid in this direction")]
    Opcode(u8),
    #[error("{pdu}: {field} is {value:#x}; {must}")]
    Field { pdu: &'static str, field: &'static str, value: u32, must: &'static str },
    #[error("DataSegmentLength is {length}; the negotiated maximum is {limit}")]
    DataSegmentLength { length: u32, limit: u32 },
    #[error("header digest mismatch: received {said:#010x}, computed {counted:#010x}")]
    HeaderDigest { said: u32, counted: u32 },
    #[error("data digest mismatch: received {said:#010x}, computed {counted:#010x}")]
    DataDigest { said: u32, counted: u32 },
}

/// The bytes after a data segment that fill it to whole words (RFC 7143, 11.2.3).
pub fn padding(length: usize) -> usize {
    length.wrapping_neg() & 3
}

/// The second byte of a Login Request and of a Login Response.
fn login_flags(transit: bool, continues: bool, stage: Stage, next_stage: Stage) -> u8 {
    bit(transit, LAST | next_stage as u8) | bit(continues, CONTINUES) | (stage as u8) << 2
}

impl Stage {
    fn parse(pdu: &'static str, field: &'static str, code: u8) -> Result<Self, PduError> {
        match code {
            0 => Ok(Self::Security),
            1 => Ok(Self::Operational),
            3 => Ok(Self::FullFeature),
            _ => Err(PduError::Field { pdu, field, value: code.into(), must: "stages are 0, 1 and 3" }),
        }
    }
}

#[cfg(test)]
mod tests;
