//! The errors of a message with an invalid field.

use twinrail_proto::domain::{IdentityError, IpError, NameError, NetworkError};

#[derive(Debug, thiserror::Error)]
pub enum MessageError {
    #[error(transparent)]
    MountOption(#[from] twinrail_proto::domain::MountOptionError),
    #[error(transparent)]
    Name(#[from] NameError),
    #[error(transparent)]
    Identity(#[from] IdentityError),
    #[error(transparent)]
    Network(#[from] NetworkError),
    #[error(transparent)]
    Ip(#[from] IpError),
    #[error("{0:?} is not an IP address")]
    Address(String),
    #[error("{0} is not a logical unit number")]
    Lun(u32),
    #[error("invalid MAC address length: {0} bytes")]
    MacLength(usize),
}
