//! What a profile needs of its server's network stack, and whether two profiles can share one.
//!
//! A kernel has one route to a subnet, and delivers connections to its own addresses itself. So a service can reach
//! the network of a neighbour, or the neighbour itself, in place of the peer that it has when it is alone.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::net::IpAddr;

use ipnet::IpNet;

use super::{AdapterId, Name, Profile, VlanId, VlanMode, Vnic};

/// Why two profiles cannot both be on one server's network.
#[derive(Clone, Debug, derive_more::Display)]
#[display("{text}")]
pub struct SubnetConflict {
    pub adapters: [AdapterId; 2],
    text: String,
}

/// The addresses that an older vNIC has too, on another LAN or VLAN, as those of a test copy are.
#[derive(Debug, Default)]
pub struct CopiedAddresses(BTreeSet<(AdapterId, IpAddr)>);

impl CopiedAddresses {
    pub fn among<'a>(profiles: impl Iterator<Item = &'a Profile>) -> Self {
        let mut holders: BTreeMap<IpAddr, BTreeSet<AdapterId>> = BTreeMap::new();
        for vnic in profiles.flat_map(|profile| profile.vnics.values()) {
            vnic.addresses.iter().for_each(|address| _ = holders.entry(address.ip()).or_default().insert(vnic.id));
        }
        Self(holders.into_iter().flat_map(|(ip, ids)| ids.into_iter().skip(1).map(move |id| (id, ip))).collect())
    }

    pub fn contains(&self, adapter: AdapterId, address: IpAddr) -> bool {
        self.0.contains(&(adapter, address))
    }
}

impl Profile {
    /// Whether the server's own network stack has the profile's addresses.
    pub fn uses_servers_network(&self) -> bool {
        !self.application.vm && !self.application.settings.own_network
    }

    /// The vNICs that have addresses on the server's network.
    pub fn addressed_vnics(&self) -> impl Iterator<Item = &Vnic> {
        self.vnics.values().filter(|vnic| self.uses_servers_network() && !vnic.addresses.is_empty())
    }

    pub fn needs_ipv6(&self) -> bool {
        self.vnics.values().flat_map(|vnic| &vnic.addresses).any(|address| address.ip().is_ipv6())
    }

    /// The first reason why this profile and another one cannot be on one server. `is_copy`: see [`CopiedAddresses`].
    pub fn subnet_conflict(&self, other: &Self, is_copy: impl Fn(AdapterId, IpAddr) -> bool) -> Option<SubnetConflict> {
        let mut pairs = self.addressed_vnics().flat_map(|one| other.addressed_vnics().map(move |other| (one, other)));
        pairs.find_map(|(own, theirs)| {
            let (own, theirs) = (Port(&self.name, own), Port(&other.name, theirs));
            if own.segment() == theirs.segment() {
                return None;
            }
            let text = own
                .overlap(theirs)
                .or_else(|| own.capture(theirs, &is_copy))
                .or_else(|| theirs.capture(own, &is_copy))?;
            Some(SubnetConflict { adapters: [own.1.id, theirs.1.id], text })
        })
    }
}

/// A vNIC with the name of its profile.
#[derive(Clone, Copy)]
struct Port<'a>(&'a Name, &'a Vnic);

impl<'a> Port<'a> {
    fn segment(self) -> (&'a Name, Option<VlanId>) {
        let settings = &self.1.settings;
        (&settings.lan, if let VlanMode::Access(vlan) = settings.vlan { Some(vlan) } else { None })
    }

    fn place(self) -> String {
        let (lan, vlan) = self.segment();
        format!("{}LAN {lan}", vlan.map(|vlan| format!("VLAN {vlan} of ")).unwrap_or_default())
    }

    /// What it reaches without a gateway. A program always uses a link-local IPv6 subnet together with a device.
    fn subnets(self) -> impl Iterator<Item = IpNet> {
        let on_link = self.1.settings.routes.iter().filter(|route| route.gateway().is_none());
        let subnets =
            self.1.addresses.iter().map(|address| address.subnet()).chain(on_link.map(|route| route.destination()));
        subnets.filter(|subnet| !matches!(subnet, IpNet::V6(subnet) if subnet.addr().is_unicast_link_local()))
    }

    fn overlap(self, other: Self) -> Option<String> {
        self.subnets().find_map(|own| {
            let theirs = other.subnets().find(|theirs| theirs.contains(&own) || own.contains(theirs))?;
            Some(format!("{self} is in {own} on {}, and {other} is in {theirs} on {}", self.place(), other.place()))
        })
    }

    /// Set if this vNIC would get the connections that the client routes to the original of its address.
    fn capture(self, client: Self, is_copy: impl Fn(AdapterId, IpAddr) -> bool) -> Option<String> {
        let is_routed = |ip: IpAddr| client.1.settings.routes.iter().any(|route| route.destination().contains(&ip));
        let copy =
            self.1.addresses.iter().map(|address| address.ip()).find(|&ip| is_routed(ip) && is_copy(self.1.id, ip))?;
        Some(format!("{self} has a copy of the address {copy} on {}, and {client} has a route to it", self.place()))
    }
}

impl fmt::Display for Port<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.0, self.1.name)
    }
}
