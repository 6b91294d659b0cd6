//! The addresses and routes of a vNIC, configured with iproute2.
//!
//! Each vNIC has its own routing table, selected by source address, so that replies leave through the vNIC even if the
//! server or another profile has its own default route. The main table gets the same routes, and the subnet's route,
//! with a high metric: they never replace one of the server's.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::time::Duration;

use serde_json::Value;
use tokio::process::Command;
use twinrail_datapath::host_settings;
use twinrail_datapath::{announce_addresses, port_state};
use twinrail_proto::domain::{HostAddress, IpNet, IpRoute, UplinkState};

use super::command::{query, tool};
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
    restrict_arp("all")?;
    // A gateway is accepted only while its subnet has a route, which may have yielded to one of the server's.
    for address in before.iter().flat_map(|nic| &nic.addresses).filter(|address| after.addresses.contains(address)) {
        // It is the same route as the kernel's, so that it does not appear twice when the address is restored.
        let mut route = subnet_route(after, address.subnet());
        route.arguments += " proto kernel";
        route.arguments.extend(route.is_ipv4.then(|| format!(" src {}", address.ip())));
        _ = apply([&route].into_iter(), |_| "add").await;
    }
    change(after.device.as_str(), &before.map(objects).unwrap_or_default(), &objects(after)).await?;
    for address in &after.addresses {
        yield_to_wider_subnet(after, address.subnet()).await?;
    }
    Ok(())
}

/// By default Linux answers ARP for any of its addresses on every NIC, with that NIC's MAC, and names any of them in
/// its requests. The setting of the NIC that sends counts, so the server's own NICs need it too. A stricter value stays.
pub fn restrict_arp(device: &str) -> Result<(), String> {
    for (setting, value, sufficient) in [("arp_ignore", "1", &["1", "2", "8"][..]), ("arp_announce", "2", &["2"])] {
        let name = format!("ipv4/conf/{device}/{setting}");
        let path = format!("/proc/sys/net/{name}");
        if !std::fs::read_to_string(&path).is_ok_and(|present| sufficient.contains(&present.trim())) {
            // A vNIC's own settings end with the device.
            let written =
                if device == "all" { host_settings::change(&name, value) } else { std::fs::write(&path, value) };
            written.map_err(|error| format!("cannot write {path}: {error}"))?;
        }
    }
    Ok(())
}

/// A metric does not help against a longer prefix. If one of the server's own subnets contains the vNIC's, the vNIC's
/// route leaves the main table.
async fn yield_to_wider_subnet(nic: &Nic, subnet: IpNet) -> Result<(), String> {
    if has_wider_subnet(subnet).await? {
        // It is already gone if another address has the same subnet.
        _ = apply([&subnet_route(nic, subnet)].into_iter(), |_| "delete").await;
    }
    Ok(())
}

async fn has_wider_subnet(subnet: IpNet) -> Result<bool, String> {
    let routes = show(subnet.addr().is_ipv4(), &["route", "show", "match", &subnet.to_string()]).await?;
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
    if port_state(device) == Some(UplinkState::Down) {
        tool(Command::new("ip").args(["link", "set", "dev", device, "up"]), "", TIMEOUT).await?;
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
        present.extend(present_objects(nic.device.as_str(), is_ipv4).await?);
    }
    let mut missing: Vec<Object> = objects(nic).into_iter().filter(|object| !present.contains(object)).collect();
    // The kernel adds no route for the subnet of a single address.
    let subnets = nic.addresses.iter().map(|address| address.subnet());
    for subnet in subnets.filter(|subnet| subnet.prefix_len() < subnet.max_prefix_len()) {
        let route = subnet_route(nic, subnet);
        missing.retain(|object| *object != route);
        if !present.contains(&route) && !has_wider_subnet(subnet).await? {
            missing.push(route);
        }
    }
    Ok(missing)
}

