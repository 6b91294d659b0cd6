//! A step: the calls for one resource, and the changes they make.

use std::collections::BTreeMap;

use serde::Serialize;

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
}

impl Step {
    pub fn new(resource: String, change: Change, calls: Vec<Call>) -> Self {
        Self { resource, change, differences: Vec::new(), calls }
    }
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
