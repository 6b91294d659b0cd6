//! The devices of a director's machine that could be uplinks.

use std::fs;
use std::path::Path;

use twinrail_datapath::{device_of_address, port_state};
use twinrail_proto::domain::{Name, Rail, ResourceKind, UplinkState};
use twinrail_proto::grpc::convert::resource_name;
use twinrail_proto::grpc::internal::v1::monitor_service_client::MonitorServiceClient;
use twinrail_proto::grpc::v1::list_director_ports_response::Port;
use twinrail_proto::grpc::v1::{ListDirectorPortsRequest, ListDirectorPortsResponse};
use twinrail_storage::san::fc::physical_hbas;

use super::inspect::DIRECTOR_TIMEOUT;
use crate::cluster::calls::cluster::Cluster;
use crate::cluster::core::SharedCore;
use crate::raft::calls::CallError;

const DEVICES: &str = "/sys/class/net";
/// ARPHRD_ETHER.
const ETHERNET: &str = "1";
/// The names of the kernel datapath's tunnels, and of the agent's ends of veth pairs, begin with this.
const OWN_NAME: &str = "twr_";
/// The aliases of the agent's TAP devices begin with this.
const OWN_ALIAS: &str = "twinrail ";

pub(crate) async fn director_ports(cluster: &Cluster, director: &Name) -> Result<ListDirectorPortsResponse, CallError> {
    let core = cluster.core();
    if *director == core.own {
        return Ok(own_ports(core).await);
    }
    let call = |channel| {
        let name = resource_name(ResourceKind::Director, director);
        let request = core.identity.request(ListDirectorPortsRequest { name });
        async move { MonitorServiceClient::new(channel).list_ports(request).await }
    };
    let failed = |error| CallError::InvalidTarget(format!("cannot list the ports of director '{director}': {error}"));
    Ok(core.links.call(director, DIRECTOR_TIMEOUT, call).await.map_err(failed)?.into_inner())
}

pub(crate) async fn own_ports(core: &SharedCore) -> ListDirectorPortsResponse {
    let addresses = core.config.rails.addresses();
    // Before systemd 254, a unit in a network namespace still has the machine's /sys.
    let moved =
        core.config.namespace.as_ref().map(|namespace| namespace.ports.iter().map(|port| port.name.clone()).collect());
    let list = move || {
        let rails = Rail::ALL.into_iter().filter_map(|rail| device_of_address(addresses.on(rail)).ok().flatten());
        let devices: Vec<String> = moved.unwrap_or_else(|| candidates(Path::new(DEVICES), &rails.collect::<Vec<_>>()));
        let lan_ports = devices.into_iter().map(|port| Port { up: port_state(&port) == Some(UplinkState::Up), port });
        let san_ports = physical_hbas().into_iter().map(|(hba, up)| Port { port: format!("fc:{hba}"), up });
        ListDirectorPortsResponse { lan_ports: lan_ports.collect(), san_ports: san_ports.collect() }
    };
    // These calls wait while another program reconfigures the network.
    tokio::task::spawn_blocking(list).await.unwrap_or_default()
}

/// Completes "the port …". None: the port works.
pub(super) fn describe_fault(state: UplinkState) -> Option<&'static str> {
    match state {
        UplinkState::Up | UplinkState::Settling => None,
        UplinkState::Missing => Some("does not exist"),
        UplinkState::Down => Some("is down"),
        UplinkState::NoCarrier => Some("has no carrier"),
    }
}

fn candidates(sysfs: &Path, rails: &[String]) -> Vec<String> {
    let read = |device: &str, attribute: &str| {
        fs::read_to_string(sysfs.join(device).join(attribute)).unwrap_or_default().trim_end().to_owned()
    };
    let entries = fs::read_dir(sysfs).into_iter().flatten().flatten();
    let names = entries.filter_map(|entry| entry.file_name().into_string().ok());
    let (own, mut devices): (Vec<String>, Vec<String>) = names.partition(|name| name.starts_with(OWN_NAME));
    // The machine may also be a server, whose vNICs are the peers of the agent's devices.
    let vnics: Vec<String> = own.iter().map(|device| read(device, "iflink")).collect();
    devices.retain(|device| {
        let is_vnic = vnics.contains(&read(device, "ifindex")) || read(device, "ifalias").starts_with(OWN_ALIAS);
        read(device, "type") == ETHERNET && !is_vnic && !rails.contains(device)
    });
    devices.sort();
    devices
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rails_vnics_and_other_link_types_are_no_candidates() {
        let sysfs = tempfile::tempdir().unwrap();
        for (device, values) in [
            ("lo", ["772", "1", "1", ""]),
            ("eno3", ["1", "2", "2", ""]),
            ("eno2", ["1", "3", "3", "to the core switch"]),
            ("eno1", ["1", "4", "4", ""]),
            ("twr_7", ["1", "5", "6", ""]),
            ("www", ["1", "6", "5", ""]),
            ("tap", ["1", "7", "7", "twinrail adapter 8"]),
        ] {
            let directory = sysfs.path().join(device);
            fs::create_dir(&directory).unwrap();
            for (attribute, value) in ["type", "ifindex", "iflink", "ifalias"].into_iter().zip(values) {
                fs::write(directory.join(attribute), format!("{value}\n")).unwrap();
            }
        }
        assert_eq!(candidates(sysfs.path(), &["eno1".to_owned()]), ["eno2", "eno3"]);
    }
}
