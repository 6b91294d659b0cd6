//! Amounts of memory, as profiles declare them and servers reserve them.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};

const MIB: u64 = 1 << 20;
/// 1 PiB. The sum for any number of profiles that fit on a server cannot overflow.
const MAX_BYTES: u64 = 1 << 50;
const UNITS: [(&str, u32); 4] = [("TiB", 40), ("GiB", 30), ("MiB", 20), ("KiB", 10)];

/// Zero, or 1 MiB to 1 PiB. As text: `48GiB`. As in systemd, `48G` means the same.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct Memory(u64);

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum MemoryError {
    #[error("{0:?} is not an amount of memory; use a number with MiB, GiB or TiB, such as 48GiB")]
    Syntax(String),
    #[error("{0} bytes is out of range; use 0, or 1MiB to 1024TiB, such as 48GiB")]
    Range(u64),
}

impl Memory {
    pub const NONE: Self = Self(0);
    pub const GIB: Self = Self(1 << 30);

    pub fn bytes(self) -> u64 {
        self.0
    }

    pub fn is_none(&self) -> bool {
        *self == Self::NONE
    }

    /// For messages: `1.5 GiB`.
    pub fn roughly(bytes: u64) -> String {
        let (unit, shift) = UNITS.into_iter().find(|(_, shift)| bytes >> shift > 0).unwrap_or(("bytes", 0));
        let amount = format!("{:.1}", bytes as f64 / (1u64 << shift) as f64);
        format!("{} {unit}", amount.trim_end_matches(".0"))
    }
}

impl TryFrom<u64> for Memory {
    type Error = MemoryError;

    fn try_from(bytes: u64) -> Result<Self, MemoryError> {
        match bytes {
            0 | MIB..=MAX_BYTES => Ok(Self(bytes)),
            _ => Err(MemoryError::Range(bytes)),
        }
    }
}

impl FromStr for Memory {
    type Err = MemoryError;

    fn from_str(text: &str) -> Result<Self, MemoryError> {
        let syntax = || MemoryError::Syntax(text.chars().take(40).collect());
        let trimmed = text.trim();
        let (number, unit) = trimmed.split_at(trimmed.find(char::is_alphabetic).unwrap_or(trimmed.len()));
        let is_given = |name: &str| [name, &name[..2], &name[..1]].iter().any(|form| form.eq_ignore_ascii_case(unit));
        let shift = match unit {
            "" => 0,
            _ => UNITS.into_iter().find(|(name, _)| is_given(name)).ok_or_else(syntax)?.1,
        };
        let amount = number.trim().parse().ok().filter(|amount: &f64| *amount >= 0.0).ok_or_else(syntax)?;
        Self::try_from((amount * (1u64 << shift) as f64).ceil() as u64)
    }
}

/// Exact, in the largest unit that divides the amount.
impl fmt::Display for Memory {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let whole = UNITS.into_iter().find(|(_, shift)| self.0 > 0 && self.0.trailing_zeros() >= *shift);
        let (unit, shift) = whole.unwrap_or(("", 0));
        write!(f, "{}{unit}", self.0 >> shift)
    }
}

impl TryFrom<String> for Memory {
    type Error = MemoryError;

    fn try_from(text: String) -> Result<Self, MemoryError> {
        text.parse()
    }
}

impl From<Memory> for String {
    fn from(memory: Memory) -> Self {
        memory.to_string()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn usual_spellings_give_the_same_amount_or_an_error() {
        for text in ["1536MiB", "1.5GiB", " 1.5 gib ", "1.5G", "1536Mi", "1610612736"] {
            assert_eq!(text.parse::<Memory>().map(String::from).as_deref(), Ok("1536MiB"), "{text}");
        }
        for text in ["", "GiB", "48GB", "1,5GiB", "-1GiB", "1e3MiB", "inf", "4 Gö"] {
            assert!(matches!(text.parse::<Memory>(), Err(MemoryError::Syntax(_))), "{text}");
        }
        for text in ["48", "1023KiB", "1025TiB", "99999999999999999999TiB"] {
            assert!(matches!(text.parse::<Memory>(), Err(MemoryError::Range(_))), "{text}");
        }
    }

    #[test]
    fn the_text_keeps_every_byte() {
        for bytes in [0, MIB, MIB + 1, MAX_BYTES - 1, MAX_BYTES] {
            assert_eq!(Memory(bytes).to_string().parse(), Ok(Memory(bytes)));
        }
        assert_eq!([3 << 29, 48 << 30, 0].map(Memory::roughly), ["1.5 GiB", "48 GiB", "0 bytes"]);
    }
}
