//! The task that sends and receives this director's VLAN probes, and gives the faults to the control core.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use twinrail_common::clock;
use twinrail_control::Event;
use twinrail_datapath::edge::probe_port::{ProbeFrame, ProbePort};
use twinrail_datapath::port_state;
use twinrail_failover::vlan_probes::{
    Findings, LanReport, MAX_REPORT_AGE, Outgoing, PortInput, Probe, ProbeReport, Prober, ROUND, Report,
};
use twinrail_proto::domain::{DirectorId, Name, Revision, UplinkState};
use twinrail_proto::grpc::internal::v1::{LanProbes, NetworkReport, lan_probes};
use twinrail_raft_store::state::State;

use super::handle::Uplinks;
use super::lans::LanLoss;
use crate::reports::networks::deployed_vnics;

/// Probes are sent in bursts of this size, with a pause between them. A longer burst could overflow a switch's queue at
/// the same probes in every round.
const BURST: usize = 4;
const BURST_PAUSE: Duration = Duration::from_millis(1);

pub(crate) async fn probe_vlans(uplinks: Arc<Uplinks>) {
    let mut probing = Probing::new(DirectorId(uplinks.own_id));
    loop {
        tokio::time::sleep(ROUND).await;
        probing.follow(&uplinks.state.read(), &uplinks.own);
        let others = uplinks.reports.directors.recent_networks(MAX_REPORT_AGE, clock::now());
        // Port queries wait while another program reconfigures the network.
        let round = tokio::task::spawn_blocking(move || (probing.round(&others), probing));
        let Ok((report, returned)) = round.await else { return };
        probing = returned;
        uplinks.reports.directors.update_own_network(|network| network.probes = report);
        publish(&uplinks, probing.prober.findings()).await;
    }
}

async fn publish(uplinks: &Uplinks, findings: Findings) {
    let findings = Arc::new(findings);
    let former = std::mem::replace(&mut *uplinks.reports.vlan_findings.lock(), findings.clone());
    if former.faults == findings.faults {
        return;
    }
    let name_of = |director: &DirectorId| uplinks.reports.members.name_of(director.0).map(|name| name.to_string());
    for (lan, director) in findings.faults.keys().filter(|port| !former.faults.contains_key(*port)) {
        tracing::warn!(%lan, director = name_of(director), "a LAN port fails VLAN probes; see `twinrail problem list`");
    }
    for (lan, director) in former.faults.keys().filter(|port| !findings.faults.contains_key(*port)) {
        tracing::info!(%lan, director = name_of(director), "a LAN port no longer fails VLAN probes");
    }
    uplinks.control.send(Event::VlanFaults(findings.faults.clone())).await;
}

struct Probing {
    prober: Prober,
    revision: Option<Revision>,
    /// This director's device on each LAN that is probed.
    devices: BTreeMap<Name, String>,
    ports: BTreeMap<Name, Port>,
}

struct Port {
    socket: ProbePort,
    token: u64,
    loss: LanLoss,
}

impl Probing {
    fn new(own: DirectorId) -> Self {
        Self { prober: Prober::new(own), revision: None, devices: BTreeMap::new(), ports: BTreeMap::new() }
    }

    fn follow(&mut self, state: &State, own: &Name) {
        if self.revision.replace(state.revision()) == Some(state.revision()) {
            return;
        }
        let uplinks = |lan: &Name| state.lans().get(lan).map(|lan| &lan.value.uplinks);
        let vnics = deployed_vnics(state).map(|vnic| &vnic.settings);
        self.prober.set_vnics(vnics.filter(|vnic| uplinks(&vnic.lan).is_some_and(|ports| ports.len() > 1)));
        let devices = self.prober.lans().filter_map(|lan| Some((lan.clone(), uplinks(lan)?.get(own)?.clone())));
        self.devices = devices.collect();
    }

    /// Returns the report for the other directors.
    fn round(&mut self, others: &[(DirectorId, Arc<NetworkReport>)]) -> BTreeMap<String, LanProbes> {
        self.open_ports();
        let others = others.iter().map(|(director, network)| (*director, read_report(network))).collect();
        let inputs =
            self.ports.iter_mut().filter_map(|(lan, port)| Some((lan.clone(), port.receive(lan, &others)?))).collect();
        for (index, Outgoing { lan, probe, sequence }) in self.prober.round(&inputs, &others).into_iter().enumerate() {
            if index > 0 && index % BURST == 0 {
                std::thread::sleep(BURST_PAUSE);
            }
            let Port { socket, token, .. } = &self.ports[&lan];
            socket.send(ProbeFrame { token: *token, sequence, vlan: probe.vlan, size: probe.size });
        }
        let mut reports = BTreeMap::new();
        for (lan, report) in self.prober.report(&inputs) {
            let mut report = write_lan(report);
            if let Some(Port { socket, token, loss }) = self.ports.get_mut(&lan) {
                loss.send(socket, *token);
                report.losses = loss.report();
            }
            reports.insert(lan.to_string(), report);
        }
        reports
    }

    /// Keeps a socket on each port that is up. The datapath reports a port that cannot be opened.
    fn open_ports(&mut self) {
        let mut former = std::mem::take(&mut self.ports);
        for (lan, device) in self.devices.iter().filter(|(_, device)| port_state(device) == Some(UplinkState::Up)) {
            let open = || {
                Some(Port { socket: ProbePort::open(device).ok()?, token: rand::random(), loss: LanLoss::new(device) })
            };
            if let Some(port) = former.remove(lan).filter(|port| port.socket.is_current(device)).or_else(open) {
                self.ports.insert(lan.clone(), port);
            }
        }
    }
}

impl Port {
    fn receive(&mut self, lan: &Name, others: &BTreeMap<DirectorId, Report>) -> Option<PortInput> {
        let frames = self.socket.receive();
        let tokens = others.iter().filter_map(|(director, report)| Some((*director, report.get(lan)?.token?)));
        self.loss.receive(tokens, frames.as_deref());
        let entry = |(_, ProbeFrame { token, sequence, vlan, size })| ((Probe { vlan, size }, token), sequence);
        Some(PortInput { token: self.token, arrived: frames?.into_iter().map(entry).collect() })
    }
}

fn write_lan(LanReport { token, probes }: LanReport) -> LanProbes {
    let ids = |directors: Vec<DirectorId>| directors.into_iter().map(|director| director.0).collect();
    let write = |(Probe { vlan, size }, ProbeReport { sent, received, lost, at_fault })| lan_probes::Probe {
        vlan: vlan.into(),
        size: size.into(),
        sent,
        received: ids(received),
        lost: ids(lost),
        at_fault: ids(at_fault),
    };
    LanProbes { token, probes: probes.into_iter().map(write).collect(), losses: BTreeMap::new() }
}

fn read_report(network: &NetworkReport) -> Report {
    let read = |LanProbes { token, probes, losses: _ }: &LanProbes| LanReport {
        token: *token,
        probes: probes.iter().filter_map(read_probe).collect(),
    };
    network.probes.iter().filter_map(|(lan, probes)| Some((lan.parse().ok()?, read(probes)))).collect()
}

fn read_probe(message: &lan_probes::Probe) -> Option<(Probe, ProbeReport)> {
    let lan_probes::Probe { vlan, size, sent, received, lost, at_fault } = message;
    let ids = |directors: &[u64]| directors.iter().copied().map(DirectorId).collect();
    let probe = Probe { vlan: u16::try_from(*vlan).ok()?, size: u16::try_from(*size).ok()? };
    Some((probe, ProbeReport { sent: *sent, received: ids(received), lost: ids(lost), at_fault: ids(at_fault) }))
}
