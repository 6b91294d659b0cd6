//! Reads a request from a JSON body and a URL's query. Input that would be dropped is an error: an unknown field or
//! parameter, and a field that is given twice.

use std::collections::BTreeSet;
use std::fmt;

use prost_reflect::{DynamicMessage, FieldDescriptor, Kind, MessageDescriptor, ReflectMessage};
use prost_types::FieldMask;
use serde::de::{Error as _, MapAccess, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer};
use serde_json::{Error, Map, Value};

use super::update::sent_paths;

const MASK: &str = "update_mask";

pub(super) fn read(descriptor: &MessageDescriptor, body: &[u8], query: &str) -> Result<DynamicMessage, Error> {
    let body = body.strip_prefix("\u{feff}".as_bytes()).unwrap_or(body);
    serde_json::from_slice::<UniqueKeys>(body)?;
    let mut json: Map<String, Value> = serde_json::from_slice(body)?;
    use_proto_names(&mut json, descriptor)?;
    for (name, text) in form_urlencoded::parse(query.as_bytes()) {
        add_parameter(&mut json, descriptor, &name, &text)
            .map_err(|problem| Error::custom(format!("the query parameter {name:?} {problem}")))?;
    }
    let mut message = DynamicMessage::deserialize(descriptor.clone(), &json)?;
    add_implied_masks(&json, &mut message)?;
    Ok(message)
}

/// An update may also be one of the changes in a request.
fn add_implied_masks(json: &Map<String, Value>, message: &mut DynamicMessage) -> Result<(), Error> {
    let descriptor = message.descriptor();
    if let Some(mask) = implied_mask(json, &descriptor) {
        let field =
            message.get_field_by_name_mut(MASK).and_then(|field| field.as_message_mut()).expect("it is an update");
        return field.transcode_from(&mask).map_err(Error::custom);
    }
    let add = |sent: &Value, read: &mut prost_reflect::Value| {
        sent.as_object().zip(read.as_message_mut()).map_or(Ok(()), |(sent, read)| add_implied_masks(sent, read))
    };
    for (name, sent) in json.iter().filter(|(_, sent)| sent.is_object() || sent.is_array()) {
        match (sent, message.get_field_by_name_mut(name)) {
            (Value::Array(sent), Some(prost_reflect::Value::List(read))) => {
                sent.iter().zip(read).try_for_each(|(sent, read)| add(sent, read))?;
            }
            (_, Some(read)) => add(sent, read)?,
            (_, None) => {}
        }
    }
    Ok(())
}

/// AIP-134: an update without a mask changes the fields that it sends. The resource is its first field.
fn implied_mask(json: &Map<String, Value>, request: &MessageDescriptor) -> Option<FieldMask> {
    request.get_field_by_name(MASK)?;
    if json.get(MASK).and_then(Value::as_str).is_some_and(|mask| !mask.is_empty()) {
        return None;
    }
    let resource = request.get_field(1)?;
    let sent = json.get(resource.name()).and_then(Value::as_object);
    let paths = sent.zip(resource.kind().as_message()).map(|(sent, resource)| sent_paths(sent, resource));
    Some(FieldMask { paths: paths.unwrap_or_default() })
}

fn field_named(message: &MessageDescriptor, name: &str) -> Option<FieldDescriptor> {
    message.get_field_by_json_name(name).or_else(|| message.get_field_by_name(name))
}

/// Each field has two names in JSON. An unknown key stays, for the deserialiser to refuse.
fn use_proto_names(json: &mut Map<String, Value>, message: &MessageDescriptor) -> Result<(), Error> {
    for (key, mut value) in std::mem::take(json) {
        let field = field_named(message, &key);
        if let Some(field) = &field {
            rename_below(&mut value, field)?;
        }
        if json.insert(field.map_or(key.clone(), |field| field.name().to_owned()), value).is_some() {
            return Err(Error::custom(format!("the field {key:?} is given twice")));
        }
    }
    Ok(())
}

