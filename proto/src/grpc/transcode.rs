//! Converts the messages of any public method between JSON and Protobuf, by their descriptors.

use std::sync::LazyLock;

use prost::Message;
use prost_reflect::{DescriptorPool, DynamicMessage, MessageDescriptor, MethodDescriptor, SerializeOptions};
use serde_json::Value;

use super::json::{POOL, sort_maps};
use super::request;

static ERROR_DETAILS: LazyLock<DescriptorPool> = LazyLock::new(|| {
    // The global pool has the well-known types.
    let mut pool = DescriptorPool::global();
    pool.decode_file_descriptor_set(tonic_types::pb::FILE_DESCRIPTOR_SET).expect("the library's descriptors are valid");
    pool
});

#[derive(Clone, Debug)]
pub struct Method(MethodDescriptor);

impl Method {
    /// `path`: `/twinrail.v1.LanService/CreateLan`
    pub fn at(path: &str) -> Option<Self> {
        let (service, name) = path.strip_prefix('/')?.split_once('/')?;
        POOL.get_service_by_name(service)?.methods().find(|method| method.name() == name).map(Self)
    }

    pub fn is_streaming(&self) -> bool {
        self.0.is_server_streaming()
    }

    /// `query` is the part of the URL after `?`. An unknown field is an error, so that a mistyped `validateOnly`
    /// cannot make a change.
    pub fn read_request(&self, json: &[u8], query: &str) -> Result<Vec<u8>, serde_json::Error> {
        Ok(request::read(&self.0.input(), json, query)?.encode_to_vec())
    }

    /// The name of the resource that a request is about. It comes from the client, so it has only harmless characters.
    pub fn resource_in(&self, request: &[u8]) -> Option<String> {
        let request = DynamicMessage::decode(self.0.input(), request).ok()?;
        let text = |message: &DynamicMessage, field: &str| {
            Some(message.get_field_by_name(field)?.as_str()?.to_owned()).filter(|text| !text.is_empty())
        };
        let of_creation = || {
            let noun = self.0.name().strip_prefix("Create")?;
            let id =
                request.fields().find(|(field, _)| field.json_name().eq_ignore_ascii_case(&format!("{noun}Id")))?;
            let parent = text(&request, "parent").map(|parent| parent + "/").unwrap_or_default();
            let collection = format!("{}s", id.0.json_name().strip_suffix("Id")?).replace("ys", "ies");
            Some(format!("{parent}{collection}/{}", id.1.as_str()?))
        };
        let of_update = || request.fields().find_map(|(_, value)| text(value.as_message()?, "name"));
        let name = text(&request, "name").or_else(of_creation).or_else(of_update)?;
        name.bytes().all(|byte| byte.is_ascii_graphic()).then_some(name)
    }

    pub fn write_response(&self, message: &[u8]) -> Result<Value, String> {
        with_defaults(self.0.output(), message)
    }
}

/// `type_name`: `google.rpc.ErrorInfo`
pub fn error_detail(type_name: &str, message: &[u8]) -> Option<Value> {
    with_defaults(ERROR_DETAILS.get_message_by_name(type_name)?, message).ok()
}

/// Includes empty lists and default values, so that a script can loop over any list.
fn with_defaults(descriptor: MessageDescriptor, message: &[u8]) -> Result<Value, String> {
    let message = DynamicMessage::decode(descriptor.clone(), message).map_err(|error| error.to_string())?;
    let options = SerializeOptions::new().skip_default_fields(false);
    let mut json =
        message.serialize_with_options(serde_json::value::Serializer, &options).map_err(|error| error.to_string())?;
    sort_maps(&mut json, &descriptor);
    Ok(json)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_request_names_its_resource() {
        for (method, json, expected) in [
            ("LanService/DeleteLan", r#"{"name": "lans/prod"}"#, Some("lans/prod")),
            ("LanService/UpdateLan", r#"{"lan": {"name": "lans/prod"}}"#, Some("lans/prod")),
            ("QosPolicyService/CreateQosPolicy", r#"{"qosPolicyId": "gold"}"#, Some("qosPolicies/gold")),
            ("VnicService/CreateVnic", r#"{"parent": "profiles/a", "vnicId": "b"}"#, Some("profiles/a/vnics/b")),
            ("LanService/DeleteLan", r#"{"name": "lans/\u001b[2J"}"#, None),
            ("ClusterService/Rebalance", "{}", None),
        ] {
            let found = Method::at(&format!("/twinrail.v1.{method}")).unwrap();
            let request = found.read_request(json.as_bytes(), "").unwrap();
            assert_eq!(found.resource_in(&request).as_deref(), expected, "{method}");
        }
    }
}