/// What the kernel has for one IP version, in the same words as [`objects_of`].
async fn present_objects(device: &str, is_ipv4: bool) -> Result<Vec<Object>, String> {
    let text = |value: &Value| value.as_str().map_or_else(|| value.to_string(), str::to_owned);
    let mut objects = Vec::new();
    let mut add = |kind, arguments| objects.push(Object { is_ipv4, kind, arguments });
    let links = show(is_ipv4, &["address", "show", "dev", device]).await?;
    for address in links.iter().filter_map(|link| link["addr_info"].as_array()).flatten() {
        let [ip, length, metric] = ["local", "prefixlen", "metric"].map(|key| text(&address[key]));
        add("address", format!("{ip}/{length} dev {device} metric {metric}{}", if is_ipv4 { "" } else { " nodad" }));
    }
    for route in show(is_ipv4, &["route", "show", "table", "all", "dev", device]).await? {
        let to = match text(&route["dst"]).as_str() {
            "default" => if is_ipv4 { "0.0.0.0/0" } else { "::/0" }.to_owned(),
            to => to.parse::<IpAddr>().map_or(to.to_owned(), |host| IpNet::from(host).to_string()),
        };
        let via = route["gateway"].as_str().map(|gateway| format!(" via {gateway}")).unwrap_or_default();
        let key = if route["table"].is_null() { "metric" } else { "table" };
        add("route", format!("{to}{via} dev {device} {key} {}", text(&route[key])));
    }
    for rule in show(is_ipv4, &["rule", "show"]).await? {
        let [source, table, priority] = ["src", "table", "priority"].map(|key| text(&rule[key]));
        add("rule", format!("from {source} lookup {table} priority {priority}"));
    }
    Ok(objects)
}

async fn show(is_ipv4: bool, command: &[&str]) -> Result<Vec<Value>, String> {
    let output = query("ip", &[&[if is_ipv4 { "-4" } else { "-6" }, "-json"], command].concat()).await?;
    Ok(serde_json::from_str(&output).unwrap_or_default())
}

/// Configures a vNIC that is named `device` in the calling thread's namespace. The name must be safe in `ip -batch`.
pub async fn configure_in_container(vnic: &Adapter, device: &str) -> Result<(), String> {
    // Rules may be left from an earlier attachment.
    let wanted = objects_of(vnic.id, device, &vnic.addresses, &vnic.routes);
    change(device, &wanted, &wanted).await
}

async fn change(device: &str, old: &[Object], wanted: &[Object]) -> Result<(), String> {
    restrict_arp(device)?;
    if wanted.iter().any(|object| !object.is_ipv4) {
        enable_ipv6(device);
    }
    // A rule cannot be replaced, so it is deleted and added.
    _ = apply(old.iter().filter(|it| it.kind == "rule" || !wanted.contains(it)), |_| "delete").await;
    apply(wanted.iter(), |it| if it.kind == "rule" { "add" } else { "replace" }).await
}

/// A server may disable IPv6 for all new devices. If this fails, adding the address fails too, and says why.
fn enable_ipv6(device: &str) {
    _ = std::fs::write(format!("/proc/sys/net/ipv6/conf/{device}/disable_ipv6"), "0");
    // Without IPv6 on the loopback device, the service's check could not reach the address.
    let loopback = "ipv6/conf/lo/disable_ipv6";
    if std::fs::read_to_string(format!("/proc/sys/net/{loopback}")).is_ok_and(|value| value.trim() != "0") {
        _ = host_settings::change(loopback, "0");
    }
}

/// Errors are ignored: whatever belonged to a deleted device has gone with it.
pub async fn remove(nic: &Nic) {
    _ = apply(objects(nic).iter(), |_| "delete").await;
}

/// Announces the addresses three times in two seconds, in the background.
pub fn announce(nic: Nic) {
    tokio::spawn(async move {
        for _ in 0..3 {
            let (device, addresses) = (nic.device.clone(), nic.addresses.clone());
            let send = move || announce_addresses(device.as_str(), addresses.iter().map(|it| it.ip()));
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

fn objects(Nic { adapter, device, addresses, routes }: &Nic) -> Vec<Object> {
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

async fn apply<'a>(objects: impl Iterator<Item = &'a Object>, verb: fn(&Object) -> &'static str) -> Result<(), String> {
    let (ipv4, ipv6): (Vec<&Object>, Vec<&Object>) = objects.partition(|it| it.is_ipv4);
    let mut result = Ok(());
    for (family, objects) in [("-4", ipv4), ("-6", ipv6)].into_iter().filter(|it| !it.1.is_empty()) {
        let lines: Vec<String> =
            objects.iter().map(|it| format!("{} {} {}\n", it.kind, verb(it), it.arguments)).collect();
        let done = tool(Command::new("ip").args([family, "-force", "-batch", "-"]), &lines.concat(), TIMEOUT).await;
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
        Nic { adapter: 7, device: "eth0".parse().unwrap(), addresses, routes }
    }

    #[test]
    fn nothing_may_divert_the_rails() {
        let rails = ["10.71.1.1".parse().unwrap()];
        assert_eq!(check(&nic("10.0.0.5/24", "default via 10.0.0.1"), &rails), Ok(()));
        assert!(check(&nic("10.71.1.9/25", "default via 10.71.1.2"), &rails).is_err());
        assert!(check(&nic("10.0.0.5/24", "10.71.1.1/32 via 10.0.0.1"), &rails).is_err());
    }
}
