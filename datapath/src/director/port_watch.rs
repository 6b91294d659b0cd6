//! The thread that drives the monitors of the LAN ports, and their report for the control plane.

use std::io;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use twinrail_datapath_sys::{LinkEvents, interface_addresses, monotonic_ns};
use twinrail_proto::domain::Name;

use super::forwarding::{Forwarding, Port};
use crate::exchange::Exchange;
use crate::peer::Machine;
use crate::periodic::Periodic;

const INTERVAL: Duration = Duration::from_millis(200);
/// In intervals.
const PROBE_EVERY: u64 = 10;

/// What limits the traffic of a LAN port that is up.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PortCondition {
    pub lan: Name,
    pub device: String,
    pub mtu: u32,
    pub filters_macs: bool,
    /// The director's own addresses on the port, which the vNICs that it serves cannot reach.
    pub addresses: Vec<IpAddr>,
}

pub(super) fn start(exchange: Arc<Exchange<Forwarding>>) -> io::Result<Periodic> {
    let subscription = LinkEvents::subscribe()?;
    Periodic::start("ports", INTERVAL, move |round| {
        let (events, table, now) = (subscription.take(), exchange.current(), monotonic_ns());
        let has_directors = || table.peers.entries().iter().any(|it| matches!(it.machine, Machine::Director(_)));
        for (port, monitor) in table.ports().iter().filter_map(|it| Some((it, it.monitor()?))) {
            let own = events.iter().flatten().filter(|it| Some(it.device as u32) == port.index());
            // A lost event may have been a move.
            if let Some(moved) = own.map(|it| it.moved).max().or(events.is_err().then_some(true)) {
                monitor.on_change(moved, now);
            }
            monitor.tick(now);
            if round % PROBE_EVERY == 0 && has_directors() {
                monitor.probe(port.lowest_vlan());
            }
        }
    })
}

pub(super) fn conditions(table: &Forwarding) -> Vec<PortCondition> {
    let addresses = interface_addresses().unwrap_or_default();
    let condition = |port: &Port| {
        let own = addresses.iter().filter(|it| Some(it.device as u32) == port.index());
        port.monitor().map(|monitor| PortCondition {
            lan: port.lan.clone(),
            device: port.device.clone(),
            mtu: monitor.mtu(),
            filters_macs: monitor.filters_macs(),
            addresses: own.map(|it| it.address).collect(),
        })
    };
    table.ports().iter().filter_map(condition).collect()
}
