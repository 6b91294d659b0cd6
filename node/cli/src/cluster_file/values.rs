//! Scalar values of the file, in the same syntax as the command-line options.

use std::fmt::{self, Display};
use std::str::FromStr;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use twinrail_proto::domain::{LunNumber, Name, QuorumGrace, QuorumGraceError, RestartLimit, Wwn};
use twinrail_proto::grpc::convert::DEFAULT_QUARANTINE_SECONDS;

use crate::bandwidth::Speed;
use crate::ip::{IpRange, Route};
use crate::spec::range;
use crate::text::parse_bytes;

/// Deserializes string values with `FromStr`, so that errors include the line number.
macro_rules! text_value {
    ($($name:ident $(<$parameter:ident>)?),*) => {$(
        impl$(<$parameter: FromStr<Err: Display>>)? TryFrom<String> for $name$(<$parameter>)? {
            type Error = String;
            fn try_from(text: String) -> Result<Self, String> {
                text.parse()
            }
        }
        impl$(<$parameter: Display>)? From<$name$(<$parameter>)?> for String {
            fn from(value: $name$(<$parameter>)?) -> String {
                value.to_string()
            }
        }
    )*};
}

text_value!(Range<I>, Mask, Size, Quarantine, IpRange, Route, Speed);

/// An inclusive range: `02:00:5e:00:00:00-02:00:5e:00:ff:ff`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, derive_more::Display)]
#[display("{_0}-{_1}")]
#[serde(try_from = "String", into = "String")]
#[serde(bound(serialize = "I: Display + Clone", deserialize = "I: FromStr<Err: Display>"))]
pub struct Range<I>(pub I, pub I);

impl<I: FromStr<Err: Display>> FromStr for Range<I> {
    type Err = String;
    fn from_str(text: &str) -> Result<Self, String> {
        let (first, last) = range(text)?;
        let read = |text: String| text.parse().map_err(|error: I::Err| error.to_string());
        Ok(Self(read(first)?, read(last)?))
    }
}

/// Maps a disk to a WWPN and LUN: `50:01:43:80:00:00:00:01,lun=0,disk=root`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, derive_more::Display)]
#[display("{wwpn},lun={lun},disk={disk}")]
#[serde(try_from = "String", into = "String")]
pub struct Mask {
    pub wwpn: Wwn,
    pub lun: LunNumber,
    pub disk: Name,
}

impl FromStr for Mask {
    type Err = String;
    fn from_str(text: &str) -> Result<Self, String> {
        let words = crate::commands::mask(text)?;
        let wwpn = words.wwpn.parse().map_err(|error| format!("{error}"))?;
        let lun = LunNumber::new(words.lun).map_err(|error| error.to_string())?;
        Ok(Self { wwpn, lun, disk: Name::new(words.disk).map_err(|error| error.to_string())? })
    }
}

/// A size in bytes, written in the largest unit that divides it: `10GiB`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct Size(pub u64);

impl FromStr for Size {
    type Err = String;
    fn from_str(text: &str) -> Result<Self, String> {
        parse_bytes(text).map(Self)
    }
}

impl Display for Size {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let units = [("TiB", 40), ("GiB", 30), ("MiB", 20), ("KiB", 10)];
        let whole = units.into_iter().find(|(_, shift)| self.0 > 0 && self.0.trailing_zeros() >= *shift);
        let (unit, shift) = whole.unwrap_or(("", 0));
        write!(f, "{}{unit}", self.0 >> shift)
    }
}

/// A block size in bytes. As in the API, 0 means the default.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "u32")]
pub struct Block(pub u32);

impl From<u32> for Block {
    fn from(octets: u32) -> Self {
        if octets == 0 { Self::default() } else { Self(octets) }
    }
}

impl Default for Block {
    fn default() -> Self {
        Self(512)
    }
}

/// Time before a released identity can be allocated again: `10m`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, derive_more::Display)]
#[display("{}", humantime::format_duration(*_0))]
#[serde(try_from = "String", into = "String")]
pub struct Quarantine(pub Duration);

impl Default for Quarantine {
    fn default() -> Self {
        Self(Duration::from_secs(DEFAULT_QUARANTINE_SECONDS))
    }
}

impl FromStr for Quarantine {
    type Err = String;
    fn from_str(text: &str) -> Result<Self, String> {
        humantime::parse_duration(text)
            .map(Self)
            .map_err(|error| format!("{text:?} is not a duration such as 10m: {error}"))
    }
}

/// The value of `quorum_grace`: `"7d"`, `"0"` or `0`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "toml::Value", into = "String")]
pub struct Grace(pub QuorumGrace);

impl TryFrom<toml::Value> for Grace {
    type Error = QuorumGraceError;
    fn try_from(value: toml::Value) -> Result<Self, QuorumGraceError> {
        value.as_str().map_or_else(|| value.to_string().parse(), str::parse).map(Self)
    }
}

impl From<Grace> for String {
    fn from(Grace(grace): Grace) -> Self {
        grace.to_string()
    }
}

/// The value of `max_restarts`. 0 means the default.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "u32")]
pub struct Restarts(pub RestartLimit);

impl TryFrom<u32> for Restarts {
    type Error = String;
    fn try_from(limit: u32) -> Result<Self, String> {
        limit.try_into().map(Self)
    }
}

/// `lun-reset` and `login`, as `--fence` takes them.
pub mod fence {
    use serde::de::Error;
    use serde::{Deserialize, Deserializer, Serializer};
    use twinrail_proto::domain::SanFence;

    pub fn serialize<S: Serializer>(fence: &SanFence, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(match fence {
            SanFence::LunReset => "lun-reset",
            SanFence::Login => "login",
        })
    }

    pub fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<SanFence, D::Error> {
        match String::deserialize(deserializer)?.as_str() {
            "lun-reset" => Ok(SanFence::LunReset),
            "login" => Ok(SanFence::Login),
            other => Err(D::Error::custom(format!("{other:?} is not a fence method; use \"lun-reset\" or \"login\""))),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn blocks_of_nothing_are_the_usual_ones() {
        assert_eq!([0, 512, 4096].map(Block::from), [512, 512, 4096].map(Block));
    }

    #[test]
    fn sizes_are_whole_in_their_unit() {
        for (octets, text) in [(0, "0"), (513, "513"), (10 << 30, "10GiB"), ((3 << 20) / 2, "1536KiB")] {
            assert_eq!(Size(octets).to_string(), text);
            assert_eq!(text.parse(), Ok(Size(octets)));
        }
    }
}
