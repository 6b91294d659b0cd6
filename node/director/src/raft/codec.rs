use serde::Serialize;
use serde::de::DeserializeOwned;
use tonic::Status;
use twinrail_proto::grpc::internal::v1::Payload;
use twinrail_raft_store::packed;

/// A message between directors could not be written or read: a bug, or a director of a build too far away.
#[derive(Debug, thiserror::Error)]
pub enum CodecError {
    #[error("cannot encode {what}: {source}")]
    Write { what: &'static str, source: packed::EncodeError },
    #[error("cannot decode {what}: {source}")]
    Read { what: &'static str, source: packed::DecodeError },
}

pub fn encode<T: Serialize>(what: &'static str, value: &T) -> Result<Payload, CodecError> {
    let data = packed::encode(value).map_err(|source| CodecError::Write { what, source })?;
    Ok(Payload { data })
}

pub fn decode<T: DeserializeOwned>(what: &'static str, payload: &Payload) -> Result<T, CodecError> {
    packed::decode(&payload.data).map_err(|source| CodecError::Read { what, source })
}

impl From<CodecError> for Status {
    fn from(error: CodecError) -> Self {
        match error {
            CodecError::Write { .. } => Self::internal(error.to_string()),
            CodecError::Read { .. } => Self::invalid_argument(error.to_string()),
        }
    }
}
