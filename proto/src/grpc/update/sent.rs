//! What an update has sent: the mask that a JSON request implies, and its attempts to change immutable fields.

use std::collections::BTreeSet;

use prost::{Message, Name};
use prost_reflect::{DynamicMessage, FieldDescriptor, MessageDescriptor, ReflectMessage, Value};
use serde_json::Map;

use super::{FIELDS, IMMUTABLE, Scope, WHOLE, entry_of, inner};
use crate::grpc::json::dynamic;

/// The paths of the fields in this JSON object, whose keys are the fields' Protobuf names. It omits what only the
/// directors set, so that a client can send back what it has read.
pub fn sent_paths(sent: &Map<String, serde_json::Value>, message: &MessageDescriptor) -> Vec<String> {
    let mut paths = Vec::new();
    for (name, value) in sent {
        let Some(field) = message.get_field_by_name(name).filter(may_be_named) else { continue };
        let object = value.as_object().filter(|object| !object.is_empty() && FIELDS.is_settable(&field));
        if let Some((fields, inner)) = object.zip(inner(&field)) {
            paths.extend(sent_paths(fields, &inner).iter().map(|below| format!("{name}.{below}")));
            continue;
        }
        paths.push(name.clone());
        // The path of a map does not clear the newer fields of its entries.
        if let Some((entries, entry)) = object.zip(entry_of(&field)) {
            let keys = entries.values().filter_map(serde_json::Value::as_object).flat_map(Map::keys);
            let is_settable = |key: &&String| entry.get_field_by_name(key).is_some_and(|it| FIELDS.is_settable(&it));
            let keys: BTreeSet<&String> = keys.filter(is_settable).collect();
            paths.extend(keys.iter().map(|key| format!("{name}.{WHOLE}.{key}")));
        }
    }
    paths
}

/// A mask may name an immutable field, as long as its value stays (AIP-203).
pub(super) fn may_be_named(field: &FieldDescriptor) -> bool {
    FIELDS.fixed.get(field.full_name()).is_none_or(|why| *why == IMMUTABLE)
}

impl Scope {
    /// The first immutable field that the mask names, and to which the request gives another value.
    pub fn changed_immutable<M: Message + Name>(&self, present: &M, sent: &M) -> Option<String> {
        let Self::Named(paths) = self else { return None };
        let mut immutable = paths.iter().filter_map(|path| path.first()).filter(|field| !FIELDS.is_settable(field));
        let settings = |message: &M, field: &FieldDescriptor| {
            let mut value = dynamic(message).get_field(field).into_owned();
            remove_status(&mut value);
            value
        };
        immutable.find(|field| settings(present, field) != settings(sent, field)).map(|field| field.name().to_owned())
    }
}

fn remove_status(value: &mut Value) {
    match value {
        Value::Message(message) => remove_status_of(message),
        Value::Map(entries) => entries.values_mut().for_each(remove_status),
        Value::List(entries) => entries.iter_mut().for_each(remove_status),
        _ => {}
    }
}

fn remove_status_of(message: &mut DynamicMessage) {
    for field in message.descriptor().fields() {
        if !may_be_named(&field) || !message.has_field(&field) {
            message.clear_field(&field);
        } else {
            remove_status(message.get_field_mut(&field));
        }
    }
}

#[cfg(test)]
mod tests {
    use prost_types::FieldMask;

    use super::*;
    use crate::grpc::convert::Problems;
    use crate::grpc::v1;

    #[test]
    fn an_immutable_field_may_be_sent_back_but_not_changed() {
        let profile = |vnic| v1::Profile { vnics: [("eth0".to_owned(), vnic)].into(), ..Default::default() };
        let present = profile(v1::Vnic { mtu: Some(1500), ..Default::default() });
        let mask = FieldMask { paths: vec!["vnics".to_owned(), "description".to_owned()] };
        let scope = Scope::read::<v1::Profile>(Some(&mask), &mut Problems::default()).unwrap();
        let with_status = profile(v1::Vnic { mtu: Some(1500), device: Some(Default::default()), ..Default::default() });
        assert_eq!(scope.changed_immutable(&present, &with_status), None);
        let changed = profile(v1::Vnic { mtu: Some(9000), ..Default::default() });
        assert_eq!(scope.changed_immutable(&present, &changed).as_deref(), Some("vnics"));
    }
}
