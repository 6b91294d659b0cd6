//! Builds and removes the namespace with `ip`. Each step can be repeated.

use std::net::IpAddr;
use std::path::Path;

use anyhow::{Context, Result, anyhow, ensure};
use serde_json::Value;
use twinrail_common::config::{Namespace, Nic};
use twinrail_datapath::{DIRECTOR_MACVLANS, Role, SERVER_MACVLANS, remove_remnants};
use twinrail_director::digest;
use twinrail_proto::domain::{HostAddress, Rail, RailAddresses};

use super::safety::Machine;
use super::{NAME, PATH, Visit};
use crate::diagnose::run_line;

/// The options of `ip` that select a namespace.
const OUTSIDE: &str = "";
const INSIDE: &str = "-netns twinrail-director ";

/// A namespace for a director that is being set up. It is removed again unless it is kept.
pub struct Draft {
    visit: Option<Visit>,
    /// The server's devices that did not exist before.
    new_macvlans: Vec<&'static str>,
    is_kept: bool,
}

impl Draft {
    /// Checks that the machine does not need the NICs, asks, builds the namespace, and enters it.
    pub fn create(
        namespace: &Namespace,
        director: RailAddresses,
        confirm: impl FnOnce() -> Result<()>,
    ) -> Result<Self> {
        // An interrupted attempt may have left its ports in the namespace.
        remove()?;
        observe()?.check_setup(namespace)?;
        confirm()?;
        let new_macvlans = SERVER_MACVLANS.into_iter().filter(|name| link(OUTSIDE, name).is_none()).collect();
        let mut draft = Self { visit: None, new_macvlans, is_kept: false };
        build(namespace, director)?.into_iter().try_for_each(Err)?;
        draft.visit = Some(Visit::begin()?);
        Ok(draft)
    }

    pub fn keep(mut self) {
        self.is_kept = true;
    }
}

impl Drop for Draft {
    fn drop(&mut self) {
        self.visit = None;
        if self.is_kept {
            return;
        }
        if let Err(error) = remove() {
            eprintln!("warning: cannot remove the network namespace {NAME}: {error:#}");
        }
        self.new_macvlans.iter().for_each(|name| _ = ip(OUTSIDE, &format!("link delete dev {name}")));
    }
}

/// Returns the problems of single devices. The others are set up despite them.
pub(super) fn build(namespace: &Namespace, director: RailAddresses) -> Result<Vec<anyhow::Error>> {
    if !Path::new(PATH).exists() {
        ip(OUTSIDE, &format!("netns add {NAME}"))?;
    }
    ip(INSIDE, "link set dev lo up")?;
    {
        // A router on the LAN must not give the director an address there. A kernel without IPv6 has no such file.
        let _visit = Visit::begin()?;
        _ = std::fs::write("/proc/sys/net/ipv6/conf/default/accept_ra", "0");
    }
    let machine = observe()?;
    let rails = Rail::ALL.map(|rail| share_rail(&machine, rail, namespace.rail(rail), director.on(rail)));
    let ports: Vec<_> = namespace.ports.iter().map(|port| take_port(&machine, port)).collect();
    let route = namespace.gateway.map(|gateway| ip(INSIDE, &format!("route replace default via {gateway}")).map(drop));
    Ok(rails.into_iter().chain(ports).chain(route).filter_map(Result::err).collect())
}

/// Returns the ports at once. The kernel would do that only later, and would delete those that are virtual.
pub(super) fn remove() -> Result<()> {
    if !Path::new(PATH).exists() {
        return Ok(());
    }
    let processes = ip(OUTSIDE, &format!("netns pids {NAME}"))?.replace('\n', ", ");
    ensure!(processes.is_empty(), "the namespace {NAME} is in use by process {processes}; stop the director first");
    {
        // The kernel datapath's programs would stay on the ports.
        let _visit = Visit::begin()?;
        remove_remnants(Role::Director).map(drop).unwrap_or_else(|error| eprintln!("warning: {error}"));
    }
    for device in json(INSIDE, "link show")?.iter().filter(|device| device["link_type"] == "ether") {
        match device["ifname"].as_str().unwrap_or_default() {
            name if DIRECTOR_MACVLANS.contains(&name) => ip(INSIDE, &format!("link delete dev {name}"))?,
            name => ip(INSIDE, &format!("link set dev {name} netns {}", std::process::id()))?,
        };
    }
    ip(OUTSIDE, &format!("netns delete {NAME}")).map(drop)
}

