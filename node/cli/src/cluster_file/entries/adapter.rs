//! `vnic.NAME` and `vhba.NAME`, in a template or a profile.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;

use serde::{Deserialize, Serialize};
use twinrail_proto::domain::{
    AllowedMacs, HostAddress, LunNumber, MacAddress, Mtu, Name, Prefix, ResourceKind, Restrictions, VlanId, Wwn,
};
use twinrail_proto::grpc::convert::{reference, vhba_like, vnic_like, write_restrictions};
use twinrail_proto::grpc::v1;

use super::{Pool, each, is_default, own, own_or_none, read, strange};
use crate::cluster_file::values::Range;
use crate::failure::Failure;
use crate::ip::Route;
use crate::spec::{mac_source, vlan, wwn_source};

/// A vNIC of a template or profile. If an updating template manages it, the profile's entry has only the MAC,
/// the addresses and the device name.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Vnic {
    #[serde(skip_serializing_if = "is_default")]
    pub mac: Option<MacAddress>,
    #[serde(skip_serializing_if = "is_default")]
    pub mac_pool: Option<Name>,
    #[serde(skip_serializing_if = "is_default")]
    pub lan: Option<Name>,
    #[serde(skip_serializing_if = "is_default")]
    pub vlan: Option<VlanId>,
    #[serde(skip_serializing_if = "is_default")]
    pub trunk: BTreeSet<VlanId>,
    #[serde(skip_serializing_if = "is_default")]
    pub mtu: Mtu,
    #[serde(skip_serializing_if = "is_default")]
    pub qos: Option<Name>,
    #[serde(skip_serializing_if = "is_default")]
    pub allow_macs: AllowedMacs,
    /// `None`: an existing vNIC keeps its addresses.
    #[serde(skip_serializing_if = "is_default")]
    pub address: Option<BTreeSet<HostAddress>>,
    #[serde(skip_serializing_if = "is_default")]
    pub ip_pool: Vec<Name>,
    #[serde(skip_serializing_if = "is_default")]
    pub route: Vec<Route>,
    #[serde(skip_serializing_if = "is_default")]
    #[serde(deserialize_with = "not_empty")]
    pub device_name: Option<String>,
    #[serde(skip_serializing_if = "is_default")]
    pub enforce_addresses: bool,
    #[serde(skip_serializing_if = "is_default")]
    pub allow_source: BTreeSet<Prefix>,
    #[serde(skip_serializing_if = "is_default")]
    pub peer: BTreeSet<MacAddress>,
    #[serde(skip_serializing_if = "is_default")]
    pub access_list: Option<Name>,
}

fn not_empty<'de, D: serde::Deserializer<'de>>(deserializer: D) -> Result<Option<String>, D::Error> {
    Ok(Some(String::deserialize(deserializer)?).filter(|it| !it.is_empty()))
}

impl Vnic {
    fn settings(&self) -> Result<v1::VnicTemplate, String> {
        let Self {
            mac: _,
            mac_pool,
            lan,
            vlan: access,
            trunk,
            mtu,
            qos,
            allow_macs,
            address: _,
            ip_pool,
            route,
            device_name,
            enforce_addresses,
            allow_source,
            peer,
            access_list,
        } = self;
        let restrictions = Restrictions {
            enforce_addresses: *enforce_addresses,
            allowed_sources: allow_source.clone(),
            peers: peer.clone(),
            access_list: access_list.clone(),
        };
        let trunk = Some(trunk).filter(|it| !it.is_empty());
        let number = |vlan: &VlanId| u32::from(vlan.get());
        Ok(v1::VnicTemplate {
            lan: reference(ResourceKind::Lan, lan.as_ref()),
            vlan: vlan(access.as_ref().map(number), trunk.map(|it| it.iter().map(number).collect()))?,
            mtu: Some(mtu.get().into()),
            qos_policy: reference(ResourceKind::QosPolicy, qos.as_ref()),
            allowed_macs: allow_macs.words(),
            ip_pools: ip_pool.iter().map(|it| reference(ResourceKind::Pool, Some(it))).collect(),
            routes: route.iter().map(ToString::to_string).collect(),
            restrictions: write_restrictions(&restrictions),
            device_name: device_name.clone().unwrap_or_default(),
            mac_pool: reference(ResourceKind::Pool, mac_pool.as_ref()),
        })
    }

