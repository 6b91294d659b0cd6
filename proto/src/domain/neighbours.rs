//! What a profile needs of its server's network stack, and whether two profiles can share one.
//!
//! A kernel has one route to a subnet. If the profiles have overlapping subnets on different LANs or VLANs, the
//! connections of one service reach the other's network, or the other service itself.

use std::fmt;

use ipnet::IpNet;

use super::{AdapterId, Name, Profile, VlanId, VlanMode, Vnic};

/// A subnet that a vNIC reaches without a gateway.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AttachedSubnet<'a> {
    pub adapter: AdapterId,
    profile: &'a Name,
    vnic: &'a Name,
    subnet: IpNet,
    segment: (&'a Name, Option<VlanId>),
}

#[derive(Clone, Copy, Debug, derive_more::Display)]
#[display("{_0}, and {_1}")]
pub struct SubnetConflict<'a>(pub AttachedSubnet<'a>, pub AttachedSubnet<'a>);

impl Profile {
    pub fn attached_subnets(&self) -> impl Iterator<Item = AttachedSubnet<'_>> {
        self.vnics.values().flat_map(move |vnic| {
            let vlan = if let VlanMode::Access(vlan) = vnic.settings.vlan { Some(vlan) } else { None };
            let segment = (&vnic.settings.lan, vlan);
            let attached = move |subnet| AttachedSubnet {
                adapter: vnic.id,
                profile: &self.name,
                vnic: &vnic.name,
                subnet,
                segment,
            };
            subnets_of(vnic).map(attached)
        })
    }

    pub fn needs_ipv6(&self) -> bool {
        self.vnics.values().flat_map(|vnic| &vnic.addresses).any(|address| address.ip().is_ipv6())
    }

    /// The first reason why this profile and another one cannot be on one server.
    pub fn subnet_conflict<'a>(&'a self, other: &'a Self) -> Option<SubnetConflict<'a>> {
        self.attached_subnets().find_map(|own| {
            let overlaps = |subnet: &IpNet| subnet.contains(&own.subnet) || own.subnet.contains(subnet);
            let theirs =
                other.attached_subnets().find(|theirs| theirs.segment != own.segment && overlaps(&theirs.subnet))?;
            Some(SubnetConflict(own, theirs))
        })
    }
}

/// Omits link-local IPv6 subnets, which a program always uses together with a device.
fn subnets_of(vnic: &Vnic) -> impl Iterator<Item = IpNet> {
    let on_link =
        vnic.settings.routes.iter().filter(|route| route.gateway().is_none()).map(|route| route.destination());
    let subnets = vnic.addresses.iter().map(|address| address.subnet()).chain(on_link);
    subnets.filter(|subnet| !matches!(subnet, IpNet::V6(subnet) if subnet.addr().is_unicast_link_local()))
}

impl fmt::Display for AttachedSubnet<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (lan, vlan) = self.segment;
        let vlan = vlan.map(|vlan| format!("VLAN {vlan} of ")).unwrap_or_default();
        write!(f, "{}/{} is in {} on {vlan}LAN {lan}", self.profile, self.vnic, self.subnet)
    }
}
