//! The problems of the directors' rails and LAN ports, including failed VLAN probes, as the operator reads them.

use std::collections::{BTreeMap, BTreeSet};

use twinrail_common::status::reason::problem;
use twinrail_control::{Control, Trouble};
use twinrail_failover::Health;
use twinrail_failover::vlan_probes::Probe;
use twinrail_proto::domain::{AdapterId, DirectorId, Name, ResourceKey, ResourceKind, Vnic};
use twinrail_proto::grpc::convert::resource_name;
use twinrail_proto::grpc::internal::v1::network_report::Port;
use twinrail_proto::grpc::v1::{Problem, Reason};
use twinrail_raft_store::state::{Link, State};

use super::handle::Reports;

/// A problem's text only counts further VLANs.
const MAX_LISTED_VLANS: usize = 16;

impl Reports {
    pub(crate) fn network_problems(&self, director: &Name, needed_mtus: &BTreeMap<String, u32>) -> Vec<Problem> {
        let report = self.director(director).network.clone();
        let of_lan = |lan: &String| self.port_problems(director, lan, needed_mtus.get(lan).copied().unwrap_or(0));
        report.rails.iter().cloned().chain(report.ports.keys().flat_map(of_lan)).collect()
    }

    /// The problems of a director's port for a vNIC with this MTU. `lan` is a resource name.
    pub(crate) fn port_problems(&self, director: &Name, lan: &str, needed: u32) -> Vec<Problem> {
        let report = self.director(director).network.clone();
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

    /// Whether this director, as far as is known here, cannot carry what is on this LAN or SAN.
    pub fn is_no_home(&self, director: &Name, network: &ResourceKey) -> bool {
        let lost = *director != self.own && self.control.health(director) == Health::Failed;
        // What keeps a vHBA from its array says its session, in more words.
        let is_lost =
            |it: &Control| it.troubles().get(director).and_then(|it| it.get(network)).is_some_and(Trouble::is_loss);
        let port_lost = || network.kind == ResourceKind::Lan && self.control.read(is_lost);
        lost || self.control.is_stalled(director) || port_lost()
    }

    pub fn detected_speed(&self, link: &Link) -> Option<u32> {
        match link {
            Link::ServerRail(server) => self.agents.rail_mbps(server),
            Link::DirectorRail(director) => self.director(director).network.rail_mbps,
            Link::Port { director, device } => {
                self.director(director).network.ports.values().find(|it| it.device == *device)?.mbps
            }
        }
    }

    /// The configured speed, or else the newest detected one.
    pub fn link_speed(&self, state: &State, link: &Link) -> Option<u32> {
        state.configured_speed(link).or_else(|| self.detected_speed(link)).or_else(|| state.link_speed(link))
    }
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

/// Omits the probes that exceed the MTU of a director's own port, which [`Reports::port_problems`] reports.
pub(crate) fn vlan_faults(reports: &Reports, state: &State) -> Vec<VlanFault> {
    let findings = reports.vlan_findings.lock().clone();
    let fits = |lan: &Name, director: &Name, probe: &Probe| {
        let report = reports.director(director).network.clone();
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

pub fn deployed_vnics(state: &State) -> impl Iterator<Item = &Vnic> {
    let deployed = state.profiles().values().filter(|profile| profile.value.binding.is_some());
    deployed.flat_map(|profile| profile.value.vnics.values())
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
