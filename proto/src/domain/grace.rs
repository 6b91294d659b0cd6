//! The time for which a profile keeps its traffic after the directors have lost their quorum.

use std::fmt;
use std::str::FromStr;
use std::time::Duration;

use serde::{Deserialize, Serialize};

const UNITS: [(&str, u32); 4] = [("d", 86_400), ("h", 3_600), ("m", 60), ("s", 1)];

/// Whole seconds, up to [`Self::LONGEST`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(try_from = "u32")]
pub struct QuorumGrace(u32);

/// What profiles without a grace of their own inherit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ClusterGrace {
    pub grace: QuorumGrace,
    /// A grace delays a takeover while a director is unreachable, so profiles that ask for a spare do not inherit it.
    /// They do if the cluster cannot lose a director, because it then commits no takeover without that director anyway.
    pub includes_protected: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum QuorumGraceError {
    #[error("must be whole seconds, from 0 to 365 days")]
    OutOfRange,
    #[error("expected 0, or a time with a unit, such as 7d, 12h or 90s")]
    Malformed,
}

impl QuorumGrace {
    /// Traffic stops with the lease.
    pub const NONE: Self = Self(0);
    /// Outlasts a long weekend and the delivery of a spare part.
    pub const DEFAULT: Self = Self(7 * 86_400);
    pub const LONGEST: Self = Self(365 * 86_400);

    pub fn duration(self) -> Duration {
        Duration::from_secs(self.0.into())
    }

    pub fn is_none(self) -> bool {
        self == Self::NONE
    }
}

impl TryFrom<u32> for QuorumGrace {
    type Error = QuorumGraceError;

    fn try_from(seconds: u32) -> Result<Self, Self::Error> {
        if seconds <= Self::LONGEST.0 { Ok(Self(seconds)) } else { Err(QuorumGraceError::OutOfRange) }
    }
}

impl TryFrom<Duration> for QuorumGrace {
    type Error = QuorumGraceError;

    fn try_from(duration: Duration) -> Result<Self, Self::Error> {
        let seconds = u32::try_from(duration.as_secs()).ok().filter(|_| duration.subsec_nanos() == 0);
        seconds.ok_or(QuorumGraceError::OutOfRange)?.try_into()
    }
}

impl FromStr for QuorumGrace {
    type Err = QuorumGraceError;

    /// Accepts the same durations as the other options, such as `7d`, `1week` or `1h 30m`.
    fn from_str(text: &str) -> Result<Self, Self::Err> {
        match text.trim() {
            "0" => Ok(Self::NONE),
            text => humantime::parse_duration(text).map_err(|_| QuorumGraceError::Malformed)?.try_into(),
        }
    }
}

impl fmt::Display for QuorumGrace {
    /// Uses the largest unit that is exact.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match UNITS.iter().find(|(_, seconds)| !self.is_none() && self.0.is_multiple_of(*seconds)) {
            Some((unit, seconds)) => write!(f, "{}{unit}", self.0 / seconds),
            None => f.write_str("0"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_grace_is_read_as_people_type_it_and_printed_in_a_form_that_is_read_again() {
        for (typed, printed) in [("0", "0"), ("0s", "0"), (" 1week ", "7d"), ("1h 30m", "90m"), ("365days", "365d")] {
            let grace: QuorumGrace = typed.parse().unwrap();
            assert_eq!(grace.to_string(), printed);
            assert_eq!(printed.parse(), Ok(grace));
        }
    }

    #[test]
    fn errors_name_the_cause() {
        for text in ["", "7", "-1d", "forever"] {
            assert_eq!(text.parse::<QuorumGrace>(), Err(QuorumGraceError::Malformed), "{text}");
        }
        for text in ["366d", "1500ms", "200years"] {
            assert_eq!(text.parse::<QuorumGrace>(), Err(QuorumGraceError::OutOfRange), "{text}");
        }
    }
}
