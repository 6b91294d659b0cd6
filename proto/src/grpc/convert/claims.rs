//! Claims in the messages between agents and directors.

use std::collections::BTreeSet;
use std::net::IpAddr;

use crate::domain::{AdapterId, LunRule, LunRules, MountSource, Volume};
use crate::grpc::internal::v1::address_claims::Address;
use crate::grpc::internal::v1::{self as wire, AddressClaims, DiskClaims, Volumes, lun_rules, volumes};

pub fn write_disk_claims(disks: &BTreeSet<String>) -> DiskClaims {
    DiskClaims { names: disks.iter().cloned().collect() }
}

pub fn write_address_claims(addresses: &BTreeSet<(AdapterId, IpAddr)>) -> AddressClaims {
    let addresses = addresses.iter().map(|(adapter, ip)| Address { adapter: adapter.0, ip: ip.to_string() });
    AddressClaims { addresses: addresses.collect() }
}

/// An address that cannot be parsed is not claimed.
pub fn read_address_claims(claims: &AddressClaims) -> BTreeSet<(AdapterId, IpAddr)> {
    let read = |address: &Address| Some((AdapterId(address.adapter), address.ip.parse().ok()?));
    claims.addresses.iter().filter_map(read).collect()
}

pub fn write_volumes(volumes: &[Volume]) -> Volumes {
    let write = |Volume { source, name, target: _ }: &Volume| {
        let MountSource { adapter, lun, partition } = *source;
        volumes::Volume { adapter: adapter.0, lun, partition, name: name.clone() }
    };
    Volumes { volumes: volumes.iter().map(write).collect() }
}

pub fn read_volumes(Volumes { volumes }: &Volumes) -> Vec<Volume> {
    let read = |volumes::Volume { adapter, lun, partition, name }| Volume {
        source: MountSource { adapter: AdapterId(adapter), lun, partition },
        name,
        target: None,
    };
    volumes.iter().cloned().map(read).collect()
}

pub fn write_lun_rules(rules: LunRules) -> wire::LunRules {
    let write = |(lun, LunRule { volume, accepted_at, is_writer, is_refused })| {
        (u32::from(lun), lun_rules::Rule { volume, accepted_at, is_writer, is_refused })
    };
    wire::LunRules { luns: rules.into_iter().map(write).collect() }
}

pub fn read_lun_rules(wire::LunRules { luns }: wire::LunRules) -> LunRules {
    let read = |(lun, lun_rules::Rule { volume, accepted_at, is_writer, is_refused })| {
        Some((u16::try_from(lun).ok()?, LunRule { volume, accepted_at, is_writer, is_refused }))
    };
    luns.into_iter().filter_map(read).collect()
}
