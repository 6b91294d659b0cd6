//! The addresses and routes of a vNIC, configured with iproute2.
//!
//! Each vNIC has its own routing table, selected by source address, so that replies leave through the vNIC even if the
//! server or another profile has its own default route. The main table gets the same routes, and the subnet's route,
//! with a high metric: they never replace one of the server's.

#![expect(clippy::disallowed_methods, reason = "/proc")]

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::time::Duration;

use serde_json::Value;
use twinrail_datapath::host_settings;
use twinrail_datapath::{announce_addresses, interface_addresses, port_state};
use twinrail_proto::domain::{HostAddress, IpNet, IpRoute, UplinkState};

use super::command::{query_in, tool};
use super::network::Network;
use super::plan::Nic;
use crate::status::Adapter;

/// The priority of the routing rules. Added to the adapter ID, it is also the metric.
pub const PRIORITY: u32 = 7405;
/// Added to the adapter ID, this is the number of the vNIC's routing table.
const FIRST_TABLE: u32 = 740_500_000;
/// Increases when a release configures vNICs differently, so that a new agent updates those of the previous one.
pub const LAYOUT: u32 = 1;
const TIMEOUT: Duration = Duration::from_secs(30);

/// One object of the kernel's configuration, in the words of `ip`.
#[derive(Debug, PartialEq)]
struct Object {
    is_ipv4: bool,
    /// `address`, `route` or `rule`.
    kind: &'static str,
    arguments: String,
}

/// Changes the configuration from `before` to `after`.
pub async fn configure(before: Option<&Nic>, after: &Nic) -> Result<(), String> {
    let network = &after.network;
    restrict_servers_arp(network)?;
    // A gateway is accepted only while its subnet has a route, which may have yielded to one of the server's.
    for address in before.iter().flat_map(|nic| &nic.addresses).filter(|address| after.addresses.contains(address)) {
        // It is the same route as the kernel's, so that it does not appear twice when the address is restored.
        let mut route = subnet_route(after, address.subnet());
        route.arguments += " proto kernel";
        route.arguments.extend(route.is_ipv4.then(|| format!(" src {}", address.ip())));
        _ = apply(network, [&route].into_iter(), |_| "add").await;
    }
    let changed =
        change(network, after.device.as_str(), &before.map(objects).unwrap_or_default(), &objects(after)).await;
    for address in &after.addresses {
        yield_to_wider_subnet(after, address.subnet()).await?;
    }
    changed
}

/// Whether the kernel has at least one of the vNIC's addresses.
pub fn has_any(nic: &Nic) -> bool {
    let present = nic.network.enter(interface_addresses).unwrap_or_default();
    present.iter().any(|found| nic.addresses.iter().any(|address| address.ip() == found.address))
}

/// A profile's own network has no devices but its vNICs.
pub fn restrict_servers_arp(network: &Network) -> Result<(), String> {
    if network.is_own() { Ok(()) } else { restrict_arp(network, "all") }
}

/// By default Linux answers ARP for any of its addresses on every NIC, with that NIC's MAC, and names any of them in
/// its requests. The setting of the NIC that sends counts, so the server's own NICs need it too. A stricter value stays.
pub fn restrict_arp(network: &Network, device: &str) -> Result<(), String> {
    for (setting, value, sufficient) in [("arp_ignore", "1", &["1", "2", "8"][..]), ("arp_announce", "2", &["2"])] {
        let name = format!("ipv4/conf/{device}/{setting}");
        let path = format!("/proc/sys/net/{name}");
        if !network.enter(|| std::fs::read_to_string(&path)).is_ok_and(|present| sufficient.contains(&present.trim())) {
            // A vNIC's own settings end with the device.
            let written = if device == "all" {
                host_settings::change(&name, value)
            } else {
                network.enter(|| std::fs::write(&path, value))
            };
            written.map_err(|error| format!("cannot write {path}: {error}"))?;
        }
    }
    Ok(())
}

/// A metric does not help against a longer prefix. If one of the server's own subnets contains the vNIC's, the vNIC's
/// route leaves the main table.
async fn yield_to_wider_subnet(nic: &Nic, subnet: IpNet) -> Result<(), String> {
    if has_wider_subnet(nic, subnet).await? {
        // It is already gone if another address has the same subnet.
        _ = apply(&nic.network, [&subnet_route(nic, subnet)].into_iter(), |_| "delete").await;
    }
    Ok(())
}

