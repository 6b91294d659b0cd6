use std::fmt;

use super::{SenseCode, number};

/// Sense data: why a command ended in CHECK CONDITION (SPC-4, clause 4.5). Reads and writes both forms; of descriptors and
/// bytes that are vendor specific it keeps nothing.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Sense {
    /// It is about an earlier command than the one it came with (SPC-4, 4.5.5).
    pub deferred: bool,
    pub key: SenseKey,
    pub code: SenseCode,
    /// Mostly the LBA or the offset at which it happened.
    pub information: Option<u64>,
    /// What the command's own clause puts there.
    pub command_specific: Option<u64>,
    /// The three bytes whose meaning the sense key gives: SENSE KEY SPECIFIC (SPC-4, 4.5.2.4), SKSV included.
    pub key_specific: Option<[u8; 3]>,
}

/// SPC-4, table 27.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[repr(u8)]
pub enum SenseKey {
    NoSense = 0x0,
    RecoveredError = 0x1,
    NotReady = 0x2,
    MediumError = 0x3,
    HardwareError = 0x4,
    IllegalRequest = 0x5,
    UnitAttention = 0x6,
    DataProtect = 0x7,
    BlankCheck = 0x8,
    VendorSpecific = 0x9,
    CopyAborted = 0xa,
    AbortedCommand = 0xb,
    Reserved = 0xc,
    VolumeOverflow = 0xd,
    Miscompare = 0xe,
    Completed = 0xf,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SenseError {
    #[error("the sense data is truncated after {0} bytes")]
    CutShort(usize),
    #[error("invalid response code {0:#04x} in sense data")]
    ResponseCode(u8),
}

const FIXED: u8 = 0x70;
const DESCRIPTORS: u8 = 0x72;
/// Added to either response code.
const DEFERRED: u8 = 0x01;
const VALID: u8 = 0x80;

/// Bytes of fixed form that we write: as far as SENSE KEY SPECIFIC (SPC-4, table 53).
const FIXED_LENGTH: usize = 18;

/// Types of descriptors, and how many bytes follow their first two (SPC-4, tables 30 to 33).
const INFORMATION: (u8, u8) = (0x00, 0x0a);
const COMMAND_SPECIFIC: (u8, u8) = (0x01, 0x0a);
const KEY_SPECIFIC: (u8, u8) = (0x02, 0x06);

impl Sense {
    pub const fn new(key: SenseKey, code: SenseCode) -> Self {
        Self { deferred: false, key, code, information: None, command_specific: None, key_specific: None }
    }

    pub const fn illegal_request(code: SenseCode) -> Self {
        Self::new(SenseKey::IllegalRequest, code)
    }

    pub const fn unit_attention(code: SenseCode) -> Self {
        Self::new(SenseKey::UnitAttention, code)
    }

    /// ILLEGAL REQUEST that points at the byte, and the highest bit in it, that is wrong: of the CDB, or of the
    /// parameters (SPC-4, 4.5.2.4.2).
    pub fn invalid_field(code: SenseCode, byte: usize, bit: Option<u8>) -> Self {
        let in_cdb = if code == SenseCode::INVALID_FIELD_IN_CDB { 0x40 } else { 0 };
        let bit = bit.map_or(0, |bit| 0x08 | bit & 0x07);
        let [high, low] = u16::try_from(byte).unwrap_or(u16::MAX).to_be_bytes();
        Self { key_specific: Some([VALID | in_cdb | bit, high, low]), ..Self::illegal_request(code) }
    }

    /// [`Sense::invalid_field`] for a field of the CDB.
    pub fn invalid_cdb(byte: usize, bit: Option<u8>) -> Self {
        Self::invalid_field(SenseCode::INVALID_FIELD_IN_CDB, byte, bit)
    }

    pub fn with_information(self, information: u64) -> Self {
        Self { information: Some(information), ..self }
    }

    /// Fixed form, 18 bytes (SPC-4, 4.5.3). INFORMATION and COMMAND-SPECIFIC above 32 bits have no room there and are
    /// left out, as the clause wants it.
    pub fn to_fixed(&self) -> [u8; FIXED_LENGTH] {
        let mut bytes = [0; FIXED_LENGTH];
        bytes[0] = FIXED | u8::from(self.deferred);
        bytes[2] = self.key as u8;
        bytes[7] = (FIXED_LENGTH - 8) as u8;
        bytes[12] = self.code.asc;
        bytes[13] = self.code.ascq;
        if let Some(information) = self.information.and_then(|it| u32::try_from(it).ok()) {
            bytes[0] |= VALID;
            bytes[3..7].copy_from_slice(&information.to_be_bytes());
        }
        if let Some(specific) = self.command_specific.and_then(|it| u32::try_from(it).ok()) {
            bytes[8..12].copy_from_slice(&specific.to_be_bytes());
        }
        bytes[15..18].copy_from_slice(&self.key_specific.unwrap_or_default());
        bytes
    }

