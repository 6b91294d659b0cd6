//! The condition of each director's rails and LAN ports. A director checks its own, and the others fetch its report
//! every second. This module describes the problems, including failed VLAN probes, to the operator.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Weak};
use std::time::Duration;

use twinrail_common::rails::route_check;
use twinrail_common::rails::speed::RailSpeeds;
use twinrail_common::status::datapath::write_datapath_kind;
use twinrail_common::status::qos::{is_fault, write_problem};
use twinrail_common::status::reason::problem;
use twinrail_common::telemetry::problem_log::ProblemLog;
use twinrail_datapath::{DirectorDatapath, PortCondition, link_speed};
use twinrail_failover::vlan_probes::Probe;
use twinrail_proto::domain::{AdapterId, DirectorId, Name, ResourceKind};
use twinrail_proto::grpc::convert::resource_name;
use twinrail_proto::grpc::internal::v1::{NetworkReport, network_report::Port};
use twinrail_proto::grpc::v1::{Problem, Reason};
use twinrail_raft_store::state::State;
use twinrail_storage::commands::rdma::DataPorts;

use super::quality;
use super::vlan_probes::{deployed_vnics, probe_vlans};
use crate::cluster::core::{Core, SharedCore};
use crate::machine::vhba::lease_gates;

const CHECK_EVERY: Duration = Duration::from_secs(2);
/// A problem's text only counts further VLANs.
const MAX_LISTED_VLANS: usize = 16;

pub(crate) async fn watch_network(core: SharedCore, datapath: Weak<DirectorDatapath>, data: DataPorts) {
    tokio::select! {
        () = probe_vlans(core.clone()) => {}
        () = quality::measure(&core) => {}
        () = lease_gates::follow_others(&core) => {}
        () = check_rails_and_ports(core.clone(), datapath, data) => {}
    }
}

