//! Refuses a layout that could cut a connection of the machine, such as the operator's own.

use std::net::IpAddr;

use anyhow::{Context, Result, bail, ensure};
use serde_json::Value;
use twinrail_common::config::Namespace;
use twinrail_datapath::SERVER_MACVLANS;
use twinrail_proto::domain::{HostAddress, IpNet, Rail};

use crate::diagnose::items;

pub struct Machine {
    /// From `ip -json address`.
    pub devices: Vec<Value>,
    /// From `ip -json -4 route show table all`.
    pub routes: Vec<Value>,
    /// From `ss -Htn state established`: the last two columns are the local and the remote socket.
    pub connections: String,
}

impl Machine {
    pub fn check_setup(&self, namespace: &Namespace) -> Result<()> {
        namespace.nics().try_for_each(|nic| self.check_unused(&nic.name))?;
        for rail in Rail::ALL {
            let (nic, macvlan) = (namespace.rail(rail), SERVER_MACVLANS[rail.index()]);
            let Some(address) = nic.address else { continue };
            self.check_route(address)?;
            if let Some(port) = namespace
                .ports
                .iter()
                .find(|port| port.address.is_some_and(|own| overlap(own.subnet(), address.subnet())))
            {
                bail!("the port {port} is in the subnet of rail {rail}");
            }
            // If the director is being set up again, its server may be running. A device without an address is unused.
            if let Some(device) = self.device(macvlan) {
                let is_wanted = |own: IpNet| device["link"] == nic.name.as_str() && own.addr() == address.ip();
                let advice = format!("remove it with `ip link delete {macvlan}`");
                ensure!(subnets(device).all(is_wanted), "the device {macvlan} exists, and is not {nic}; {advice}");
            }
        }
        Ok(())
    }

    pub fn check_unused(&self, nic: &str) -> Result<()> {
        let device = self.device(nic).with_context(|| format!("this machine has no NIC {nic}"))?;
        ensure!(device["link_type"] == "ether", "{nic} is not an Ethernet NIC");
        let is_above = |other: &&Value| other["link"] == nic && device["link"] != other["ifname"];
        let upper = self.devices.iter().filter(is_above).map(name).find(|upper| !SERVER_MACVLANS.contains(upper));
        let usage = if let Some(subnet) = subnets(device).next() {
            format!("has the address {subnet}")
        } else if let Some(master) = device["master"].as_str() {
            format!("is a port of {master}")
        } else if let Some(upper) = upper {
            format!("carries the device {upper}")
        } else if let Some(route) = self.routes.iter().find(|route| route["dev"] == nic) {
            format!("has a route to {}", route["dst"].as_str().unwrap_or_default())
        } else if self.connections.contains(&format!("%{nic}:")) || self.connections.contains(&format!("%{nic}]")) {
            "has an open connection on its link-local address".to_owned()
        } else {
            return Ok(());
        };
        bail!("{nic} {usage}, so this machine may need it. Choose another NIC, or remove that from its configuration")
    }

    /// The server's address adds a route to its subnet, which must not divert any traffic.
    pub fn check_route(&self, address: HostAddress) -> Result<()> {
        let new = address.subnet();
        let (rails, others): (Vec<_>, Vec<_>) =
            self.devices.iter().partition(|device| SERVER_MACVLANS.contains(&name(device)));
        if rails.into_iter().flat_map(subnets).any(|own| own.trunc() == new) {
            return Ok(());
        }
        for device in others {
            if let Some(own) = subnets(device).find(|own| overlap(*own, new)) {
                bail!("the rail's subnet {new} overlaps the address {own} of {}", name(device));
            }
        }
        // The agent's connections outlast a deleted device.
        let mut peers = self.connections.lines().filter_map(|line| {
            let mut hosts = line.split_whitespace().rev().map(host_of);
            hosts.next()?.filter(|_| hosts.next().flatten() != Some(address.ip()))
        });
        match peers.find(|peer| new.contains(peer)) {
            Some(peer) => {
                bail!("the rail's subnet {new} contains {peer}, so the connection with that host would be cut")
            }
            None => Ok(()),
        }
    }

    fn device(&self, wanted: &str) -> Option<&Value> {
        self.devices.iter().find(|device| name(device) == wanted)
    }
}

fn name(device: &Value) -> &str {
    device["ifname"].as_str().unwrap_or_default()
}

