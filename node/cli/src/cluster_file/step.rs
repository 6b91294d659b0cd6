//! A step: the calls for one resource, and the changes they make.

use std::collections::BTreeMap;

use serde::Serialize;
use twinrail_proto::domain::ResourceKind;

use super::calls::Call;
use super::format::{fields, inline};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Change {
    Created,
    Updated,
    Unchanged,
    Deleted,
}

/// A changed field of an existing resource, in the file's notation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Difference {
    pub field: String,
    pub before: Option<String>,
    pub after: Option<String>,
}

/// What is done to one resource.
#[derive(Clone, Debug, PartialEq)]
pub struct Step {
    /// `template web`
    pub resource: String,
    pub change: Change,
    pub differences: Vec<Difference>,
    pub calls: Vec<Call>,
    /// Differences from the file that `apply` leaves.
    pub drift: Vec<String>,
}

impl Step {
    pub fn new(resource: String, change: Change, calls: Vec<Call>) -> Self {
        Self { resource, change, differences: Vec::new(), calls, drift: Vec::new() }
    }
}

/// The file's sections for the resources that it can create.
pub const SECTIONS: [(&str, ResourceKind); 7] = [
    ("lan", ResourceKind::Lan),
    ("san", ResourceKind::San),
    ("pool", ResourceKind::Pool),
    ("qos", ResourceKind::QosPolicy),
    ("access_list", ResourceKind::AccessList),
    ("template", ResourceKind::Template),
    ("profile", ResourceKind::Profile),
];

/// `qos gold` → `qosPolicies/gold`. `None` for a server or a deployment.
pub fn api_name(resource: &str) -> Option<String> {
    let (section, name) = resource.split_once(' ')?;
    let (_, kind) = SECTIONS.iter().find(|(known, _)| *known == section)?;
    Some(format!("{}/{name}", kind.collection()))
}

/// `profiles/db/vhbas/hba0` → `profile db`
pub fn step_name(api_name: &str) -> String {
    let mut parts = api_name.split('/');
    let (collection, name) = (parts.next().unwrap_or_default(), parts.next().unwrap_or_default());
    let known = SECTIONS.iter().find(|(_, kind)| kind.collection() == collection);
    format!("{} {name}", known.map_or(collection.trim_end_matches('s'), |(section, _)| section))
}

/// The drift of an adapter, mount, uplink or disk that the file omits.
pub fn only_in_cluster(key: &str) -> String {
    format!("{key}: only in the cluster")
}

/// Every difference, field by field.
pub fn differences(place: &str, before: &impl Serialize, after: &impl Serialize) -> Vec<Difference> {
    let (mut old, new) = (flat(place, before), flat(place, after));
    let mut differences = Vec::new();
    for (field, value) in new {
        let before = old.remove(&field);
        if before.as_ref() != Some(&value) {
            differences.push(Difference { field, before, after: Some(value) });
        }
    }
    differences.extend(old.into_iter().map(|(field, before)| Difference { field, before: Some(before), after: None }));
    differences
}

/// `vnic.eth0.vlan` → `10`
fn flat(place: &str, entry: &impl Serialize) -> BTreeMap<String, String> {
    let mut all = BTreeMap::new();
    for (field, value) in fields(entry) {
        let field = if place.is_empty() { field } else { format!("{place}.{field}") };
        match value {
            serde_json::Value::Object(_) => all.extend(flat(&field, &value)),
            value => drop(all.insert(field, inline(&value))),
        }
    }
    all
}