async fn check_rails_and_ports(core: SharedCore, datapath: Weak<DirectorDatapath>, data: DataPorts) {
    let (own, mut logged) = (core.config.rails.addresses(), ProblemLog::default());
    let mut speeds = RailSpeeds::default();
    loop {
        let directors = core.members.all().iter().map(|(name, it)| (name.clone(), it.rails)).collect();
        let (datapath, name) = (datapath.clone(), core.own.clone());
        let data = data.clone();
        // These calls wait while another program reconfigures the network.
        let check = move || {
            let ports = datapath.upgrade().map(|it| it.ports()).unwrap_or_default();
            let ports = ports.into_iter().map(|it| write_port(&name, it)).collect();
            let mut rails = route_check::check(own, &directors);
            for (rail, error) in data.faults() {
                let text = format!("rail {rail}: disk data use TCP, because RDMA cannot be opened: {error}");
                rails.push(problem(Reason::RdmaFailed, text));
            }
            (rails, ports, RailSpeeds::read(own))
        };
        let Ok((mut rails, ports, newest)) = tokio::task::spawn_blocking(check).await else { return };
        rails.extend(core.links.paths().borrow().mtu_problems());
        rails.extend(core.frames.qos_status().problems.iter().map(write_problem).filter(is_fault));
        let gate = lease_gates::check(&core).await;
        let has_lease_gate = gate.is_ok();
        rails.extend(gate.err().flatten());
        speeds.update(newest);
        let report =
            NetworkReport { rails, ports, rail_mbps: speeds.slower(), has_lease_gate, ..NetworkReport::default() };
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

/// The highest MTU of a deployed vNIC, by the resource name of its LAN.
pub(crate) fn needed_mtus(state: &State) -> BTreeMap<String, u32> {
    let mut needed: BTreeMap<&Name, u32> = BTreeMap::new();
    for vnic in deployed_vnics(state) {
        let mtu = needed.entry(&vnic.settings.lan).or_default();
        *mtu = (*mtu).max(vnic.settings.mtu.get().into());
    }
    needed.into_iter().map(|(lan, mtu)| (resource_name(ResourceKind::Lan, lan), mtu)).collect()
}

/// These do not read the replicated state, so the caller may hold it.
impl Core {
    pub(crate) fn network_problems(&self, director: &Name, needed_mtus: &BTreeMap<String, u32>) -> Vec<Problem> {
        let report = self.network_of(director);
        let of_lan = |lan: &String| self.port_problems(director, lan, needed_mtus.get(lan).copied().unwrap_or(0));
        report.rails.iter().cloned().chain(report.ports.keys().flat_map(of_lan)).collect()
    }

    /// The problems of a director's port for a vNIC with this MTU. `lan` is a resource name.
    pub(crate) fn port_problems(&self, director: &Name, lan: &str, needed: u32) -> Vec<Problem> {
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

/// VLAN probes that fail on a LAN. There is at most one for each LAN, director and reason.
pub(crate) struct VlanFault {
    pub lan: Name,
    /// `None` if the probes do not show which director is at fault.
    pub director: Option<Name>,
    pub reason: Reason,
    pub text: String,
    pub next_step: String,
    /// All deployed vNICs that need these VLANs and sizes, whatever their home.
    pub vnics: Vec<AdapterId>,
}

/// Omits the probes that exceed the MTU of a director's own port, which [`Core::port_problems`] reports.
pub(crate) fn vlan_faults(core: &Core, state: &State) -> Vec<VlanFault> {
    let findings = core.peers.vlan_findings.lock().clone();
    let fits = |lan: &Name, director: &Name, probe: &Probe| {
        let report = core.network_of(director);
        report.ports.get(&resource_name(ResourceKind::Lan, lan)).is_none_or(|port| port.mtu >= u32::from(probe.size))
    };
    let mut faults = Vec::new();
    for ((lan, director), failed) in &findings.faults {
        let Some(director) = director_on(state, lan, *director) else { continue };
        let failed = smallest_per_vlan(failed.iter().copied().filter(|probe| fits(lan, director, probe)));
        let (small, full_size) = failed.into_iter().partition(|probe| probe.is_small());
        faults.extend([small, full_size].iter().filter_map(|failed| VlanFault::at(state, lan, director, failed)));
    }
    for (lan, probes) in &findings.undecided {
        let mut failed = Vec::new();
        let mut involved = BTreeSet::new();
        for (probe, directors) in probes {
            let directors = directors.iter().filter_map(|id| director_on(state, lan, *id));
            let directors: Vec<&Name> = directors.filter(|director| fits(lan, director, probe)).collect();
            if directors.len() > 1 {
                failed.push(*probe);
                involved.extend(directors);
            }
        }
        faults.push(VlanFault::between(state, lan, &involved, &smallest_per_vlan(failed.into_iter())));
    }
    faults.retain(|fault| !fault.vnics.is_empty());
    faults
}

impl VlanFault {
    /// The failed probes are either all small or all full-size.
    fn at(state: &State, lan: &Name, director: &Name, failed: &BTreeSet<Probe>) -> Option<Self> {
        let is_missing = failed.first()?.is_small();
        let vlans = list_probes(failed);
        let device = state.lans().get(lan)?.value.uplinks.get(director)?;
        let frames = if is_missing { "probes" } else { "full-size probes" };
        let place = format!("the switch port for {device} of director {director}, and on the links between switches");
        Some(Self {
            lan: lan.clone(),
            director: Some(director.clone()),
            reason: if is_missing { Reason::VlanUnreachable } else { Reason::VlanMtuTooLow },
            text: format!("director {director} exchanges no {frames} with the other directors on LAN {lan}: {vlans}"),
            next_step: match is_missing {
                true => format!("Allow {vlans} on {place}"),
                false => format!("Raise the MTU on {place}, or lower that of the vNICs"),
            },
            vnics: affected_vnics(state, lan, failed),
        })
    }

    fn between(state: &State, lan: &Name, directors: &BTreeSet<&Name>, failed: &BTreeSet<Probe>) -> Self {
        let directors = directors.iter().map(|name| name.as_str()).collect::<Vec<_>>().join(", ");
        Self {
            lan: lan.clone(),
            director: None,
            reason: Reason::VlanProbeFailed,
            text: format!(
                "probes between directors {directors} are lost on LAN {lan}: {}. They do not show which director is at \
                 fault, so no vNIC is moved, and any of these vNICs may be cut off",
                list_probes(failed)
            ),
            next_step:
                "Check the VLANs and the MTU of these directors' switch ports, and of the links between switches"
                    .to_owned(),
            vnics: affected_vnics(state, lan, failed),
        }
    }
}

/// The name of a director that has a port on the LAN.
fn director_on<'s>(state: &'s State, lan: &Name, id: DirectorId) -> Option<&'s Name> {
    let mut directors = state.lans().get(lan)?.value.uplinks.keys();
    directors.find(|name| state.directors().get(*name).is_some_and(|director| director.value.id == id))
}

fn affected_vnics(state: &State, lan: &Name, failed: &BTreeSet<Probe>) -> Vec<AdapterId> {
    let on_lan = deployed_vnics(state).filter(|vnic| vnic.settings.lan == *lan);
    on_lan.filter(|vnic| Probe::affecting(failed, &vnic.settings).is_some()).map(|vnic| vnic.id).collect()
}

/// The smallest failed probe of a VLAN explains the larger ones.
fn smallest_per_vlan(sorted: impl Iterator<Item = Probe>) -> BTreeSet<Probe> {
    let mut previous = None;
    sorted.filter(|probe| previous.replace(probe.vlan) != Some(probe.vlan)).collect()
}

fn list_probes(probes: &BTreeSet<Probe>) -> String {
    let listed = probes.iter().take(MAX_LISTED_VLANS).map(Probe::to_string).collect::<Vec<_>>().join(", ");
    match probes.len().saturating_sub(MAX_LISTED_VLANS) {
        0 => listed,
        more => format!("{listed} and {more} more"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_vlan_is_listed_once_and_the_list_is_bounded() {
        let failed = [(0, Probe::SMALL), (0, 1500), (20, 1500), (20, 9000)].map(|(vlan, size)| Probe { vlan, size });
        assert_eq!(list_probes(&smallest_per_vlan(failed.into_iter())), "the native VLAN, VLAN 20 at MTU 1500");
        let all = (1..=4094).map(|vlan| Probe { vlan, size: Probe::SMALL }).collect();
        assert!(list_probes(&all).ends_with("VLAN 16 and 4078 more"));
    }
}