fn rename_below(value: &mut Value, field: &FieldDescriptor) -> Result<(), Error> {
    let Kind::Message(message) = field.kind() else { return Ok(()) };
    match value {
        Value::Array(entries) => entries.iter_mut().try_for_each(|entry| rename_below(entry, field)),
        Value::Object(entries) if field.is_map() => {
            entries.values_mut().try_for_each(|entry| rename_below(entry, &message.map_entry_value_field()))
        }
        Value::Object(fields) => use_proto_names(fields, &message),
        _ => Ok(()),
    }
}

/// As in Google's APIs: `lan.portMbps=100` names a field by its path, and a list repeats its parameter.
fn add_parameter(
    json: &mut Map<String, Value>,
    message: &MessageDescriptor,
    path: &str,
    text: &str,
) -> Result<(), String> {
    let (name, below) = path.split_once('.').map_or((path, None), |(name, below)| (name, Some(below)));
    let unknown = || format!("is not a field of {}", message.name());
    let field = field_named(message, name).filter(|field| !field.is_map()).ok_or_else(unknown)?;
    let twice = || "is given twice, or also in the body".to_owned();
    if let Some(below) = below {
        let inner = field.kind().as_message().filter(|_| !field.is_list()).cloned().ok_or_else(unknown)?;
        let fields = json.entry(field.name()).or_insert_with(|| Map::new().into());
        return add_parameter(fields.as_object_mut().ok_or_else(twice)?, &inner, below, text);
    }
    // Protobuf's JSON accepts a string for every other type.
    let value = match field.kind() {
        Kind::Bool => Value::Bool(text.to_ascii_lowercase().parse().map_err(|_| "must be true or false")?),
        _ => Value::from(text),
    };
    if field.is_list() {
        let list = json.entry(field.name()).or_insert_with(|| Value::Array(Vec::new()));
        list.as_array_mut().ok_or_else(twice)?.push(value);
    } else if json.insert(field.name().to_owned(), value).is_some() {
        return Err(twice());
    }
    Ok(())
}

/// Any JSON value in which no object has a key twice. [`Value`] would keep only the last one.
struct UniqueKeys;

impl<'de> Deserialize<'de> for UniqueKeys {
    fn deserialize<D: Deserializer<'de>>(input: D) -> Result<Self, D::Error> {
        input.deserialize_any(Self)
    }
}

