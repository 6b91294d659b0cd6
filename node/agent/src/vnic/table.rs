//! The table that this server's datapath enforces, built from what the agent follows.

use std::collections::{BTreeMap, BTreeSet};

use twinrail_datapath::{Peer, QosTable, ServerAdapter, ServerTable};
use twinrail_failover::agent::Agent;
use twinrail_proto::domain::{AdapterId, Name, RailAddresses};

use super::avoided::Avoided;
use super::device::Device;

/// `assigned`: a director has said what this server has.
pub fn server_table(
    agent: &Agent,
    directors: &BTreeMap<Name, RailAddresses>,
    devices: &BTreeMap<AdapterId, Device>,
    avoided: &Avoided,
    qos: Option<QosTable>,
    assigned: bool,
) -> ServerTable {
    let waiting: BTreeSet<AdapterId> = agent.waiting().collect();
    let adapters = agent.routes().filter_map(|(id, route)| {
        let device = devices.get(&id)?;
        Some(ServerAdapter {
            id,
            epoch: route.epoch,
            mac: device.mac,
            further_macs: device.further_macs,
            mtu: device.mtu,
            name: device.name.clone(),
            home: route.home.clone(),
            successors: agent.successors(id).to_vec(),
            avoided: avoided.by(id),
            paused: waiting.contains(&id),
            vm: device.vm,
            network: device.network.file().map(Into::into),
        })
    });
    let directors = directors.iter().map(|(name, &rails)| Peer { name: name.clone(), rails });
    ServerTable { directors: directors.collect(), adapters: adapters.collect(), assigned, qos }
}
