//! The mount options that the API accepts.

use std::str::FromStr;

use derive_more::Display;
use serde::{Deserialize, Serialize};

/// None of these grants a privilege, names a device or weakens `fsync`. A new one needs a compatibility level.
const ALLOWED: [&str; 7] = ["dirsync", "discard", "lazytime", "noatime", "nodiratime", "noexec", "sync"];

#[derive(Clone, Debug, Display, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(try_from = "String")]
pub struct MountOption(String);

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0:?} is not an allowed mount option; use {allowed}", allowed = ALLOWED.join(", "))]
pub struct MountOptionError(String);

impl MountOption {
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl TryFrom<String> for MountOption {
    type Error = MountOptionError;

    fn try_from(text: String) -> Result<Self, MountOptionError> {
        text.parse()
    }
}

impl FromStr for MountOption {
    type Err = MountOptionError;

    fn from_str(text: &str) -> Result<Self, MountOptionError> {
        let allowed = ALLOWED.into_iter().find(|option| option.eq_ignore_ascii_case(text.trim()));
        allowed.map(|option| Self(option.to_owned())).ok_or_else(|| MountOptionError(text.chars().take(64).collect()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_listed_options_are_accepted() {
        assert_eq!(" NoAtime".parse::<MountOption>().unwrap().as_str(), "noatime");
        for text in ["", "suid", "noatime,suid", "nobarrier", "journal_path=/dev/sda"] {
            assert!(text.parse::<MountOption>().is_err(), "{text}");
        }
    }
}