    /// Descriptor form, up to 40 bytes (SPC-4, 4.5.2).
    pub fn to_descriptors(&self) -> Vec<u8> {
        let mut bytes = vec![DESCRIPTORS | u8::from(self.deferred), self.key as u8, self.code.asc, self.code.ascq];
        bytes.extend([0; 4]);
        let mut add = |(kind, length): (u8, u8), head: &[u8], content: &[u8]| {
            bytes.extend([kind, length]);
            bytes.extend(head);
            bytes.extend(content);
        };
        if let Some(information) = self.information {
            add(INFORMATION, &[VALID, 0], &information.to_be_bytes());
        }
        if let Some(specific) = self.command_specific {
            add(COMMAND_SPECIFIC, &[0, 0], &specific.to_be_bytes());
        }
        if let Some([first, second, third]) = self.key_specific {
            add(KEY_SPECIFIC, &[0, 0], &[first, second, third, 0]);
        }
        bytes[7] = (bytes.len() - 8) as u8;
        bytes
    }

    /// Either form. What an initiator's buffer cut off counts as absent.
    pub fn parse(bytes: &[u8]) -> Result<Self, SenseError> {
        let &[first, ..] = bytes else { return Err(SenseError::CutShort(0)) };
        let code = first & !VALID;
        match code & !DEFERRED {
            FIXED => Self::parse_fixed(bytes),
            DESCRIPTORS => Self::parse_descriptors(bytes),
            _ => Err(SenseError::ResponseCode(code)),
        }
    }

    fn parse_fixed(bytes: &[u8]) -> Result<Self, SenseError> {
        let &[first, _, key, ..] = bytes else { return Err(SenseError::CutShort(bytes.len())) };
        let end = bytes.get(7).map_or(bytes.len(), |&more| bytes.len().min(8 + usize::from(more)));
        let bytes = &bytes[..end];
        let byte = |index: usize| bytes.get(index).copied().unwrap_or(0);
        let field = |from: usize, to: usize| bytes.get(from..to);
        Ok(Self {
            deferred: first & DEFERRED != 0,
            key: SenseKey::from_bits(key),
            code: SenseCode { asc: byte(12), ascq: byte(13) },
            information: field(3, 7).filter(|_| first & VALID != 0).map(number),
            command_specific: field(8, 12).map(number).filter(|&it| it != 0),
            key_specific: field(15, 18).and_then(valid_key_specific),
        })
    }

    fn parse_descriptors(bytes: &[u8]) -> Result<Self, SenseError> {
        let &[first, key, asc, ascq, ..] = bytes else { return Err(SenseError::CutShort(bytes.len())) };
        let code = SenseCode { asc, ascq };
        let mut sense = Self { deferred: first & DEFERRED != 0, ..Self::new(SenseKey::from_bits(key), code) };
        let end = bytes.get(7).map_or(0, |&more| bytes.len().min(8 + usize::from(more)));
        let mut rest = bytes.get(8..end).unwrap_or_default();
        while let [kind, length, following @ ..] = rest {
            let Some((content, others)) = following.split_at_checked(usize::from(*length)) else { break };
            sense.take_descriptor((*kind, *length), content);
            rest = others;
        }
        Ok(sense)
    }

    /// One whose length is not its type's says nothing that can be trusted.
    fn take_descriptor(&mut self, descriptor: (u8, u8), content: &[u8]) {
        match descriptor {
            INFORMATION if content[0] & VALID != 0 => self.information = Some(number(&content[2..10])),
            COMMAND_SPECIFIC => self.command_specific = Some(number(&content[2..10])),
            KEY_SPECIFIC => self.key_specific = valid_key_specific(&content[2..5]),
            _ => {}
        }
    }
}

/// They count only with the bit SKSV.
fn valid_key_specific(bytes: &[u8]) -> Option<[u8; 3]> {
    bytes.try_into().ok().filter(|it: &[u8; 3]| it[0] & VALID != 0)
}

impl SenseKey {
    const ALL: [Self; 16] = [
        Self::NoSense,
        Self::RecoveredError,
        Self::NotReady,
        Self::MediumError,
        Self::HardwareError,
        Self::IllegalRequest,
        Self::UnitAttention,
        Self::DataProtect,
        Self::BlankCheck,
        Self::VendorSpecific,
        Self::CopyAborted,
        Self::AbortedCommand,
        Self::Reserved,
        Self::VolumeOverflow,
        Self::Miscompare,
        Self::Completed,
    ];

    /// Of the four lowest bits.
    pub fn from_bits(byte: u8) -> Self {
        Self::ALL[usize::from(byte & 0x0f)]
    }

    pub fn name(self) -> &'static str {
        match self {
            Self::NoSense => "NO SENSE",
            Self::RecoveredError => "RECOVERED ERROR",
            Self::NotReady => "NOT READY",
            Self::MediumError => "MEDIUM ERROR",
            Self::HardwareError => "HARDWARE ERROR",
            Self::IllegalRequest => "ILLEGAL REQUEST",
            Self::UnitAttention => "UNIT ATTENTION",
            Self::DataProtect => "DATA PROTECT",
            Self::BlankCheck => "BLANK CHECK",
            Self::VendorSpecific => "VENDOR SPECIFIC",
            Self::CopyAborted => "COPY ABORTED",
            Self::AbortedCommand => "ABORTED COMMAND",
            Self::Reserved => "RESERVED",
            Self::VolumeOverflow => "VOLUME OVERFLOW",
            Self::Miscompare => "MISCOMPARE",
            Self::Completed => "COMPLETED",
        }
    }
}

impl fmt::Display for Sense {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.key.name(), self.code)
    }
}
