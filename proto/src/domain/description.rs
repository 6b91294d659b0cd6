//! An operator's note on a resource.

use std::str::FromStr;

use derive_more::Display;
use serde::{Deserialize, Serialize};

/// Every director keeps all descriptions in memory, and tables show them.
const MAX_CHARACTERS: usize = 256;

/// One line of text, without surrounding white space. Empty if the resource has no description.
#[derive(Clone, Debug, Default, Display, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Description(String);

#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum DescriptionError {
    #[error("a description can have at most {MAX_CHARACTERS} characters")]
    TooLong,
    #[error("a description must be one line, without tabs or other control characters")]
    ControlCharacter,
}

impl Description {
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

impl FromStr for Description {
    type Err = DescriptionError;

    fn from_str(text: &str) -> Result<Self, DescriptionError> {
        let text = text.trim();
        if text.chars().nth(MAX_CHARACTERS).is_some() {
            return Err(DescriptionError::TooLong);
        }
        if text.contains(char::is_control) {
            return Err(DescriptionError::ControlCharacter);
        }
        Ok(Self(text.to_owned()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_description_is_one_trimmed_line_of_limited_length() {
        let read = |text: &str| text.parse::<Description>().map(|description| description.0);
        assert_eq!(read(" rack <b>7</b>\r\n"), Ok("rack <b>7</b>".to_owned()));
        assert_eq!(read(&"ü".repeat(256)), Ok("ü".repeat(256)));
        assert_eq!(read(&"u".repeat(257)), Err(DescriptionError::TooLong));
        assert_eq!(read("one\ntwo"), Err(DescriptionError::ControlCharacter));
        assert_eq!(read("\x1b[2J"), Err(DescriptionError::ControlCharacter));
    }
}
