//! The check of this director's rails and LAN ports, and the start of the probes that need a real network.

use std::collections::BTreeMap;
use std::sync::{Arc, Weak};
use std::time::Duration;

use twinrail_common::rails::route_check;
use twinrail_common::rails::speed::RailSpeeds;
use twinrail_common::status::datapath::write_datapath_kind;
use twinrail_common::status::qos::{is_fault, write_problem};
use twinrail_common::status::reason::problem;
use twinrail_common::telemetry::problem_log::ProblemLog;
use twinrail_datapath::{DirectorDatapath, PortCondition, link_speed};
use twinrail_proto::domain::{Name, ResourceKind};
use twinrail_proto::grpc::convert::resource_name;
use twinrail_proto::grpc::internal::v1::network_report::Port;
use twinrail_proto::grpc::v1::Reason;
use twinrail_storage::commands::rdma::DataPorts;

use super::handle::Uplinks;
use super::vlan_probes::probe_vlans;
use super::{lease_gates, quality};

const CHECK_EVERY: Duration = Duration::from_secs(2);

pub(crate) async fn watch_network(uplinks: Arc<Uplinks>, datapath: Weak<DirectorDatapath>, data: DataPorts) {
    tokio::select! {
        () = probe_vlans(uplinks.clone()) => {}
        () = quality::measure(&uplinks) => {}
        () = lease_gates::follow_others(&uplinks) => {}
        () = check_rails_and_ports(uplinks.clone(), datapath, data) => {}
    }
}

async fn check_rails_and_ports(uplinks: Arc<Uplinks>, datapath: Weak<DirectorDatapath>, data: DataPorts) {
    let (own, mut logged) = (uplinks.rails, ProblemLog::default());
    let mut speeds = RailSpeeds::default();
    loop {
        let directors = uplinks.reports.members.all().iter().map(|(name, it)| (name.clone(), it.rails)).collect();
        let (datapath, name) = (datapath.clone(), uplinks.own.clone());
        let data = data.clone();
        // These calls wait while another program reconfigures the network.
        let check = move || {
            let ports = datapath.upgrade().map(|it| it.ports()).unwrap_or_default();
            let ports: BTreeMap<String, Port> = ports.into_iter().map(|it| write_port(&name, it)).collect();
            let mut rails = route_check::check(own, &directors);
            for (rail, error) in data.faults() {
                let text = format!("rail {rail}: disk data use TCP, because RDMA cannot be opened: {error}");
                rails.push(problem(Reason::RdmaFailed, text));
            }
            (rails, ports, RailSpeeds::read(own))
        };
        let Ok((mut rails, ports, newest)) = tokio::task::spawn_blocking(check).await else { return };
        rails.extend(uplinks.reports.links.paths().borrow().mtu_problems());
        rails.extend(uplinks.frames.qos_status().problems.iter().map(write_problem).filter(is_fault));
        let gate = lease_gates::check(&uplinks).await;
        let has_lease_gate = gate.is_ok();
        rails.extend(gate.err().flatten());
        speeds.update(newest);
        logged.log_network(rails.iter().chain(ports.values().flat_map(|port| &port.problems)));
        uplinks.reports.directors.update_own_network(|network| {
            network.rails = rails;
            network.ports = ports;
            network.rail_mbps = speeds.slower();
            network.has_lease_gate = has_lease_gate;
        });
        let datapath_kind = Some(write_datapath_kind(uplinks.frames.datapath_kind()));
        uplinks.reports.directors.update_own(|report| report.datapath = datapath_kind);
        tokio::time::sleep(CHECK_EVERY).await;
    }
}

fn write_port(
    director: &Name,
    PortCondition { lan, device, mtu, filters_macs, addresses }: PortCondition,
) -> (String, Port) {
    let filter = filters_macs.then(|| {
        let text = format!(
            "port {device} of director {director} passes only its own MAC, so the vNICs that it serves lose their traffic on LAN \
             {lan}. Use a port without a MAC filter (macvlan, SR-IOV, port security), or drain the director"
        );
        problem(Reason::LanPortFiltersMacs, text)
    });
    let address = addresses.first().map(|address| {
        let text = format!(
            "port {device} of director {director} has the address {address}, which the vNICs that it serves cannot reach. \
             If they need to, move the address to another NIC"
        );
        problem(Reason::LanPortHasAddress, text)
    });
    let bond = unsuitable_bond_mode(&device).map(|mode| {
        let text = format!(
            "port {device} of director {director} is a bond in the mode {mode}, which rewrites, duplicates or reorders \
             frames. Use 802.3ad, balance-xor or active-backup"
        );
        problem(Reason::LanPortBondMode, text)
    });
    let problems = [filter, address, bond].into_iter().flatten().collect();
    (resource_name(ResourceKind::Lan, &lan), Port { mbps: link_speed(&device), device, mtu, problems })
}

fn unsuitable_bond_mode(device: &str) -> Option<String> {
    let setting = std::fs::read_to_string(format!("/sys/class/net/{device}/bonding/mode")).ok()?;
    let mode = setting.split(' ').next()?;
    (!["802.3ad", "balance-xor", "active-backup"].contains(&mode)).then(|| mode.to_owned())
}
