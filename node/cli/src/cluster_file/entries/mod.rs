//! The entries of the file, named as on the command line: `--mac-pool` is `mac_pool`. Defaults are left out.
//!
//! Each entry has two conversions: `message` makes what the API takes, and `describe` reads what the API gives. Both
//! name every field, without `..`, so that a new field does not compile until `export` and `apply` handle it. The
//! settings of profiles and templates come from their table instead.

mod access_list;
mod adapter;
mod application;
mod network;
mod pool;
mod profile;

use std::collections::BTreeMap;
use std::fmt::Display;
use std::str::FromStr;

use serde::{Deserialize, Deserializer, Serialize};
use twinrail_proto::domain::{Description, Name};

pub use access_list::AccessList;
pub use adapter::{Vhba, Vnic};
#[cfg(test)]
pub use network::Disk;
pub use network::{Chap, Lan, San, Secrets};
pub use pool::{Pool, Qos};
pub use profile::{Profile, Template};

use crate::failure::Failure;
use crate::text::short;

/// Sections by noun and name: `[lan.prod]`.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct ClusterFile {
    /// Identifies the file for pruning, instead of its path.
    #[serde(skip_serializing)]
    pub name: Option<Name>,
    pub lan: BTreeMap<Name, Lan>,
    pub san: BTreeMap<Name, San>,
    pub pool: BTreeMap<Name, Pool>,
    pub qos: BTreeMap<Name, Qos>,
    pub access_list: BTreeMap<Name, AccessList>,
    pub template: BTreeMap<Name, Template>,
    pub profile: BTreeMap<Name, Profile>,
    /// Not exported, so that an export also applies to a cluster with other servers.
    #[serde(skip_serializing_if = "is_default")]
    pub server: BTreeMap<Name, Server>,
}

/// The settings that decide which profiles a server takes over.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Server {
    /// A takeover changes this, so an omitted value is kept.
    pub spare: Option<bool>,
    pub shared_spare: bool,
    pub labels: BTreeMap<String, String>,
}

fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

/// Trims and checks a description as the API does, so that the file can be compared with the cluster.
fn description<'de, D: Deserializer<'de>>(from: D) -> Result<String, D::Error> {
    let description: Description = String::deserialize(from)?.parse().map_err(serde::de::Error::custom)?;
    Ok(description.to_string())
}

fn read<T: FromStr<Err: Display>>(text: &str) -> Result<T, Failure> {
    text.parse().map_err(strange)
}

fn strange(error: impl Display) -> Failure {
    Failure::Stopped(format!("cannot parse the director's response: {error}; use a client of the same version"))
}

/// Parses the short name of a reference: `prod` for `lans/prod`.
pub fn own(reference: &str) -> Result<Name, Failure> {
    read(&short(reference))
}

fn own_or_none(reference: &str) -> Result<Option<Name>, Failure> {
    Some(reference).filter(|it| !it.is_empty()).map(own).transpose()
}

/// Converts each item of a list or map, stopping at the first error.
pub fn each<I: IntoIterator, E, All: FromIterator<E>>(
    items: I,
    describe: impl Fn(I::Item) -> Result<E, Failure>,
) -> Result<All, Failure> {
    items.into_iter().map(describe).collect()
}