/// The devices of the director and the server that do not exist.
pub fn missing_devices(namespace: &Namespace) -> Vec<&str> {
    let inside = DIRECTOR_MACVLANS.into_iter().chain(namespace.ports.iter().map(|port| port.name.as_str()));
    let devices = inside.map(|name| (INSIDE, name)).chain(SERVER_MACVLANS.map(|name| (OUTSIDE, name)));
    devices.filter(|(place, name)| link(place, name).is_none()).map(|(_, name)| name).collect()
}

fn share_rail(machine: &Machine, rail: Rail, Nic { name: nic, address }: &Nic, director: IpAddr) -> Result<()> {
    let server = address.context("the server has no address")?;
    let parent = link(OUTSIDE, nic).with_context(|| format!("the NIC {nic} of rail {rail} does not exist"))?;
    machine.check_route(server)?;
    answer_only_own_addresses(nic)?;
    ip(OUTSIDE, &format!("link set dev {nic} up"))?;
    add_macvlan(OUTSIDE, SERVER_MACVLANS[rail.index()], &parent, server)?;
    let director = HostAddress::new(director, server.prefix_length())?;
    add_macvlan(INSIDE, DIRECTOR_MACVLANS[rail.index()], &parent, director)
}

/// Replaces a device that was made for another NIC or another address.
fn add_macvlan(place: &str, name: &str, parent: &Value, address: HostAddress) -> Result<()> {
    let (nic, mac) = (parent["ifname"].as_str().unwrap_or_default(), stable_mac(address));
    let is_right = |device: &Value| {
        device["address"] == mac.as_str() && (device["link"] == nic || device["link_index"] == parent["ifindex"])
    };
    let present = link(place, name);
    if !present.as_ref().is_some_and(is_right) {
        present.iter().try_for_each(|_| ip(place, &format!("link delete dev {name}")).map(drop))?;
        let target = place.trim_start_matches('-');
        ip(OUTSIDE, &format!("link add link {nic} name {name} address {mac} {target}type macvlan mode bridge"))?;
    }
    {
        let _visit = (place == INSIDE).then(Visit::begin).transpose()?;
        answer_only_own_addresses(name)?;
    }
    ip(place, &format!("link set dev {name} mtu {} up", parent["mtu"]))?;
    add_address(place, name, address)
}

/// By default, Linux answers ARP requests for the addresses of its other devices too. A NIC would then take the server's
/// traffic, and swapped cables would seem to work.
fn answer_only_own_addresses(device: &str) -> Result<()> {
    let written = std::fs::write(format!("/proc/sys/net/ipv4/conf/{device}/arp_ignore"), "1");
    written.with_context(|| format!("cannot set arp_ignore of {device}"))
}

/// NICs can exchange their names between boots, so a port that the machine now uses stays where it is.
fn take_port(machine: &Machine, Nic { name, address }: &Nic) -> Result<()> {
    if link(INSIDE, name).is_none() {
        machine.check_unused(name)?;
        ip(OUTSIDE, &format!("link set dev {name} netns {NAME}"))?;
    }
    ip(INSIDE, &format!("link set dev {name} up"))?;
    address.map_or(Ok(()), |address| add_address(INSIDE, name, address))
}

fn add_address(place: &str, device: &str, address: HostAddress) -> Result<()> {
    let at_once = if address.ip().is_ipv6() { " nodad" } else { "" };
    ip(place, &format!("address replace {address} dev {device}{at_once}")).map(drop)
}

/// A locally administered MAC that is the same after a reboot, so that the peers' neighbour entries stay valid.
fn stable_mac(address: HostAddress) -> String {
    let bytes = digest(address.to_string().as_bytes()).to_le_bytes();
    bytes[..5].iter().fold("06".to_owned(), |mac, byte| format!("{mac}:{byte:02x}"))
}

fn observe() -> Result<Machine> {
    let connections = run_line("ss -Htn state established").map_err(|error| anyhow!("`ss` failed: {error}"))?;
    Ok(Machine {
        devices: json(OUTSIDE, "address show")?,
        routes: json(OUTSIDE, "-4 route show table all")?,
        connections,
    })
}

fn link(place: &str, name: &str) -> Option<Value> {
    json(place, &format!("link show dev {name}")).ok()?.pop()
}

fn json(place: &str, command: &str) -> Result<Vec<Value>> {
    serde_json::from_str(&ip(place, &format!("-json {command}"))?)
        .with_context(|| format!("cannot read `ip {command}`"))
}

/// The names of NICs have no spaces: see [`Nic`].
fn ip(place: &str, command: &str) -> Result<String> {
    let line = format!("ip {place}{command}");
    run_line(&line).map_err(|error| anyhow!("`{line}` failed: {error}"))
}
