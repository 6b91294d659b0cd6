//! Users, their roles, and the keys by which users and servers are known.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use serde::{Deserialize, Serialize};

use super::{Name, UnixMillis};

/// The first 128 bits of the SHA-256 of a public key; as text, 32 hexadecimal digits.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct KeyId(pub [u8; 16]);

impl KeyId {
    /// Identifies a user who logs in with tokens and has no certificate. It is not the hash of any key.
    pub fn placeholder(random: [u8; 6]) -> Self {
        let mut id = [0; 16];
        id[10..].copy_from_slice(&random);
        Self(id)
    }

    pub fn is_placeholder(&self) -> bool {
        self.0.starts_with(&[0; 10])
    }
}

/// Every role may read everything.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Role {
    Viewer,
    ServerAdmin,
    NetworkAdmin,
    StorageAdmin,
    ClusterAdmin,
}

/// A person or a program that calls the API. `users/{name}`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct User {
    pub name: Name,
    pub roles: BTreeSet<Role>,
    /// Only certificates for this key are the user's. None: no certificate was issued yet.
    pub key: Option<KeyId>,
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub tokens: BTreeMap<Name, ApiToken>,
}

/// A secret with which a program acts as a user.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ApiToken {
    pub hash: KeyId,
    pub expires: UnixMillis,
}

impl User {
    pub fn token_with(&self, hash: KeyId) -> Option<(&Name, &ApiToken)> {
        self.tokens.iter().find(|(_, token)| token.hash == hash)
    }
}

impl fmt::Display for KeyId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:032x}", u128::from_be_bytes(self.0))
    }
}

impl From<KeyId> for String {
    fn from(key: KeyId) -> Self {
        key.to_string()
    }
}

impl TryFrom<String> for KeyId {
    type Error = std::num::ParseIntError;

    fn try_from(text: String) -> Result<Self, Self::Error> {
        u128::from_str_radix(&text, 16).map(|it| Self(it.to_be_bytes()))
    }
}

impl Role {
    pub const ALL: [Self; 5] =
        [Self::Viewer, Self::ServerAdmin, Self::NetworkAdmin, Self::StorageAdmin, Self::ClusterAdmin];
}

impl fmt::Display for Role {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Viewer => "viewer",
            Self::ServerAdmin => "server-admin",
            Self::NetworkAdmin => "network-admin",
            Self::StorageAdmin => "storage-admin",
            Self::ClusterAdmin => "cluster-admin",
        })
    }
}
