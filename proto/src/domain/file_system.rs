//! The file systems with which a mount may format a blank LUN.

use std::str::FromStr;

use derive_more::Display;
use serde::{Deserialize, Serialize};

/// Both have a journal, so a spare can mount them without `fsck`. A new one needs a compatibility level.
#[derive(Clone, Copy, Debug, Display, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase", try_from = "String")]
pub enum FileSystemType {
    #[display("ext4")]
    Ext4,
    #[display("xfs")]
    Xfs,
}

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("cannot format a disk as {0:?}; use ext4 or xfs")]
pub struct FileSystemTypeError(String);

impl FromStr for FileSystemType {
    type Err = FileSystemTypeError;

    fn from_str(text: &str) -> Result<Self, FileSystemTypeError> {
        let found = [Self::Ext4, Self::Xfs].into_iter().find(|kind| kind.to_string().eq_ignore_ascii_case(text.trim()));
        found.ok_or_else(|| FileSystemTypeError(text.chars().take(64).collect()))
    }
}

impl TryFrom<String> for FileSystemType {
    type Error = FileSystemTypeError;

    fn try_from(text: String) -> Result<Self, FileSystemTypeError> {
        text.parse()
    }
}
