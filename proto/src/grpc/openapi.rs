//! Generates the OpenAPI 3.1 document of the JSON API from the descriptors and their comments.

use prost_reflect::{EnumDescriptor, FieldDescriptor, FileDescriptor, Kind, MessageDescriptor, MethodDescriptor};
use serde_json::{Map, Value, json};

use super::behavior::{FieldBehavior, behaviors};
use super::json::POOL;

const PACKAGE: &str = "twinrail.v1";
const ERROR: &str = "connect.Error";

pub fn document() -> Value {
    let mut paths = Map::new();
    for service in POOL.services() {
        for method in service.methods().filter(|method| !method.is_server_streaming()) {
            paths.insert(format!("/{}/{}", service.full_name(), method.name()), json!({"post": operation(&method)}));
        }
    }
    let mut schemas = Map::from_iter([(ERROR.to_owned(), error())]);
    for found in POOL.all_messages().filter(|found| found.package_name() == PACKAGE && !found.is_map_entry()) {
        schemas.insert(found.full_name().to_owned(), message(&found));
    }
    for found in POOL.all_enums().filter(|found| found.package_name() == PACKAGE) {
        schemas.insert(found.full_name().to_owned(), enumeration(&found));
    }
    json!({
        "openapi": "3.1.0",
        "info": {"title": "Twinrail", "version": env!("CARGO_PKG_VERSION")},
        "paths": paths,
        "security": [{"token": []}, {"certificate": []}],
        "components": {
            "schemas": schemas,
            "securitySchemes": {"token": {"type": "http", "scheme": "bearer"}, "certificate": {"type": "mutualTLS"}},
        },
    })
}

fn operation(method: &MethodDescriptor) -> Value {
    let content = |name: &str| json!({"application/json": {"schema": reference(name)}});
    json!({
        "operationId": method.name(),
        "tags": [method.parent_service().name()],
        "description": comment(&method.parent_file(), method.path()),
        "requestBody": {"required": true, "content": content(method.input().full_name())},
        "responses": {
            "200": {"description": "The call succeeded.", "content": content(method.output().full_name())},
            "default": {"description": "The call failed.", "content": content(ERROR)},
        },
    })
}

fn message(message: &MessageDescriptor) -> Value {
    let properties: Map<_, _> = message.fields().map(|found| (found.json_name().to_owned(), field(&found))).collect();
    json!({"type": "object", "description": comment(&message.parent_file(), message.path()), "properties": properties})
}

fn enumeration(found: &EnumDescriptor) -> Value {
    let names: Vec<String> = found.values().map(|value| value.name().to_owned()).collect();
    json!({"type": "string", "description": comment(&found.parent_file(), found.path()), "enum": names})
}

fn field(field: &FieldDescriptor) -> Value {
    let mut schema = match field.kind() {
        Kind::Message(entry) if field.is_map() => {
            json!({"type": "object", "additionalProperties": value(entry.map_entry_value_field().kind())})
        }
        kind if field.is_list() => json!({"type": "array", "items": value(kind)}),
        kind => value(kind),
    };
    schema["description"] = comment(&field.parent_file(), field.path()).into();
    // A client sends an etag back with its update, and generated clients omit read-only fields.
    if behaviors(field).contains(&FieldBehavior::OutputOnly) && field.name() != "etag" {
        schema["readOnly"] = true.into();
    }
    schema
}

/// Follows Protobuf's JSON mapping, in which 64-bit integers are strings.
fn value(kind: Kind) -> Value {
    match kind {
        Kind::Bool => json!({"type": "boolean"}),
        Kind::String => json!({"type": "string"}),
        Kind::Bytes => json!({"type": "string", "format": "byte"}),
        Kind::Double | Kind::Float => json!({"type": "number"}),
        Kind::Int32 | Kind::Sint32 | Kind::Sfixed32 => json!({"type": "integer", "format": "int32"}),
        Kind::Uint32 | Kind::Fixed32 => json!({"type": "integer", "minimum": 0, "maximum": u32::MAX}),
        Kind::Int64 | Kind::Sint64 | Kind::Sfixed64 => json!({"type": "string", "pattern": "^-?[0-9]{1,19}$"}),
        Kind::Uint64 | Kind::Fixed64 => json!({"type": "string", "pattern": "^[0-9]{1,20}$"}),
        Kind::Enum(found) => reference(found.full_name()),
        Kind::Message(found) => match found.full_name() {
            "google.protobuf.Timestamp" => json!({"type": "string", "format": "date-time"}),
            "google.protobuf.Duration" => json!({"type": "string", "pattern": r"^-?[0-9]+(\.[0-9]{1,9})?s$"}),
            "google.protobuf.FieldMask" => json!({"type": "string"}),
            name => reference(name),
        },
    }
}

fn error() -> Value {
    let text = |description: &str| json!({"type": "string", "description": description});
    let detail = json!({
        "type": "object",
        "properties": {
            "type": text("The name of a message, such as `google.rpc.ErrorInfo`."),
            "value": text("The message in Protobuf's encoding, as base64."),
            "debug": {"type": "object", "description": "The message as JSON."},
        },
    });
    json!({
        "type": "object",
        "required": ["code", "message", "reason", "details"],
        "properties": {
            "code": text("The gRPC status code, such as `not_found`."),
            "message": text("An explanation for people."),
            "reason": text("The reason code of the error, such as `RESOURCE_NOT_FOUND`. Empty if it has none."),
            "details": {"type": "array", "items": detail},
        },
    })
}

fn reference(name: &str) -> Value {
    json!({"$ref": format!("#/components/schemas/{name}")})
}

fn comment(file: &FileDescriptor, path: &[i32]) -> String {
    let mut locations = file.file_descriptor_proto().source_code_info.iter().flat_map(|info| &info.location);
    let text = locations.find(|location| location.path == path).map_or("", |location| location.leading_comments());
    text.lines().map(str::trim).collect::<Vec<_>>().join("\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_reference_resolves_and_every_operation_is_described() {
        let document = document();
        for rest in document.to_string().split(r##""$ref":"#"##).skip(1) {
            let pointer = rest.split('"').next().unwrap();
            assert!(document.pointer(pointer).is_some(), "{pointer}");
        }
        let mut ids = std::collections::BTreeSet::new();
        for (path, item) in document["paths"].as_object().unwrap() {
            assert!(item["post"]["description"] != "" && ids.insert(item["post"]["operationId"].as_str()), "{path}");
        }
        assert_eq!(document["components"]["schemas"]["twinrail.v1.Lan"]["properties"]["createTime"]["readOnly"], true);
    }
}
