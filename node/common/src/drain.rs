//! Interprets the dry run of a drain.

use std::collections::{BTreeMap, BTreeSet};

use twinrail_proto::grpc::v1;

use crate::names::short;

/// Maps adapters to their homes, both by resource name.
pub type Homes = BTreeMap<String, String>;

pub fn would_move(effects: &[v1::Effect]) -> impl Iterator<Item = &str> {
    effects.iter().filter(|it| it.field == "home").map(|it| it.resource.as_str())
}

/// Lists the adapters that a drain would not move, which a dry run's effects omit.
pub fn would_stay(director: &str, homes: &Homes, effects: &[v1::Effect]) -> Option<String> {
    let moves: BTreeSet<&str> = would_move(effects).collect();
    let stays = homes.iter().filter(|(name, home)| *home == director && !moves.contains(name.as_str()));
    let stays: Vec<String> = stays.map(|(name, _)| short(name)).collect();
    (!stays.is_empty())
        .then(|| format!("would stay on {}: {}: no other director is available", short(director), stays.join(", ")))
}
