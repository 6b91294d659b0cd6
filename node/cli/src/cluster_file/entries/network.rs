//! `[lan.NAME]` and `[san.NAME]`.

use std::collections::{BTreeMap, BTreeSet};
use std::net::ToSocketAddrs;
use std::path::PathBuf;

use serde::{Deserialize, Deserializer, Serialize};
use twinrail_proto::domain::{
    LanLimits, LunNumber, MacAddress, Name, Prefix, ResourceKind, SanError, SanFence, SanPort, VlanSet, Wwn,
    port_with_addresses,
};
use twinrail_proto::grpc::convert::{resource_name, write_lan_limits};
use twinrail_proto::grpc::v1;

use super::{each, is_default, own, own_or_none, read, strange};
use crate::bandwidth::Speed;
use crate::cluster_file::values::{Block, Mask, Size, fence};
use crate::failure::Failure;

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Lan {
    #[serde(skip_serializing_if = "is_default", deserialize_with = "super::description")]
    pub description: String,
    /// The default uplink for non-witness directors that are not listed in `uplink`.
    #[serde(skip_serializing_if = "is_default")]
    pub port: Option<String>,
    #[serde(skip_serializing_if = "is_default")]
    pub uplink: BTreeMap<Name, String>,
    #[serde(skip_serializing_if = "is_default")]
    pub port_speed: Speed,
    #[serde(skip_serializing_if = "is_default")]
    pub allowed_vlans: VlanSet,
    #[serde(skip_serializing_if = "is_default")]
    pub allowed_mac_pools: BTreeSet<Name>,
    #[serde(skip_serializing_if = "is_default")]
    pub allowed_prefixes: BTreeSet<Prefix>,
    #[serde(skip_serializing_if = "is_default")]
    pub enforce_addresses: bool,
    #[serde(skip_serializing_if = "is_default")]
    pub peer: BTreeSet<MacAddress>,
    #[serde(skip_serializing_if = "is_default")]
    pub access_list: Option<Name>,
}

impl Lan {
    pub fn message(&self) -> v1::Lan {
        let Self {
            port: _,
            uplink,
            port_speed,
            allowed_vlans,
            allowed_mac_pools,
            allowed_prefixes,
            enforce_addresses,
            peer,
            access_list,
            description,
        } = self.clone();
        let limits = LanLimits {
            allowed_vlans,
            allowed_mac_pools,
            allowed_prefixes,
            enforce_addresses,
            peers: peer,
            access_list,
        };
        let uplinks = uplink.iter().map(|(director, port)| v1::LanUplink {
            director: resource_name(ResourceKind::Director, director),
            port: port.clone(),
        });
        v1::Lan {
            name: String::new(),
            uplinks: uplinks.collect(),
            port_mbps: port_speed.0,
            limits: write_lan_limits(&limits),
            etag: String::new(),
            create_time: None,
            update_time: None,
            bandwidth: BTreeMap::new(),
            description,
        }
    }