async fn has_wider_subnet(nic: &Nic, subnet: IpNet) -> Result<bool, String> {
    let routes = show(&nic.network, subnet.addr().is_ipv4(), &["route", "show", "match", &subnet.to_string()]).await?;
    let is_own_wider_subnet = |route: &Value| {
        let destination = route["dst"].as_str().and_then(|text| text.parse::<IpNet>().ok());
        let is_own = route["metric"].as_u64().is_none_or(|metric| metric < PRIORITY.into());
        is_own && route["gateway"].is_null() && destination.is_some_and(|it| it.prefix_len() < subnet.prefix_len())
    };
    Ok(routes.iter().any(is_own_wider_subnet))
}

/// Sets the device up, and adds whatever the kernel lacks. Returns what was missing.
pub async fn restore(nic: &Nic) -> Result<Vec<String>, String> {
    let device = nic.device.as_str();
    let mut restored = Vec::new();
    if nic.network.enter(|| Ok(port_state(device))).is_ok_and(|state| state == Some(UplinkState::Down)) {
        tool(nic.network.command("ip").args(["link", "set", "dev", device, "up"]), "", TIMEOUT).await?;
        restored.push("link up".to_owned());
    }
    restored.extend(missing(nic).await?.iter().map(|object| format!("{} {}", object.kind, object.arguments)));
    if !restored.is_empty() {
        configure(Some(nic), nic).await?;
        announce(nic.clone());
    }
    Ok(restored)
}

async fn missing(nic: &Nic) -> Result<Vec<Object>, String> {
    let mut present = Vec::new();
    for is_ipv4 in nic.addresses.iter().map(|address| address.ip().is_ipv4()).collect::<BTreeSet<_>>() {
        present.extend(present_objects(&nic.network, nic.device.as_str(), is_ipv4).await?);
    }
    let mut missing: Vec<Object> = objects(nic).into_iter().filter(|object| !present.contains(object)).collect();
    // The kernel adds no route for the subnet of a single address.
    let subnets = nic.addresses.iter().map(|address| address.subnet());
    for subnet in subnets.filter(|subnet| subnet.prefix_len() < subnet.max_prefix_len()) {
        let route = subnet_route(nic, subnet);
        missing.retain(|object| *object != route);
        if !present.contains(&route) && !has_wider_subnet(nic, subnet).await? {
            missing.push(route);
        }
    }
    Ok(missing)
}

/// What the kernel has for one IP version, in the same words as [`objects_of`].
async fn present_objects(network: &Network, device: &str, is_ipv4: bool) -> Result<Vec<Object>, String> {
    let mut objects = present_rules(network, is_ipv4).await?;
    let mut add = |kind, arguments| objects.push(Object { is_ipv4, kind, arguments });
    let links = show(network, is_ipv4, &["address", "show", "dev", device]).await?;
    for address in links.iter().filter_map(|link| link["addr_info"].as_array()).flatten() {
        let [ip, length, metric] = ["local", "prefixlen", "metric"].map(|key| text(&address[key]));
        add("address", format!("{ip}/{length} dev {device} metric {metric}{}", if is_ipv4 { "" } else { " nodad" }));
    }
    for route in show(network, is_ipv4, &["route", "show", "table", "all", "dev", device]).await? {
        let Some(to) = destination(&route, is_ipv4) else { continue };
        let via = route["gateway"].as_str().map(|gateway| format!(" via {gateway}")).unwrap_or_default();
        let key = if route["table"].is_null() { "metric" } else { "table" };
        add("route", format!("{to}{via} dev {device} {key} {}", text(&route[key])));
    }
    Ok(objects)
}

async fn present_rules(network: &Network, is_ipv4: bool) -> Result<Vec<Object>, String> {
    let read = |rule: &Value| {
        let [source, table, priority] = ["src", "table", "priority"].map(|key| text(&rule[key]));
        Object { is_ipv4, kind: "rule", arguments: format!("from {source} lookup {table} priority {priority}") }
    };
    Ok(show(network, is_ipv4, &["rule", "show"]).await?.iter().map(read).collect())
}

