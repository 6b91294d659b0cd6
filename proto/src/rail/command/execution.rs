use super::fields::{Reader, at_most};
use super::{CommandError, CommandNumber, MAX_CDB, MAX_DATA, MAX_SENSE, Residual, TaskAttribute};

/// A SCSI command. Its Data-Out buffer is the message's data.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Command {
    pub number: CommandNumber,
    /// SAM-5, clause 4.7.
    pub lun: [u8; 8],
    /// The CDB, padded with zeros, and how long it is (SPC-4, 4.3).
    pub cdb: [u8; MAX_CDB],
    pub cdb_length: u8,
    pub attribute: TaskAttribute,
    /// Bytes of the Data-In buffer: the most that the agent takes in return.
    pub data_in_length: u32,
    /// Bytes of the Data-Out buffer: as long as the message's data.
    pub data_out_length: u32,
}

/// How a command ended. What came from the device is the message's data.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Answer {
    pub number: CommandNumber,
    /// SAM-5, table 42.
    pub status: u8,
    pub residual: Residual,
    /// Sense data as the SAN gave it, either form (SPC-4, 4.5); may be empty.
    pub sense: Vec<u8>,
    /// Bytes of the message's data.
    pub data_in_length: u32,
}

impl Command {
    /// What it takes of the credit in bytes.
    pub fn cost(&self) -> u64 {
        u64::from(self.data_in_length) + u64::from(self.data_out_length)
    }

    pub(super) fn write(&self, into: &mut Vec<u8>) {
        let Self { number, lun, cdb, cdb_length, attribute, data_in_length, data_out_length: _ } = self;
        into.extend(number.0.to_be_bytes());
        into.extend(lun);
        into.extend(cdb);
        into.extend([*attribute as u8, *cdb_length, 0, 0]);
        into.extend(data_in_length.to_be_bytes());
    }

    pub(super) fn parse(fields: &mut Reader<'_>, data_length: usize) -> Result<Self, CommandError> {
        let number = CommandNumber(fields.counter("the command's number")?);
        let (lun, cdb) = (fields.array("the LUN")?, fields.array("the CDB")?);
        let attribute = fields.variant("the task attribute")?;
        let cdb_length = fields.u8("the CDB's length")?;
        if !matches!(cdb_length, 6 | 10 | 12 | 16) {
            return Err(CommandError::Unknown { field: "the CDB's length", value: cdb_length.into() });
        }
        fields.skip(2)?;
        let field = "the expected data-in length";
        let data_in_length = at_most(field, fields.u32(field)?.into(), MAX_DATA.into())? as u32;
        let data_out_length = data_length as u32;
        Ok(Self { number, lun, cdb, cdb_length, attribute, data_in_length, data_out_length })
    }
}

impl Answer {
    pub(super) fn write(&self, into: &mut Vec<u8>) {
        let Self { number, status, residual, sense, data_in_length: _ } = self;
        let (kind, bytes) = match *residual {
            Residual::Exact => (0, 0),
            Residual::Underflow(bytes) => (1, bytes),
            Residual::Overflow(bytes) => (2, bytes),
        };
        into.extend(number.0.to_be_bytes());
        into.extend(bytes.to_be_bytes());
        into.extend([kind, *status, sense.len() as u8, 0]);
        into.extend(sense);
    }

    pub(super) fn parse(fields: &mut Reader<'_>, data_length: usize) -> Result<Self, CommandError> {
        let number = CommandNumber(fields.counter("the answer's number")?);
        let bytes = fields.u32("the residual")?;
        let residual = match (fields.u8("the residual's kind")?, bytes) {
            (0, 0) => Residual::Exact,
            (1, bytes) => Residual::Underflow(bytes),
            (2, bytes) => Residual::Overflow(bytes),
            (0, bytes) => return Err(CommandError::Unknown { field: "an exact residual", value: bytes.into() }),
            (kind, _) => return Err(CommandError::Unknown { field: "the residual's kind", value: kind.into() }),
        };
        let status = fields.u8("the status")?;
        let length = at_most("the sense's length", fields.u8("the sense's length")?.into(), MAX_SENSE as u64)?;
        fields.skip(1)?;
        let sense = fields.bytes("the sense", length as usize)?.to_vec();
        Ok(Self { number, status, residual, sense, data_in_length: data_length as u32 })
    }
}
