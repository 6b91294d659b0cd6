//! Finds a diskless machine's rails by DHCP, and configures them.

use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::process::Stdio;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use futures::StreamExt;
use futures::stream::FuturesUnordered;
use serde::{Deserialize, Serialize};
use tokio::process::Command;
use tokio::time::{Instant, sleep};
use twinrail_proto::domain::Rail;

/// Prints the offer as `ADDRESS PREFIX-LENGTH MTU`, and configures nothing.
const LEASE_SCRIPT: &str = "/usr/lib/twinrail/lease";
/// Some drivers register their NICs in the background.
const NICS_WITHIN: Duration = Duration::from_secs(20);
const RETRY: Duration = Duration::from_millis(100);
const NAMES: [&str; 2] = ["rail-a", "rail-b"];

/// Rail A and rail B.
pub type Links = [Link; 2];

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Link {
    pub mac: String,
    pub address: Ipv4Addr,
    prefix_length: u8,
    mtu: u32,
}

impl Link {
    fn parse(mac: &str, lease: &str) -> Option<Self> {
        let [address, prefix_length, mtu] = lease.split_whitespace().collect::<Vec<_>>()[..] else { return None };
        Some(Self {
            mac: mac.to_owned(),
            address: address.parse().ok()?,
            prefix_length: prefix_length.parse().ok().filter(|length| (1..=32).contains(length))?,
            mtu: mtu.parse().ok()?,
        })
    }

    /// The rail whose directors are in this link's subnet. The rails of a diskless server cannot be routed.
    fn rail(&self, directors: &[[Ipv4Addr; 2]]) -> Option<Rail> {
        let network = |address: Ipv4Addr| address.to_bits() >> (32 - self.prefix_length);
        let is_on = |rail: &Rail| directors.iter().any(|rails| network(rails[rail.index()]) == network(self.address));
        Rail::ALL.into_iter().find(is_on)
    }
}

/// Returns when both rails are known. A rail without a DHCP answer keeps its `last` configuration, so that the machine
/// boots while a cable or a switch is broken.
pub async fn discover(directors: &[[Ipv4Addr; 2]], last: Option<&Links>) -> Result<Links> {
    let mut found: [Option<Link>; 2] = [None, None];
    loop {
        let mut offers: FuturesUnordered<_> = nics()?.into_iter().map(|(mac, name)| ask_dhcp(mac, name)).collect();
        while found.contains(&None)
            && let Some(offer) = offers.next().await
        {
            if let Some((rail, link)) = offer.and_then(|link| Some((link.rail(directors)?, link))) {
                found[rail.index()].get_or_insert(link);
            }
        }
        let known = |rail: Rail| found[rail.index()].clone().or(last.map(|links| links[rail.index()].clone()));
        if let [Some(a), Some(b)] = Rail::ALL.map(known)
            && a.mac != b.mac
        {
            return Ok([a, b]);
        }
        for rail in Rail::ALL.into_iter().filter(|rail| found[rail.index()].is_none()) {
            let director = directors[0][rail.index()];
            println!("twinrail: waiting for rail {rail}: no NIC gets an address in the subnet of {director} by DHCP");
        }
        sleep(Duration::from_secs(2)).await;
    }
}

async fn ask_dhcp(mac: String, name: String) -> Option<Link> {
    ip(&["link", "set", "dev", &name, "up"]).ok()?;
    let mut client = Command::new("udhcpc");
    client.args(["-f", "-q", "-n", "-t", "15", "-T", "1", "-O", "mtu", "-s", LEASE_SCRIPT, "-i", &name]);
    let output = client.stdin(Stdio::null()).kill_on_drop(true).output().await.ok()?;
    String::from_utf8_lossy(&output.stdout).lines().find_map(|line| Link::parse(&mac, line))
}

/// One rail is enough to go on.
pub async fn configure(links: &Links) -> Result<()> {
    let deadline = Instant::now() + NICS_WITHIN;
    let mut present = nics()?;
    while links.iter().any(|link| !present.contains_key(&link.mac)) && Instant::now() < deadline {
        sleep(RETRY).await;
        present = nics()?;
    }
    ensure!(links.iter().any(|link| present.contains_key(&link.mac)), "this kernel has no driver for the rails' NICs");
    ip(&["link", "set", "dev", "lo", "up"])?;
    for (Link { mac, address, prefix_length, mtu }, name) in links.iter().zip(NAMES) {
        let Some(device) = present.get(mac) else {
            println!("twinrail: the NIC {mac} of {name} is missing");
            // The agent needs both addresses to start.
            ip(&["address", "add", &address.to_string(), "dev", "lo"])?;
            continue;
        };
        rename(device, name)?;
        ip(&["link", "set", "dev", name, "mtu", &mtu.to_string(), "up"])?;
        ip(&["address", "add", &format!("{address}/{prefix_length}"), "dev", name])?;
        println!("twinrail: {name} is {mac}, with the address {address}/{prefix_length} and MTU {mtu}");
    }
    Ok(())
}

/// Frees names such as `eth0` for vNICs. In a profile's system, udev does that.
pub fn rename_others() -> Result<()> {
    let others = nics()?.into_values().filter(|name| !NAMES.contains(&name.as_str()));
    others.enumerate().try_for_each(|(number, name)| rename(&name, &format!("unused{number}")))
}

fn rename(device: &str, name: &str) -> Result<()> {
    ip(&["link", "set", "dev", device, "down"])?;
    ip(&["link", "set", "dev", device, "name", name])
}

/// The names of the machine's physical NICs, by MAC.
fn nics() -> Result<BTreeMap<String, String>> {
    let entries = std::fs::read_dir("/sys/class/net").context("cannot list the network devices")?;
    let physical = entries.flatten().filter(|entry| entry.path().join("device").exists());
    let named = physical.filter_map(|entry| {
        let mac = std::fs::read_to_string(entry.path().join("address")).ok()?;
        Some((mac.trim().to_owned(), entry.file_name().into_string().ok()?))
    });
    Ok(named.collect())
}

fn ip(arguments: &[&str]) -> Result<()> {
    let output = std::process::Command::new("ip").args(arguments).output().context("cannot run ip")?;
    let cause = String::from_utf8_lossy(&output.stderr);
    ensure!(output.status.success(), "`ip {}` failed: {}", arguments.join(" "), cause.trim());
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_lease_belongs_to_the_rail_whose_directors_share_its_subnet() {
        let directors = [[Ipv4Addr::new(10, 71, 1, 1), Ipv4Addr::new(10, 72, 1, 1)]];
        let rail = |lease| Link::parse("02:00:00:00:00:01", lease).and_then(|link| link.rail(&directors));
        assert_eq!(rail("10.71.1.200 24 1500"), Some(Rail::A));
        assert_eq!(rail("10.72.9.9 16 9000"), Some(Rail::B));
        for other in ["10.72.9.9 24 1500", "192.168.1.5 24 1500", "10.71.1.200 0 1500", "udhcpc: broadcasting discover"]
        {
            assert_eq!(rail(other), None, "{other}");
        }
    }
}