    pub fn describe(lan: &v1::Lan) -> Result<Self, Failure> {
        let v1::Lan {
            name: _,
            uplinks,
            port_mbps,
            limits,
            etag: _,
            create_time: _,
            update_time: _,
            bandwidth: _,
            description: text,
        } = lan;
        let v1::LanLimits { allowed_vlans, allowed_mac_pools, allowed_prefixes, enforce_addresses, peers, access_list } =
            limits.clone().unwrap_or_default();
        Ok(Self {
            description: text.clone(),
            port: None,
            port_speed: Speed(*port_mbps),
            allowed_vlans: read(&allowed_vlans)?,
            allowed_mac_pools: each(&allowed_mac_pools, |it| own(it))?,
            allowed_prefixes: each(&allowed_prefixes, |it| read(it))?,
            enforce_addresses,
            peer: each(&peers, |it| read(it))?,
            access_list: own_or_none(&access_list)?,
            uplink: each(uplinks, |v1::LanUplink { director, port }| Ok((own(director)?, port.clone())))?,
        })
    }
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct San {
    #[serde(skip_serializing_if = "is_default", deserialize_with = "super::description")]
    pub description: String,
    /// The default uplink, as for a LAN.
    #[serde(skip_serializing_if = "is_default", deserialize_with = "port")]
    pub port: Option<SanPort>,
    #[serde(skip_serializing_if = "is_default", deserialize_with = "uplinks")]
    pub uplink: BTreeMap<Name, SanPort>,
    #[serde(skip_serializing_if = "is_default", with = "fence")]
    pub fence: SanFence,
    #[serde(skip_serializing_if = "is_default")]
    pub initiator_prefix: String,
    #[serde(skip_serializing_if = "is_default")]
    pub driver: Option<Name>,
    #[serde(skip_serializing_if = "is_default")]
    pub chap_user: Option<String>,
    /// Read only if the CHAP user is new. The API never returns secrets, so this is never exported.
    #[serde(skip_serializing_if = "is_default")]
    pub chap_secret_file: Option<PathBuf>,
    #[serde(skip_serializing_if = "is_default")]
    pub target_chap: Option<Chap>,
    #[serde(skip_serializing_if = "is_default")]
    pub vhba_chap: BTreeMap<Wwn, Chap>,
    #[serde(skip_serializing_if = "is_default")]
    pub header_digest: bool,
    #[serde(skip_serializing_if = "is_default")]
    pub data_digest: bool,
    #[serde(skip_serializing_if = "is_default")]
    pub disk: BTreeMap<Name, Disk>,
    #[serde(skip_serializing_if = "is_default")]
    pub mask: BTreeSet<Mask>,
    #[serde(skip_serializing_if = "is_default")]
    pub allowed_wwn_pools: BTreeSet<Name>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Disk {
    pub size: Size,
    #[serde(default, skip_serializing_if = "is_default")]
    pub block: Block,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Chap {
    pub user: String,
    /// As `chap_secret_file`.
    #[serde(default, skip_serializing_if = "is_default")]
    pub secret_file: Option<PathBuf>,
}

/// The CHAP secrets of one SAN. Those that the cluster knows are empty or missing.
#[derive(Clone, Default)]
pub struct Secrets {
    pub common: String,
    pub target: String,
    pub vhbas: BTreeMap<Wwn, String>,
}

/// A port that may have host names. They are looked up here, so that the file can be compared with the cluster.
#[derive(Deserialize)]
#[serde(try_from = "String")]
struct TypedPort(SanPort);

impl TryFrom<String> for TypedPort {
    type Error = SanError;

    fn try_from(text: String) -> Result<Self, SanError> {
        port_with_addresses(&text, |it| it.to_socket_addrs())?.parse().map(Self)
    }
}

fn port<'de, D: Deserializer<'de>>(from: D) -> Result<Option<SanPort>, D::Error> {
    TypedPort::deserialize(from).map(|it| Some(it.0))
}

fn uplinks<'de, D: Deserializer<'de>>(from: D) -> Result<BTreeMap<Name, SanPort>, D::Error> {
    Ok(BTreeMap::<Name, TypedPort>::deserialize(from)?.into_iter().map(|(name, it)| (name, it.0)).collect())
}

impl San {
    pub fn message(&self, secrets: Secrets) -> v1::San {
        let Self {
            port: _,
            uplink,
            fence,
            initiator_prefix,
            driver,
            chap_user,
            chap_secret_file: _,
            target_chap,
            vhba_chap,
            header_digest,
            data_digest,
            disk,
            mask,
            allowed_wwn_pools,
            description,
        } = self;
        let Secrets { common, target, vhbas } = secrets;
        let chap = |Chap { user, secret_file: _ }: &Chap, secret| v1::Chap { user: user.clone(), secret };
        let vhba_chap = vhba_chap
            .iter()
            .map(|(wwpn, it)| (wwpn.to_string(), chap(it, vhbas.get(wwpn).cloned().unwrap_or_default())));
        let uplinks = uplink.iter().map(|(director, port)| v1::SanUplink {
            director: resource_name(ResourceKind::Director, director),
            port: port.to_string(),
        });
        let disks = disk.iter().map(|(name, Disk { size, block })| {
            (name.to_string(), v1::SanDisk { octets: size.0, block_length: block.0 })
        });
        let masks = mask.iter().map(|Mask { wwpn, lun, disk }| v1::LunMask {
            wwpn: wwpn.to_string(),
            lun: lun.get().into(),
            disk: disk.to_string(),
        });
        let fence = match fence {
            SanFence::LunReset => v1::SanFence::LunReset,
            SanFence::Login => v1::SanFence::Login,
        };
        v1::San {
            name: String::new(),
            uplinks: uplinks.collect(),
            fence: fence.into(),
            initiator_prefix: initiator_prefix.clone(),
            driver: driver.as_ref().map(Name::to_string).unwrap_or_default(),
            chap: chap_user.clone().map(|user| v1::Chap { user, secret: common }),
            target_chap: target_chap.as_ref().map(|it| chap(it, target)),
            vhba_chap: vhba_chap.collect(),
            header_digest: *header_digest,
            data_digest: *data_digest,
            disks: disks.collect(),
            masks: masks.collect(),
            allowed_wwn_pools: allowed_wwn_pools.iter().map(|pool| resource_name(ResourceKind::Pool, pool)).collect(),
            etag: String::new(),
            create_time: None,
            update_time: None,
            description: description.clone(),
        }
    }

    pub fn describe(san: &v1::San) -> Result<Self, Failure> {
        let v1::San {
            name: _,
            uplinks,
            fence: _,
            initiator_prefix,
            driver,
            chap,
            target_chap,
            vhba_chap,
            header_digest,
            data_digest,
            disks,
            masks,
            allowed_wwn_pools,
            etag: _,
            create_time: _,
            update_time: _,
            description,
        } = san;
        let fence = match san.fence() {
            v1::SanFence::Unspecified | v1::SanFence::LunReset => SanFence::LunReset,
            v1::SanFence::Login => SanFence::Login,
        };
        Ok(Self {
            description: description.clone(),
            port: None,
            uplink: each(uplinks, |v1::SanUplink { director, port }| Ok((own(director)?, read(port)?)))?,
            fence,
            initiator_prefix: initiator_prefix.clone(),
            driver: (!driver.is_empty()).then(|| read(driver)).transpose()?,
            chap_user: chap.as_ref().map(|it| describe_chap(it).user),
            chap_secret_file: None,
            target_chap: target_chap.as_ref().map(describe_chap),
            vhba_chap: each(vhba_chap, |(wwpn, it)| Ok((read(wwpn)?, describe_chap(it))))?,
            header_digest: *header_digest,
            data_digest: *data_digest,
            disk: each(disks, |(name, it)| Ok((read(name)?, describe_disk(it))))?,
            mask: each(masks, describe_mask)?,
            allowed_wwn_pools: each(allowed_wwn_pools, |pool| own(pool))?,
        })
    }
}

fn describe_chap(v1::Chap { user, secret: _ }: &v1::Chap) -> Chap {
    Chap { user: user.clone(), secret_file: None }
}

fn describe_disk(v1::SanDisk { octets, block_length }: &v1::SanDisk) -> Disk {
    Disk { size: Size(*octets), block: Block(*block_length) }
}

fn describe_mask(v1::LunMask { wwpn, lun, disk }: &v1::LunMask) -> Result<Mask, Failure> {
    Ok(Mask { wwpn: read(wwpn)?, lun: LunNumber::new(*lun).map_err(strange)?, disk: read(disk)? })
}
