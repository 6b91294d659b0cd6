//! The release that introduced each field, from `releases/fields.txt`.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use prost_reflect::{DynamicMessage, FieldDescriptor, Value};

use super::{Fields, PACKAGE};

/// By the field's full name.
static RELEASED: LazyLock<BTreeMap<String, Release>> = LazyLock::new(|| {
    let mut released = BTreeMap::new();
    for line in include_str!("../../../releases/fields.txt").lines().filter(|line| !line.starts_with('#')) {
        let mut words = line.split_whitespace();
        if let Some((version, message)) = words.next().zip(words.next()) {
            released.extend(words.map(|field| (format!("{PACKAGE}.{message}.{field}"), Release::parse(version))));
        }
    }
    released
});

/// A major and a minor version.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Release(u8, u8);

impl Release {
    pub const FIRST: Self = Self(0, 1);
    pub const OLDEST_CLIENT: Self = Self(0, 5);
    const UNRELEASED: Self = Self(u8::MAX, 0);

    pub fn parse(version: &str) -> Self {
        let numbers = version.split_once('.').and_then(|(major, minor)| major.parse().ok().zip(minor.parse().ok()));
        numbers.map(|(major, minor)| Self(major, minor)).expect("a version has two numbers")
    }

    /// The field must belong to a resource, or to a message that clients set in one.
    pub fn of(field: &FieldDescriptor) -> Self {
        let message = field.parent_message();
        if message.package_name() != PACKAGE || message.is_map_entry() {
            return Self::FIRST;
        }
        RELEASED.get(field.full_name()).copied().unwrap_or(Self::UNRELEASED)
    }

    /// The newest release of any field that is set. A client that writes back what it has read sets many of them.
    pub(super) fn needed_for(message: &DynamicMessage, fields: &Fields) -> Self {
        let mut needed = Self::FIRST;
        for (field, value) in message.fields() {
            let parts: Vec<&Value> = match value {
                _ if !fields.is_settable(&field) => Vec::new(),
                Value::List(list) => list.iter().collect(),
                Value::Map(map) => map.values().collect(),
                single => vec![single],
            };
            let of_parts = parts.into_iter().filter_map(Value::as_message).map(|part| Self::needed_for(part, fields));
            needed = of_parts.fold(needed.max(Self::of(&field)), Self::max);
        }
        needed
    }
}