impl<'de> Visitor<'de> for UniqueKeys {
    type Value = Self;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a JSON value")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Self, A::Error> {
        let mut keys = BTreeSet::new();
        while let Some((key, Self)) = map.next_entry::<String, Self>()? {
            if let Some(key) = keys.replace(key) {
                return Err(A::Error::custom(format!("the key {key:?} is given twice")));
            }
        }
        Ok(self)
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut list: A) -> Result<Self, A::Error> {
        while list.next_element::<Self>()?.is_some() {}
        Ok(self)
    }

    fn visit_unit<E>(self) -> Result<Self, E> {
        Ok(self)
    }

    fn visit_bool<E>(self, _: bool) -> Result<Self, E> {
        Ok(self)
    }

    fn visit_i64<E>(self, _: i64) -> Result<Self, E> {
        Ok(self)
    }

    fn visit_u64<E>(self, _: u64) -> Result<Self, E> {
        Ok(self)
    }

    fn visit_f64<E>(self, _: f64) -> Result<Self, E> {
        Ok(self)
    }

    fn visit_str<E>(self, _: &str) -> Result<Self, E> {
        Ok(self)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::grpc::json::POOL;

    fn request(name: &str, body: &str, query: &str) -> Result<Value, String> {
        let descriptor = POOL.get_message_by_name(&format!("twinrail.v1.{name}Request")).unwrap();
        let message = read(&descriptor, body.as_bytes(), query).map_err(|error| error.to_string())?;
        Ok(serde_json::to_value(message).unwrap())
    }

    #[test]
    fn every_preview_can_be_requested_in_the_query() {
        let previews: Vec<_> = POOL.all_messages().filter(|it| it.name().ends_with("Request")).collect();
        let previews: Vec<_> = previews.iter().filter(|it| it.get_field_by_name("validate_only").is_some()).collect();
        assert!(previews.len() > 50);
        for descriptor in previews {
            for query in ["validateOnly=true", "validate_only=True"] {
                let message = read(descriptor, b"{}", query).unwrap();
                assert_eq!(message.get_field_by_name("validate_only").unwrap().as_bool(), Some(true));
            }
        }
    }

    #[test]
    fn parameters_name_fields_by_their_paths() {
        let query = "lanId=prod&lan.portMbps=100&lan.description=a+b%26c";
        let expected = json!({"lanId": "prod", "lan": {"portMbps": 100, "description": "a b&c"}});
        assert_eq!(request("CreateLan", r#"{"lan": {}}"#, query), Ok(expected));
        let profile = request("CreateProfile", "{}", "profile.after=a&profile.after=b").unwrap();
        assert_eq!(profile["profile"]["after"], json!(["a", "b"]));
    }

    #[test]
    fn input_that_would_be_dropped_is_refused() {
        for (body, query, cause) in [
            ("{}", "dryRun=true", "\"dryRun\" is not a field of UpdateLanRequest"),
            ("{}", "lan.colour=red", "is not a field of Lan"),
            ("{}", "requestId.x=1", "is not a field"),
            ("{}", "validateOnly", "true or false"),
            ("{}", "validateOnly=yes", "true or false"),
            ("{}", "validateOnly=true&validate_only=false", "twice"),
            (r#"{"validateOnly": false}"#, "validateOnly=true", "twice"),
            (r#"{"validateOnly": true, "validateOnly": false}"#, "", "twice"),
            (r#"{"validateOnly": true, "validate_only": false}"#, "", "twice"),
            (r#"{"lan": {"portMbps": 1, "port_mbps": 2}}"#, "", "twice"),
            (r#"{"lan": {"colour": 1}}"#, "", "colour"),
        ] {
            let error = request("UpdateLan", body, query).expect_err(cause);
            assert!(error.contains(cause), "{body} {query}: {error}");
        }
    }

    #[test]
    fn an_update_without_a_mask_names_the_fields_that_it_sends() {
        for (name, body, mask) in [
            ("UpdateLan", r#"{"lan": {"name": "lans/a", "etag": "1", "description": "x"}}"#, "description"),
            ("UpdateLan", r#"{"lan": {"description": "", "uplinks": []}, "updateMask": ""}"#, "description,uplinks"),
            ("UpdateLan", r#"{"lan": {"description": "x"}, "updateMask": "portMbps"}"#, "portMbps"),
            ("UpdateLan", r#"{"lan": {"name": "lans/a"}}"#, ""),
            ("UpdateCluster", r#"{"cluster": {"timing": {"missedHellos": 5}}}"#, "timing.missedHellos"),
            ("UpdateProfile", r#"{"profile": {"quorumGrace": null, "template": "t"}}"#, "quorumGrace,template"),
        ] {
            assert_eq!(request(name, body, "").unwrap()["updateMask"], mask, "{body}");
            if let Some(noun) = name.strip_prefix("Update").filter(|noun| *noun != "Cluster") {
                let batch =
                    request("ApplyConfiguration", &format!(r#"{{"changes": [{{"update{noun}": {body}}}]}}"#), "");
                assert_eq!(batch.unwrap()["changes"][0][format!("update{noun}")]["updateMask"], mask, "{body}");
            }
        }
        let template = POOL.get_message_by_name("twinrail.v1.Template").unwrap();
        let sent = json!({"vnics": {"eth0": {"routes": []}}});
        assert_eq!(sent_paths(sent.as_object().unwrap(), &template), ["vnics", "vnics.*.routes"]);
    }
}
