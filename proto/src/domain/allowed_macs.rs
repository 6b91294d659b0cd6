//! The source addresses that a vNIC may use beside its own MAC.

use std::collections::BTreeSet;
use std::str::FromStr;

use derive_more::Display;
use serde::{Deserialize, Serialize};

use super::{IdentityError, MAX_ALLOWED_MACS, MacAddress};

const ANY: &str = "any";

/// It is written as a list of addresses, or as the list of the one word `any`.
#[derive(Clone, Debug, Default, Display, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "Vec<String>", into = "Vec<String>")]
#[display("{}", self.words().join(","))]
pub struct AllowedMacs {
    any: bool,
    listed: BTreeSet<MacAddress>,
}

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum AllowedMacsError {
    #[error(transparent)]
    Mac(#[from] IdentityError),
    #[error("\"{ANY}\" allows every address and cannot be combined with other entries")]
    AnyAmongOthers,
    #[error("too many addresses ({0}); list at most {MAX_ALLOWED_MACS}, or use \"{ANY}\"")]
    TooMany(usize),
}

impl AllowedMacs {
    pub fn parse(words: &[impl AsRef<str>]) -> Result<Self, AllowedMacsError> {
        let words = || words.iter().map(|it| it.as_ref().trim());
        match (words().len(), words().any(|it| it.eq_ignore_ascii_case(ANY))) {
            (1, true) => Ok(Self { any: true, listed: BTreeSet::new() }),
            (_, true) => Err(AllowedMacsError::AnyAmongOthers),
            (count, _) if count > MAX_ALLOWED_MACS => Err(AllowedMacsError::TooMany(count)),
            _ => Ok(Self { any: false, listed: words().map(MacAddress::from_str).collect::<Result<_, _>>()? }),
        }
    }

    pub fn words(&self) -> Vec<String> {
        self.any.then(|| ANY.to_owned()).into_iter().chain(self.listed().map(|it| it.to_string())).collect()
    }

    pub fn is_empty(&self) -> bool {
        !self.any && self.listed.is_empty()
    }

    pub fn is_any(&self) -> bool {
        self.any
    }

    pub fn listed(&self) -> impl Iterator<Item = MacAddress> + '_ {
        self.listed.iter().copied()
    }

    pub fn contains(&self, mac: MacAddress) -> bool {
        self.any || self.listed.contains(&mac)
    }
}

impl TryFrom<Vec<String>> for AllowedMacs {
    type Error = AllowedMacsError;
    fn try_from(words: Vec<String>) -> Result<Self, AllowedMacsError> {
        Self::parse(&words)
    }
}

impl From<AllowedMacs> for Vec<String> {
    fn from(allowed: AllowedMacs) -> Self {
        allowed.words()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(words: &[&str]) -> String {
        AllowedMacs::parse(words).map_or_else(|error| error.to_string(), |it| it.to_string())
    }

    #[test]
    fn notations_give_one_list_and_a_refusal_names_its_cause() {
        assert_eq!(
            read(&["0000.5E00.0102", " 00-00-5e-00-01-01", "00005e000102"]),
            "00:00:5e:00:01:01,00:00:5e:00:01:02"
        );
        assert_eq!(read(&["ANY"]), "any");
        assert!(read(&["any", "00:00:5e:00:01:01"]).contains("cannot be combined"));
        assert!(read(&["01:00:5e:00:00:12"]).contains("multicast"));
        assert!(read(&["all"]).contains("\"all\" is not a MAC address"));
        assert!(read(&["00:00:5e:00:01:01"; MAX_ALLOWED_MACS + 1]).contains("at most 32"));
    }
}