    pub fn template(&self) -> Result<v1::VnicTemplate, String> {
        if self.mac.is_some() {
            return Err("a template cannot have a fixed MAC address; use mac_pool".to_owned());
        }
        if self.address.is_some() {
            return Err("a template cannot have a static IP address; use ip_pool".to_owned());
        }
        self.settings()
    }

    pub fn message(&self) -> Result<v1::Vnic, String> {
        let source = mac_source(text(self.mac).as_deref(), self.mac_pool.as_ref().map(Name::as_str));
        let source = source.map_err(in_words_of_the_file)?;
        let mut vnic = vnic_like(self.settings()?, source);
        vnic.addresses = self.address.iter().flatten().map(ToString::to_string).collect();
        Ok(vnic)
    }

    pub fn describe_template(template: &v1::VnicTemplate) -> Result<Self, Failure> {
        let v1::VnicTemplate {
            lan,
            vlan,
            mtu,
            qos_policy,
            allowed_macs,
            ip_pools,
            routes,
            restrictions,
            device_name,
            mac_pool,
        } = template;
        let v1::Restrictions { enforce_addresses, allowed_sources, peers, access_list } =
            restrictions.clone().unwrap_or_default();
        let id = |vlan: &u32| VlanId::try_from(*vlan).map_err(strange);
        let (vlan, trunk) = match vlan.as_ref().and_then(|v1::Vlan { mode }| mode.as_ref()) {
            None | Some(v1::vlan::Mode::Native(v1::vlan::Native {})) => (None, BTreeSet::new()),
            Some(v1::vlan::Mode::Access(vlan)) => (Some(id(vlan)?), BTreeSet::new()),
            Some(v1::vlan::Mode::Trunk(v1::vlan::Trunk { vlans })) => (None, each(vlans, id)?),
        };
        Ok(Self {
            mac: None,
            mac_pool: own_or_none(mac_pool)?,
            lan: own_or_none(lan)?,
            vlan,
            trunk,
            mtu: mtu.map_or(Ok(Mtu::DEFAULT), Mtu::try_from).map_err(strange)?,
            qos: own_or_none(qos_policy)?,
            allow_macs: AllowedMacs::parse(allowed_macs).map_err(strange)?,
            address: None,
            ip_pool: each(ip_pools, |it| own(it))?,
            route: each(routes, |it| read(it))?,
            device_name: Some(device_name.clone()).filter(|it| !it.is_empty()),
            enforce_addresses,
            allow_source: each(&allowed_sources, |it| read(it))?,
            peer: each(&peers, |it| read(it))?,
            access_list: own_or_none(&access_list)?,
        })
    }

    pub fn describe(vnic: &v1::Vnic, pools: &BTreeMap<Name, Pool>) -> Result<Self, Failure> {
        // The file has the MAC and the pool that contains it, whichever the source was.
        let v1::Vnic {
            name: _,
            adapter_id: _,
            mac,
            mac_source: _,
            lan,
            vlan,
            mtu,
            qos_policy,
            allowed_macs,
            addresses,
            ip_pools,
            routes,
            restrictions,
            device_name,
            home: _,
            etag: _,
            device: _,
        } = vnic.clone();
        let mac: MacAddress = read(&mac)?;
        let mac_pool = reference(ResourceKind::Pool, pool_of(mac, pools, |pool| &pool.mac_range).as_ref());
        let settings = v1::VnicTemplate {
            lan,
            vlan,
            mtu,
            qos_policy,
            allowed_macs,
            ip_pools,
            routes,
            restrictions,
            device_name,
            mac_pool,
        };
        let mut entry = Self::describe_template(&settings)?;
        entry.mac = Some(mac);
        entry.address = (!addresses.is_empty()).then(|| each(&addresses, |it| read(it))).transpose()?;
        Ok(entry)
    }
}

/// A vHBA of a template or profile; see [`Vnic`].
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Vhba {
    #[serde(skip_serializing_if = "is_default")]
    pub wwpn: Option<Wwn>,
    #[serde(skip_serializing_if = "is_default")]
    pub wwnn: Option<Wwn>,
    #[serde(skip_serializing_if = "is_default")]
    pub wwn_pool: Option<Name>,
    #[serde(skip_serializing_if = "is_default")]
    pub san: Option<Name>,
    #[serde(skip_serializing_if = "is_default")]
    pub luns: BTreeSet<LunNumber>,
    #[serde(skip_serializing_if = "is_default")]
    pub boot_lun: Option<LunNumber>,
    #[serde(skip_serializing_if = "is_default")]
    pub shared_luns: BTreeSet<LunNumber>,
    #[serde(skip_serializing_if = "is_default")]
    pub qos: Option<Name>,
}