/// The addresses of a device, except the link-local one that IPv6 adds by itself.
fn subnets(device: &Value) -> impl Iterator<Item = IpNet> {
    let configured =
        items(&device["addr_info"]).iter().filter(|info| info["family"] != "inet6" || info["scope"] != "link");
    configured.filter_map(|info| format!("{}/{}", info["local"].as_str()?, info["prefixlen"]).parse().ok())
}

fn overlap(one: IpNet, other: IpNet) -> bool {
    one.contains(&other) || other.contains(&one)
}

fn host_of(socket: &str) -> Option<IpAddr> {
    let host: IpAddr = socket.rsplit_once(':')?.0.trim_matches(['[', ']']).parse().ok()?;
    Some(host.to_canonical())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn machine() -> Machine {
        let link_local = json!([{ "family": "inet6", "scope": "link", "local": "fe80::1", "prefixlen": 64 }]);
        let nic = |name: &str| json!({ "ifname": name, "link_type": "ether", "addr_info": link_local });
        let mut devices =
            ["mgmt", "eno1", "eno2", "eno3", "slave", "trunk", "routed", "direct", "ib0"].map(nic).to_vec();
        devices[0]["addr_info"] = json!([{ "family": "inet", "local": "192.0.2.5", "prefixlen": 24 }]);
        devices[4]["master"] = json!("bond0");
        devices[8]["link_type"] = json!("infiniband");
        devices.push(json!({ "ifname": "trunk.7", "link": "trunk" }));
        let connections = "0 0 [::ffff:192.0.2.5]:22 [::ffff:10.9.0.7]:5000\n0 0 [fe80::1]%direct:22 [fe80::2]:5001";
        Machine { devices, routes: vec![json!({ "dst": "default", "dev": "routed" })], connections: connections.into() }
    }

    fn check(machine: &Machine, rail_a: &str, port: &str) -> String {
        let text = format!("server = 's1'\nrail_a = '{rail_a}'\nrail_b = 'eno2=10.72.1.101/24'\nports = ['{port}']");
        machine.check_setup(&toml::from_str(&text).unwrap()).err().map(|error| error.to_string()).unwrap_or_default()
    }

    #[test]
    fn a_nic_that_the_machine_may_need_is_refused_as_a_rail_and_as_a_port() {
        assert_eq!(check(&machine(), "eno1=10.71.1.101/24", "eno3"), "");
        for (nic, expected) in [
            ("mgmt", "mgmt has the address 192.0.2.5/24"),
            ("slave", "is a port of bond0"),
            ("trunk", "carries the device trunk.7"),
            ("routed", "has a route to default"),
            ("direct", "has an open connection"),
            ("ib0", "not an Ethernet NIC"),
            ("eno9", "has no NIC eno9"),
        ] {
            assert!(check(&machine(), "eno1=10.71.1.101/24", nic).contains(expected), "{nic}");
            assert!(check(&machine(), &format!("{nic}=10.71.1.101/24"), "eno3").contains(expected), "{nic}");
        }
    }

    #[test]
    fn a_subnet_that_would_divert_traffic_is_refused() {
        assert!(check(&machine(), "eno1=192.0.2.130/25", "eno3").contains("overlaps the address 192.0.2.5/24 of mgmt"));
        assert!(check(&machine(), "eno1=192.0.0.1/16", "eno3").contains("overlaps"));
        assert!(check(&machine(), "eno1=10.9.0.1/24", "eno3").contains("contains 10.9.0.7"));
        assert!(check(&machine(), "eno1=10.71.1.101/24", "eno3=10.71.1.50/24").contains("in the subnet of rail A"));
    }

    #[test]
    fn a_running_server_keeps_its_rails_when_its_director_is_set_up_again() {
        let mut machine = machine();
        let address = json!([{ "family": "inet", "local": "10.9.0.1", "prefixlen": 24 }]);
        machine.devices.push(json!({ "ifname": "rail-a-server", "link": "eno1", "addr_info": address }));
        assert_eq!(check(&machine, "eno1=10.9.0.1/24", "eno3"), "");
        assert!(check(&machine, "eno1=10.9.0.2/24", "eno3").contains("rail-a-server exists"));
        machine.devices.last_mut().unwrap()["addr_info"] = json!([]);
        machine.connections = "0 0 10.9.0.1:40000 10.9.0.7:7402".to_owned();
        assert_eq!(check(&machine, "eno1=10.9.0.1/24", "eno3"), "", "an interrupted setup, or a damaged device");
    }
}
