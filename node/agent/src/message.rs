//! The fields that directors' messages and the device daemon's orders have in common, and the errors of both.

use std::collections::BTreeSet;
use std::net::IpAddr;

use twinrail_datapath::auth::{RailKey, RailKeys};
use twinrail_proto::domain::{DirectorId, IdentityError, IpError, Name, NameError, NetworkError, RailAddresses};
use twinrail_proto::grpc::internal::v1 as wire;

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

pub fn director(peer: wire::DirectorPeer) -> Result<(DirectorId, Name, RailAddresses), MessageError> {
    let wire::DirectorPeer { name, rail_a, rail_b, id } = peer;
    Ok((DirectorId(id), Name::new(name)?, RailAddresses { a: address(rail_a)?, b: address(rail_b)? }))
}

pub fn mask(luns: Vec<u32>) -> Result<BTreeSet<u16>, MessageError> {
    luns.into_iter().map(|it| u16::try_from(it).map_err(|_| MessageError::Lun(it))).collect()
}

fn address(text: String) -> Result<IpAddr, MessageError> {
    text.parse().map_err(|_| MessageError::Address(text))
}

/// `None` unless `signing` has the length of a key.
pub fn read_rail_keys(signing: &[u8], other: &[u8]) -> Option<RailKeys> {
    let key = |bytes: &[u8]| bytes.try_into().ok().map(RailKey);
    Some(RailKeys { signing: key(signing)?, other: key(other) })
}