impl Vhba {
    fn settings(&self) -> v1::VhbaTemplate {
        let Self { wwpn: _, wwnn: _, wwn_pool, san, luns, boot_lun, shared_luns, qos } = self;
        v1::VhbaTemplate {
            san: reference(ResourceKind::San, san.as_ref()),
            qos_policy: reference(ResourceKind::QosPolicy, qos.as_ref()),
            wwn_pool: reference(ResourceKind::Pool, wwn_pool.as_ref()),
            lun_mask: luns.iter().map(|it| it.get().into()).collect(),
            boot_lun: boot_lun.map(|it| it.get().into()),
            shared_luns: shared_luns.iter().map(|lun| lun.get().into()).collect(),
        }
    }

    pub fn template(&self) -> Result<v1::VhbaTemplate, String> {
        if self.wwpn.or(self.wwnn).is_some() {
            return Err("a template cannot have fixed WWNs; use wwn_pool".to_owned());
        }
        Ok(self.settings())
    }

    pub fn message(&self) -> Result<v1::Vhba, String> {
        let pool = self.wwn_pool.as_ref().map(Name::as_str);
        let source = wwn_source(text(self.wwpn).as_deref(), text(self.wwnn).as_deref(), pool);
        Ok(vhba_like(self.settings(), source.map_err(in_words_of_the_file)?))
    }

    pub fn describe_template(template: &v1::VhbaTemplate) -> Result<Self, Failure> {
        let v1::VhbaTemplate { san, qos_policy, wwn_pool, lun_mask, boot_lun, shared_luns } = template;
        let (san, qos, wwn_pool) = (own_or_none(san)?, own_or_none(qos_policy)?, own_or_none(wwn_pool)?);
        let lun = |number: &u32| LunNumber::new(*number).map_err(strange);
        let (luns, boot_lun) = (each(lun_mask, lun)?, boot_lun.as_ref().map(lun).transpose()?);
        let shared_luns = each(shared_luns, lun)?;
        Ok(Self { wwpn: None, wwnn: None, wwn_pool, san, luns, boot_lun, shared_luns, qos })
    }

    pub fn describe(vhba: &v1::Vhba, pools: &BTreeMap<Name, Pool>) -> Result<Self, Failure> {
        let v1::Vhba {
            initiator_name: _,
            name: _,
            adapter_id: _,
            wwpn,
            wwnn,
            wwn_source: _,
            san,
            qos_policy,
            lun_mask,
            boot_lun,
            shared_luns,
            home: _,
            etag: _,
            device: _,
            session: _,
            luns: _,
            path: _,
        } = vhba.clone();
        let wwpn: Wwn = read(&wwpn)?;
        let wwn_pool = reference(ResourceKind::Pool, pool_of(wwpn, pools, |pool| &pool.wwn_range).as_ref());
        let mut entry =
            Self::describe_template(&v1::VhbaTemplate { san, qos_policy, lun_mask, boot_lun, shared_luns, wwn_pool })?;
        entry.wwpn = Some(wwpn);
        entry.wwnn = Some(read(&wwnn)?);
        Ok(entry)
    }
}

fn text(value: Option<impl Display>) -> Option<String> {
    value.map(|value| value.to_string())
}

/// Converts option names in a message to file keys: `mac-pool` becomes `mac_pool`.
fn in_words_of_the_file(problem: String) -> String {
    problem.replace("-pool", "_pool")
}

/// The pool that contains an identity, whether allocated or fixed. Ranges never overlap, so there is at most one.
fn pool_of<I: Ord>(identity: I, pools: &BTreeMap<Name, Pool>, ranges: fn(&Pool) -> &Vec<Range<I>>) -> Option<Name> {
    let holds = |pool: &Pool| ranges(pool).iter().any(|Range(first, last)| *first <= identity && identity <= *last);
    pools.iter().find(|(_, pool)| holds(pool)).map(|(name, _)| name.clone())
}
