//! API tokens are random secrets. The client generates one, and the cluster stores only its hash.

use ring::digest::{SHA256, digest};
use twinrail_proto::domain::KeyId;

use crate::session::Secret;

pub const PREFIX: &str = "twra1.";

pub fn generate() -> String {
    format!("{PREFIX}{}", Secret::generate().0)
}

/// The first 128 bits of the token's SHA-256.
pub fn hash(token: &str) -> KeyId {
    let hash = digest(&SHA256, token.as_bytes());
    KeyId(std::array::from_fn(|index| hash.as_ref()[index]))
}

/// The token in an `authorization` header. Other credentials, such as those for a proxy, are ignored.
pub fn in_header(value: &str) -> Option<&str> {
    crate::session::bearer(value).filter(|token| token.starts_with(PREFIX))
}
