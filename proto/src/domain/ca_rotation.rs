//! The replacement of the cluster's CA. No key is part of it: directors give each other the new key directly.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::{DirectorId, KeyId, Name, UnixMillis};

/// A step begins when all members that it concerns have completed the one before, so that neither end of a connection
/// ever uses a CA that the other does not trust.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum CaStep {
    /// Directors get the new CA, and trust both.
    Trust = 1,
    /// Servers and users trust both, and get certificates from the new CA.
    Reissue,
    /// Directors and servers use the new CA for their certificates and on the rails.
    Switch,
    /// Directors and servers stop trusting the old CA.
    Retire,
}

impl CaStep {
    pub const ALL: [Self; 4] = [Self::Trust, Self::Reissue, Self::Switch, Self::Retire];

    /// Its number in messages and files. 0 stands for no step.
    pub fn number(self) -> u32 {
        self as u32
    }

    pub fn from_number(number: u32) -> Option<Self> {
        Self::ALL.into_iter().find(|step| step.number() == number)
    }

    pub fn next(self) -> Option<Self> {
        Self::from_number(self.number() + 1)
    }
}

/// Servers and users are identified by their keys, which outlast a rename.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum CaMember {
    Director(DirectorId),
    Key(KeyId),
}

/// The current or last rotation.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CaRotation {
    /// The SHA-256 fingerprint of the new CA's certificate, in hexadecimal.
    pub fingerprint: String,
    pub step: CaStep,
    /// Do not wait for users, or for servers that are off.
    pub is_forced: bool,
    pub started: UnixMillis,
    pub finished: Option<UnixMillis>,
    /// The last step that each member has completed.
    pub directors: BTreeMap<DirectorId, CaStep>,
    pub keys: BTreeMap<KeyId, CaStep>,
    /// The servers and users that had no new certificate when the directors switched. They cannot connect any more.
    pub left_behind: Vec<KeyId>,
    /// The directors that were removed during the rotation. They may have the new key.
    pub removed_directors: Vec<Name>,
}

impl CaRotation {
    pub fn completed(&self, member: CaMember) -> Option<CaStep> {
        match member {
            CaMember::Director(id) => self.directors.get(&id).copied(),
            CaMember::Key(key) => self.keys.get(&key).copied(),
        }
    }
}
