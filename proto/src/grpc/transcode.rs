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
