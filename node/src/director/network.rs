//! The condition of each director's rails and LAN ports. A director checks its own, and the others fetch its report
//! every second. These problems are shown to the operator; they do not move adapters.

use std::collections::BTreeMap;
use std::sync::{Arc, Weak};
use std::time::Duration;

use twinrail_datapath::{DirectorDatapath, PortCondition, link_speed};
use twinrail_proto::domain::{Name, ResourceKind};
use twinrail_proto::grpc::convert::resource_name;
use twinrail_proto::grpc::internal::v1::{NetworkReport, network_report::Port};
use twinrail_proto::grpc::v1::{Problem, Reason};
use twinrail_raft_store::state::State;

use super::core::{Core, SharedCore};
use crate::datapath_kind::write_datapath_kind;
use crate::problems::Problems;
use crate::qos_status::{is_fault, write_problem};
use crate::rail_speed::RailSpeeds;
use crate::reason::problem;
use crate::ways;

const CHECK_EVERY: Duration = Duration::from_secs(2);

pub(super) async fn watch_network(core: SharedCore, datapath: Weak<DirectorDatapath>) {
    let (own, mut logged) = (core.config.rails.addresses(), Problems::default());
    let mut speeds = RailSpeeds::default();
    loop {
        let directors = core.members.all().iter().map(|(name, it)| (name.clone(), it.rails)).collect();
        let (datapath, name) = (datapath.clone(), core.own.clone());
        // These calls wait while another program reconfigures the network.
        let check = move || {
            let ports = datapath.upgrade().map(|it| it.ports()).unwrap_or_default();
            let ports = ports.into_iter().map(|it| write_port(&name, it)).collect();
            (ways::check(own, &directors), ports, RailSpeeds::read(own))
        };
        let Ok((mut rails, ports, newest)) = tokio::task::spawn_blocking(check).await else { return };
        rails.extend(core.links.paths().borrow().mtu_problems());
        rails.extend(core.frames.qos_status().problems.iter().map(write_problem).filter(is_fault));
        speeds.update(newest);
        let report = NetworkReport { rails, ports, rail_mbps: speeds.slower() };
        logged.log_network(report.rails.iter().chain(report.ports.values().flat_map(|it| &it.problems)));
        *core.peers.own_network.lock() = Arc::new(report);
        *core.peers.own_datapath.lock() = Some(write_datapath_kind(core.frames.datapath_kind()));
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
    (
        resource_name(ResourceKind::Lan, &lan),
        Port { mbps: link_speed(&device), device, mtu, problems: filter.into_iter().chain(address).collect() },
    )
}

/// The highest MTU of a deployed vNIC, by the resource name of its LAN.
pub(super) fn needed_mtus(state: &State) -> BTreeMap<String, u32> {
    let mut needed: BTreeMap<&Name, u32> = BTreeMap::new();
    let deployed = state.profiles().values().filter(|it| it.value.binding.is_some());
    for vnic in deployed.flat_map(|it| it.value.vnics.values()) {
        let mtu = needed.entry(&vnic.settings.lan).or_default();
        *mtu = (*mtu).max(vnic.settings.mtu.get().into());
    }
    needed.into_iter().map(|(lan, mtu)| (resource_name(ResourceKind::Lan, lan), mtu)).collect()
}

/// These do not read the replicated state, so the caller may hold it.
impl Core {
    pub(super) fn network_problems(&self, director: &Name, needed_mtus: &BTreeMap<String, u32>) -> Vec<Problem> {
        let report = self.network_of(director);
        let of_lan = |lan: &String| self.port_problems(director, lan, needed_mtus.get(lan).copied().unwrap_or(0));
        report.rails.iter().cloned().chain(report.ports.keys().flat_map(of_lan)).collect()
    }

    /// The problems of a director's port for a vNIC with this MTU. `lan` is a resource name.
    pub(super) fn port_problems(&self, director: &Name, lan: &str, needed: u32) -> Vec<Problem> {
        let report = self.network_of(director);
        let Some(Port { device, mtu, problems, mbps: _ }) = report.ports.get(lan) else { return Vec::new() };
        let too_low = (*mtu < needed).then(|| {
            let text = format!(
                "port {device} of director {director} has an MTU of {mtu}, and drops longer frames of vNICs with an MTU of \
                 {needed}. Raise the MTU of the port and its switch, or lower that of the vNICs"
            );
            problem(Reason::LanMtuTooLow, text)
        });
        too_low.into_iter().chain(problems.iter().cloned()).collect()
    }
}
