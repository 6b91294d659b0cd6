//! The encoding of values on disk, in the log and between directors: MessagePack with named fields. So older records
//! stay readable when a field is added, and neighbouring builds understand each other.
//!
//! `rmp_serde` writes; our own reader reads only what the type requests. The reader of `rmp_serde` accepts any input,
//! so all of it is compiled again for each type, which costs a third of this crate's code and build time.

mod reader;

use serde::{Deserialize, Serialize};

pub use reader::DecodeError;
pub use rmp_serde::encode::Error as EncodeError;

pub fn encode<T: Serialize + ?Sized>(value: &T) -> Result<Vec<u8>, EncodeError> {
    let mut bytes = Vec::new();
    encode_into(&mut bytes, value)?;
    Ok(bytes)
}

/// Appends the value.
pub fn encode_into<T: Serialize + ?Sized>(bytes: &mut Vec<u8>, value: &T) -> Result<(), EncodeError> {
    rmp_serde::encode::write_named(bytes, value)
}

/// Reads one value; what comes after it is left alone.
pub fn decode<'de, T: Deserialize<'de>>(bytes: &'de [u8]) -> Result<T, DecodeError> {
    T::deserialize(&mut reader::Reader::new(bytes))
}

#[cfg(test)]
mod tests;
