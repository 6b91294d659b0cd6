//! The result of ADD, which the runtime passes on as `prevResult`. Other plugins' entries are kept unchanged.

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};
use twinrail_agent::AdapterStatus;
use twinrail_proto::domain::IpNet;

#[derive(Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct CniResult {
    interfaces: Vec<Value>,
    ips: Vec<Value>,
    routes: Vec<Value>,
    #[serde(flatten)]
    others: Map<String, Value>,
}

impl CniResult {
    pub fn add(&mut self, vnic: &AdapterStatus, interface: &str, namespace: &str, cni_version: &str) {
        let index = self.interfaces.len();
        self.interfaces.push(json!({ "name": interface, "mac": vnic.mac, "sandbox": namespace }));
        for address in &vnic.addresses {
            let mut gateways = vnic.routes.iter().filter(|it| it.is_default()).filter_map(|it| it.gateway());
            let gateway = gateways.find(|it| address.subnet().contains(it));
            let version = cni_version.starts_with("0.").then_some(if address.ip().is_ipv4() { "4" } else { "6" });
            let ip = json!({ "address": address, "gateway": gateway, "interface": index, "version": version });
            self.ips.push(without_nulls(ip));
        }
        let routes = vnic.routes.iter().map(|it| json!({ "dst": it.destination().to_string(), "gw": it.gateway() }));
        self.routes.extend(routes.map(without_nulls));
    }

    /// The runtime writes `resolv.conf`. Empty settings keep those of an earlier plugin.
    pub fn set_dns(&mut self, dns: Map<String, Value>) {
        if !dns.is_empty() {
            self.others.insert("dns".to_owned(), dns.into());
        }
    }

    /// The addresses of an interface in the container.
    pub fn addresses(&self, interface: &str) -> impl Iterator<Item = IpNet> {
        let index = self.interfaces.iter().position(|it| it["name"] == interface && it["sandbox"].is_string());
        let ips = self.ips.iter().filter(move |it| index.is_some_and(|index| it["interface"] == index));
        ips.filter_map(|it| it["address"].as_str()?.parse().ok())
    }

    pub fn destinations(&self) -> impl Iterator<Item = IpNet> {
        self.routes.iter().filter_map(|it| it["dst"].as_str()?.parse().ok())
    }
}

fn without_nulls(mut object: Value) -> Value {
    if let Some(fields) = object.as_object_mut() {
        fields.retain(|_, it| !it.is_null());
    }
    object
}
