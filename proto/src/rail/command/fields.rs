//! Fields of a body, one after the other, big-endian.

use super::CommandError;

/// Takes fields from the front of a body.
pub(super) struct Reader<'a> {
    rest: &'a [u8],
}

impl<'a> Reader<'a> {
    pub fn new(body: &'a [u8]) -> Self {
        Self { rest: body }
    }

    pub fn bytes(&mut self, field: &'static str, length: usize) -> Result<&'a [u8], CommandError> {
        let cut = CommandError::CutShort { field, needs: length, has: self.rest.len() };
        let (taken, rest) = self.rest.split_at_checked(length).ok_or(cut)?;
        self.rest = rest;
        Ok(taken)
    }

    pub fn array<const N: usize>(&mut self, field: &'static str) -> Result<[u8; N], CommandError> {
        let mut array = [0; N];
        array.copy_from_slice(self.bytes(field, N)?);
        Ok(array)
    }

    pub fn u8(&mut self, field: &'static str) -> Result<u8, CommandError> {
        self.array::<1>(field).map(|[byte]| byte)
    }

    pub fn u16(&mut self, field: &'static str) -> Result<u16, CommandError> {
        self.array(field).map(u16::from_be_bytes)
    }

    pub fn u32(&mut self, field: &'static str) -> Result<u32, CommandError> {
        self.array(field).map(u32::from_be_bytes)
    }

    pub fn u64(&mut self, field: &'static str) -> Result<u64, CommandError> {
        self.array(field).map(u64::from_be_bytes)
    }

    /// A byte that stands for a variant of `T`.
    pub fn variant<T: TryFrom<u8>>(&mut self, field: &'static str) -> Result<T, CommandError> {
        let byte = self.u8(field)?;
        T::try_from(byte).map_err(|_| CommandError::Unknown { field, value: byte.into() })
    }

    /// A number that counts from 1.
    pub fn counter(&mut self, field: &'static str) -> Result<u64, CommandError> {
        match self.u64(field)? {
            0 => Err(CommandError::Unknown { field, value: 0 }),
            number => Ok(number),
        }
    }

    /// Bytes that have no meaning in this version.
    pub fn skip(&mut self, length: usize) -> Result<(), CommandError> {
        self.bytes("the reserved field", length).map(drop)
    }

    /// A body ends with its last field.
    pub fn end(self, field: &'static str, whole: usize) -> Result<(), CommandError> {
        match self.rest.len() {
            0 => Ok(()),
            more => Err(CommandError::LyingLength { field, says: whole, has: whole - more }),
        }
    }
}

/// The number in `field`, if the limit allows it.
pub(super) fn at_most(field: &'static str, says: u64, most: u64) -> Result<u64, CommandError> {
    if says > most { Err(CommandError::TooLarge { field, says, most }) } else { Ok(says) }
}

/// The number in `field`, if it is large enough.
pub(super) fn at_least(field: &'static str, says: u64, least: u64) -> Result<u64, CommandError> {
    if says < least { Err(CommandError::TooSmall { field, says, least }) } else { Ok(says) }
}
