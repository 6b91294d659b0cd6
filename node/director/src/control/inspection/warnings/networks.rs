//! LAN ports that do not work, and IP addresses that collide with a rail or a gateway.

use futures::future::join_all;
use tokio::task::spawn_blocking;
use tokio::time::{Instant, timeout_at};
use twinrail_datapath::{InterfaceAddress, interface_addresses};
use twinrail_proto::domain::{
    AdapterKind, HostAddress, Lan, Pool, PoolRanges, Profile, Rail, Resource, ResourceKind, VnicSettings,
};
use twinrail_proto::grpc::convert::{adapter_name, resource_name};
use twinrail_proto::grpc::v1::{Disruption, Reason};
use twinrail_raft_store::state::State;

use super::warning;
use crate::cluster::calls::cluster::Cluster;
use crate::cluster::core::Core;
use crate::control::inspection::inspect::inspect_port;
use crate::control::inspection::ports::describe_fault;

pub(super) async fn check_ports(cluster: &Cluster, lan: &Lan, deadline: Instant) -> Vec<Disruption> {
    let checks = lan.uplinks.iter().map(|(director, port)| async move {
        let state = timeout_at(deadline, inspect_port(cluster, director, port)).await.ok()??;
        let fault = describe_fault(state)?;
        let text = format!("director {director} cannot serve LAN {}: its port {port} {fault}", lan.name);
        Some(warning(resource_name(ResourceKind::Director, director), Reason::LanPortUnusable, text))
    });
    join_all(checks).await.into_iter().flatten().collect()
}

/// The state has no prefix lengths for the rails, so this director's own subnets stand for them.
pub(super) async fn check_addresses(core: &Core, resources: &[&Resource], deadline: Instant) -> Vec<Disruption> {
    let assignments: Vec<Assignment> = resources.iter().copied().flat_map(assignments).collect();
    if assignments.is_empty() {
        return Vec::new();
    }
    let Ok(Ok(Ok(local))) = timeout_at(deadline, spawn_blocking(interface_addresses)).await else { return Vec::new() };
    let rails = core.config.rails.addresses();
    let mut warnings = Vec::new();
    for rail in Rail::ALL {
        let Some(own) = local.iter().find(|local| local.address == rails.on(rail)) else { continue };
        for assignment in assignments.iter().filter(|assignment| overlaps(assignment.address, own)) {
            let text = format!(
                "{} overlaps the subnet of rail {rail} ({}/{} on director {}), so a server may route rail traffic into \
                 a vNIC; use another subnet",
                assignment.description, own.address, own.prefix_length, core.own
            );
            warnings.push(warning(assignment.resource.clone(), Reason::AddressInRailSubnet, text));
        }
    }
    warnings
}

/// A router's profile has the address of a gateway on purpose. In any other profile, it is a mistake.
pub(super) fn check_gateways(state: &State, before: Option<&Profile>, profile: &Profile) -> Vec<Disruption> {
    let mut warnings = Vec::new();
    for vnic in profile.vnics.values() {
        let previous = before.and_then(|before| before.vnics.get(&vnic.name));
        let is_new = |address: &&HostAddress| previous.is_none_or(|old| !old.addresses.contains(address));
        for ip in vnic.addresses.iter().filter(is_new).map(|address| address.ip()) {
            let uses_it = |other: &VnicSettings| {
                let is_near = other.lan == vnic.settings.lan && other.vlan == vnic.settings.vlan;
                is_near && other.routes.iter().any(|route| route.gateway() == Some(ip))
            };
            let mut users = state.routing_through(ip);
            if let Some(user) = users.find(|user| user.vnics.values().any(|other| uses_it(&other.settings))) {
                let (name, user) = (&profile.name, &user.name);
                let text =
                    format!("{ip} is the gateway of profile {user}; use another address, unless {name} is that router");
                warnings.push(warning(
                    adapter_name(name, AdapterKind::Vnic, &vnic.name),
                    Reason::AddressIsGateway,
                    text,
                ));
            }
        }
    }
    warnings
}

/// A vNIC's address, or the first address of a pool's range.
struct Assignment {
    resource: String,
    description: String,
    address: HostAddress,
}

fn assignments(resource: &Resource) -> Vec<Assignment> {
    let mut all = Vec::new();
    match resource {
        Resource::Profile(profile) => {
            for vnic in profile.vnics.values() {
                all.extend(vnic.addresses.iter().map(|&address| Assignment {
                    resource: adapter_name(&profile.name, AdapterKind::Vnic, &vnic.name),
                    description: format!("address {address} of {}/{}", profile.name, vnic.name),
                    address,
                }));
            }
        }
        Resource::Pool(Pool { name, ranges: PoolRanges::Ip(ranges), .. }) => {
            all.extend(ranges.iter().map(|&(first, last)| Assignment {
                resource: resource_name(ResourceKind::Pool, name),
                description: format!("range {}-{last} of pool {name}", first.ip()),
                address: first,
            }));
        }
        _ => {}
    }
    all
}

fn overlaps(address: HostAddress, rail: &InterfaceAddress) -> bool {
    rail.shares_subnet_with(address.ip()) || address.subnet().contains(&rail.address)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_subnet_overlaps_a_rail_if_either_contains_the_other() {
        let rail = InterfaceAddress { address: [10, 71, 1, 1].into(), prefix_length: 24, device: 2, permanent: true };
        for address in ["10.71.1.50/24", "10.71.1.50/28", "10.9.0.5/8"] {
            assert!(overlaps(address.parse().unwrap(), &rail), "{address}");
        }
        for address in ["10.71.2.50/24", "fd71::5/64"] {
            assert!(!overlaps(address.parse().unwrap(), &rail), "{address}");
        }
    }
}