fn text(value: &Value) -> String {
    value.as_str().map_or_else(|| value.to_string(), str::to_owned)
}

/// Of a route that `ip` shows.
pub(super) fn destination(route: &Value, is_ipv4: bool) -> Option<IpNet> {
    match route["dst"].as_str()? {
        "default" => if is_ipv4 { "0.0.0.0/0" } else { "::/0" }.parse().ok(),
        to => to.parse().ok().or(to.parse::<IpAddr>().ok().map(IpNet::from)),
    }
}

pub(super) async fn show(network: &Network, is_ipv4: bool, command: &[&str]) -> Result<Vec<Value>, String> {
    let output = query_in(network, "ip", &[&[if is_ipv4 { "-4" } else { "-6" }, "-json"], command].concat()).await?;
    Ok(serde_json::from_str(&output).unwrap_or_default())
}

/// Configures a vNIC that is named `device` in the calling thread's namespace. The name must be safe in `ip -batch`.
pub async fn configure_in_container(vnic: &Adapter, device: &str) -> Result<(), String> {
    // Rules may be left from an earlier attachment.
    let wanted = objects_of(vnic.id, device, &vnic.addresses, &vnic.routes);
    change(&Network::default(), device, &wanted, &wanted).await
}

async fn change(network: &Network, device: &str, old: &[Object], wanted: &[Object]) -> Result<(), String> {
    restrict_arp(network, device)?;
    if wanted.iter().any(|object| !object.is_ipv4) {
        _ = network.enter(|| enable_ipv6(device));
    }
    _ = apply(network, old.iter().filter(|object| !wanted.contains(object)), |_| "delete").await;
    // A rule cannot be replaced, and without it replies would take another way for a moment.
    let mut rules = Vec::new();
    for is_ipv4 in old.iter().map(|object| object.is_ipv4).collect::<BTreeSet<_>>() {
        rules.extend(present_rules(network, is_ipv4).await?);
    }
    let new = wanted.iter().filter(|object| !rules.contains(object));
    apply(network, new, |object| if object.kind == "rule" { "add" } else { "replace" }).await
}

/// A server may disable IPv6 for all new devices. If this fails, adding the address fails too, and says why.
fn enable_ipv6(device: &str) -> std::io::Result<()> {
    std::fs::write(format!("/proc/sys/net/ipv6/conf/{device}/disable_ipv6"), "0")?;
    // Without IPv6 on the loopback device, the service's check could not reach the address.
    let loopback = "ipv6/conf/lo/disable_ipv6";
    if std::fs::read_to_string(format!("/proc/sys/net/{loopback}"))?.trim() != "0" {
        host_settings::change(loopback, "0")?;
    }
    Ok(())
}

/// Errors are ignored: whatever belonged to a deleted device has gone with it.
pub async fn remove(nic: &Nic) {
    _ = apply(&nic.network, objects(nic).iter(), |_| "delete").await;
}

/// Announces the addresses three times in two seconds, in the background.
pub fn announce(nic: Nic) {
    tokio::spawn(async move {
        for _ in 0..3 {
            let Nic { device, addresses, network, .. } = nic.clone();
            let send =
                move || network.enter(|| announce_addresses(device.as_str(), addresses.iter().map(|it| it.ip())));
            if let Ok(Err(error)) = tokio::task::spawn_blocking(send).await {
                // Usually the profile has just left again.
                return tracing::debug!(device = %nic.device, %error, "cannot announce a vNIC's addresses");
            }
            tokio::time::sleep(Duration::from_secs(1)).await;
        }
    });
}

/// A mistake in a profile must not cut the server off from its directors, since only they could undo it.
pub fn check(nic: &Nic, rails: &[IpAddr]) -> Result<(), String> {
    if nic.network.is_own() {
        return Ok(());
    }
    let routes = nic.routes.iter().filter(|it| !it.is_default()).map(|it| it.destination());
    for network in nic.addresses.iter().map(|it| it.subnet()).chain(routes) {
        if let Some(rail) = rails.iter().find(|it| network.contains(*it)) {
            return Err(format!(
                "{network} contains the rail address {rail}; use a network that is separate from the rails"
            ));
        }
    }
    Ok(())
}

/// The route that the kernel adds to the main table for an address.
fn subnet_route(nic: &Nic, subnet: IpNet) -> Object {
    let arguments = format!("{subnet} dev {} metric {}", nic.device, PRIORITY.saturating_add(nic.adapter));
    Object { is_ipv4: subnet.addr().is_ipv4(), kind: "route", arguments }
}

fn objects(Nic { adapter, device, addresses, routes, .. }: &Nic) -> Vec<Object> {
    objects_of(*adapter, device.as_str(), addresses, routes)
}

fn objects_of(adapter: u32, device: &str, addresses: &[HostAddress], routes: &[IpRoute]) -> Vec<Object> {
    let (table, metric) = (FIRST_TABLE.saturating_add(adapter), PRIORITY.saturating_add(adapter));
    let mut objects = Vec::new();
    let mut add =
        |network: IpNet, kind, arguments| objects.push(Object { is_ipv4: network.addr().is_ipv4(), kind, arguments });
    for address in addresses {
        // An address is probed before its first use, and detecting duplicates again would delay a move by a second.
        let (subnet, flags) = (address.subnet(), if address.ip().is_ipv6() { " nodad" } else { "" });
        add(subnet, "address", format!("{address} dev {device} metric {metric}{flags}"));
        add(subnet, "route", format!("{subnet} dev {device} table {table}"));
        add(subnet, "rule", format!("from {} lookup {table} priority {PRIORITY}", address.ip()));
    }
    // A gateway may be reachable only by a route on the link.
    let (on_link, others): (Vec<&IpRoute>, Vec<&IpRoute>) = routes.iter().partition(|it| it.gateway().is_none());
    for route in on_link.into_iter().chain(others) {
        let to = route.destination();
        let via = route.gateway().map(|gateway| format!(" via {gateway}")).unwrap_or_default();
        add(to, "route", format!("{to}{via} dev {device} metric {metric}"));
        add(to, "route", format!("{to}{via} dev {device} table {table}"));
    }
    objects
}

async fn apply<'a>(
    network: &Network,
    objects: impl Iterator<Item = &'a Object>,
    verb: fn(&Object) -> &'static str,
) -> Result<(), String> {
    let (ipv4, ipv6): (Vec<&Object>, Vec<&Object>) = objects.partition(|it| it.is_ipv4);
    let mut result = Ok(());
    for (family, objects) in [("-4", ipv4), ("-6", ipv6)].into_iter().filter(|it| !it.1.is_empty()) {
        let lines: Vec<String> =
            objects.iter().map(|it| format!("{} {} {}\n", it.kind, verb(it), it.arguments)).collect();
        let done = tool(network.command("ip").args([family, "-force", "-batch", "-"]), &lines.concat(), TIMEOUT).await;
        result = result.and(done.map(drop).map_err(|error| with_command(&error, &lines)));
    }
    result
}

/// `ip` names a failed command only by its line number.
fn with_command(error: &str, lines: &[String]) -> String {
    let found = error.split_once(" Command failed -:").and_then(|(cause, rest)| {
        let number: usize = rest.split(' ').next()?.parse().ok()?;
        Some(format!("`ip {}`: {cause}", lines.get(number.checked_sub(1)?)?.trim_end()))
    });
    found.unwrap_or_else(|| error.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn nic(address: &str, route: &str) -> Nic {
        let (addresses, routes) = (vec![address.parse().unwrap()], vec![route.parse().unwrap()]);
        Nic { adapter: 7, device: "eth0".parse().unwrap(), addresses, routes, network: Network::default() }
    }

    #[test]
    fn nothing_may_divert_the_rails() {
        let rails = ["10.71.1.1".parse().unwrap()];
        assert_eq!(check(&nic("10.0.0.5/24", "default via 10.0.0.1"), &rails), Ok(()));
        assert!(check(&nic("10.71.1.9/25", "default via 10.71.1.2"), &rails).is_err());
        assert!(check(&nic("10.0.0.5/24", "10.71.1.1/32 via 10.0.0.1"), &rails).is_err());
    }
}
