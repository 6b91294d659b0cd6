//! Answers to the directors' inspections: whether disks are in use, what the server offers a profile, logs, the
//! usage of applications, and the steps of a freeze or a reboot.
//!
//! The agent inspects disks itself, from the paths in the device daemon's report. That works with a daemon of any release,
//! and with one that hangs.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use tokio::sync::{Mutex, watch};
use tokio::time::{sleep, timeout};
use twinrail_common::process::reboot;
use twinrail_datapath::port_state;
use twinrail_proto::domain::UplinkState;
use twinrail_proto::grpc::internal::v1::agent_message::Message;
use twinrail_proto::grpc::internal::v1::inspection::Disks;
use twinrail_proto::grpc::internal::v1::{
    AgentMessage, DeviceReport, Finding, FoundOffer, HeldAdapter, Inspection, InspectionResult, device_report,
};
use twinrail_proto::grpc::v1::Reason;

use super::flushes::Flushes;
use crate::application;
use crate::vhba::usage::{Use, uses};
use crate::vnic::problems::{has_ipv6, own_devices};

/// How long to wait for the device daemon to report a vHBA that has just been assigned.
const REPORTED_WITHIN: Duration = Duration::from_secs(1);
/// The connection of a program that has just ended takes a moment to close.
const CLOSED_WITHIN: Duration = Duration::from_millis(100);

pub struct Inspector {
    said: watch::Receiver<Arc<Vec<AgentMessage>>>,
    /// Held while disks are probed: two probes would see each other as users.
    probing: Mutex<()>,
    flushes: Flushes,
    applications: Arc<application::Shared>,
}

/// A LUN that a change takes away.
#[derive(Clone)]
struct Disk {
    adapter: u32,
    lun: u32,
    device: Option<PathBuf>,
    socket: Option<PathBuf>,
    /// The number of commands that its vHBA has completed.
    commands: u64,
}

impl Inspector {
    /// `said`: the agent's reports.
    pub fn new(said: watch::Receiver<Arc<Vec<AgentMessage>>>, applications: Arc<application::Shared>) -> Self {
        Self { said, probing: Mutex::default(), flushes: Flushes::default(), applications }
    }

    /// `has`: the adapters that are assigned to this server.
    pub async fn inspect(&self, inspection: Inspection, has: &[HeldAdapter]) -> InspectionResult {
        let Inspection { number, disks, flush, force, before_stop, taps, log, reboot, offer_for, usage, freeze } =
            inspection;
        if let Some(step) = freeze {
            let freeze = Some(self.applications.freeze(&step).await);
            return InspectionResult { number, freeze, ..InspectionResult::default() };
        }
        if usage {
            return InspectionResult { number, usages: self.applications.usages.read(), ..InspectionResult::default() };
        }
        if let Some(query) = log {
            let log = Some(self.applications.logbooks.read(query).await);
            return InspectionResult { number, log, ..InspectionResult::default() };
        }
        if let Some(step) = reboot {
            return InspectionResult {
                number,
                reboot: Some(reboot::perform(step).await),
                ..InspectionResult::default()
            };
        }
        if let Some(service) = offer_for {
            self.applications.survey_now(&service).await;
            let (applications, own_devices) = (self.applications.defined(), own_devices(has));
            let offer = Some(FoundOffer { applications, own_devices, lacks_ipv6: !has_ipv6() });
            return InspectionResult { number, offer, ..InspectionResult::default() };
        }
        let open = taps.into_iter().filter(|(_, tap)| port_state(tap) == Some(UplinkState::Up));
        let advice = "shut it down, move it with --live, or abort its migration";
        let running = |(id, tap)| finding(id, Reason::VmRunning, format!("a virtual machine is using {tap}; {advice}"));
        let mut findings: Vec<Finding> = open.map(running).collect();
        let (disks, unreported) = self.find(&disks).await;
        let unknown = "cannot check whether its disks are in use: the device daemon has not reported them";
        findings.extend(unreported.into_iter().map(|it| finding(it, Reason::DiskUseUnknown, unknown.to_owned())));
        let uses = self.probe(&disks).await;
        for (disk, uses) in disks.iter().zip(&uses) {
            // The service may use a raw disk in any way. The check after its stop finds what remains.
            if before_stop && disk.device.as_deref().is_some_and(|device| self.applications.is_raw_disk(device)) {
                continue;
            }
            let ends =
                |it: &Use| before_stop && matches!(it, Use::Mounted(path) if self.applications.is_own_mount(path));
            findings.extend(uses.iter().filter(|it| !ends(it)).map(|it| disk.used_by(it)));
        }
        if flush && (force || findings.is_empty()) {
            let flushes = disks.iter().zip(&uses).map(|(disk, uses)| self.flush(disk, !uses.is_empty()));
            findings.extend(join_all(flushes).await.into_iter().flatten());
        }
        let applications = device_report_of(&self.said.borrow()).map(|it| it.applications.clone()).unwrap_or_default();
        InspectionResult { number, findings, applications, ..InspectionResult::default() }
    }

    /// The LUNs in question, and the vHBAs of which nothing is known.
    async fn find(&self, asked: &[Disks]) -> (Vec<Disk>, Vec<u32>) {
        let mut said = self.said.clone();
        let has_all = |said: &Arc<Vec<AgentMessage>>| asked.iter().all(|it| reported(said, it.adapter).is_some());
        _ = timeout(REPORTED_WITHIN, said.wait_for(has_all)).await.is_ok();
        let (said, mut disks, mut unreported) = (said.borrow().clone(), Vec::new(), Vec::new());
        for Disks { adapter, kept_luns } in asked {
            let Some(vhba) = reported(&said, *adapter) else {
                unreported.push(*adapter);
                continue;
            };
            let path = |it: &String| (!it.is_empty()).then(|| PathBuf::from(it));
            disks.extend(vhba.luns.iter().filter(|it| !kept_luns.contains(&it.lun)).map(|it| Disk {
                adapter: *adapter,
                lun: it.lun,
                device: path(&it.device),
                socket: path(&it.export),
                commands: vhba.vhba.as_ref().map_or(0, |it| it.commands),
            }));
        }
        (disks, unreported)
    }

    /// The uses of each disk.
    async fn probe(&self, disks: &[Disk]) -> Vec<Vec<Use>> {
        if disks.is_empty() {
            return Vec::new();
        }
        let _alone = self.probing.lock().await;
        let probe = async || {
            let disks = disks.to_vec();
            let all =
                move || disks.iter().map(|it| uses(it.device.as_deref(), it.socket.as_deref())).collect::<Vec<_>>();
            tokio::task::spawn_blocking(all).await.expect("probing a disk does not panic")
        };
        let first = probe().await;
        if first.iter().flatten().all(|it| matches!(it, Use::Mounted(_))) {
            return first;
        }
        sleep(CLOSED_WITHIN).await;
        probe().await
    }

    async fn flush(&self, disk: &Disk, is_in_use: bool) -> Option<Finding> {
        let (reason, text) = self.flushes.flush(disk.device.as_deref()?, is_in_use, disk.commands).await.err()?;
        Some(finding(disk.adapter, reason, format!("LUN {} {text}", disk.lun)))
    }
}

impl Disk {
    fn used_by(&self, user: &Use) -> Finding {
        let reason = if matches!(user, Use::Mounted(_)) { Reason::DiskMounted } else { Reason::DiskInUse };
        finding(self.adapter, reason, format!("LUN {} is {user}", self.lun))
    }
}

fn reported(said: &[AgentMessage], adapter: u32) -> Option<&device_report::Device> {
    device_report_of(said)?.devices.iter().find(|it| it.adapter == adapter)
}

fn device_report_of(said: &[AgentMessage]) -> Option<&DeviceReport> {
    said.iter().find_map(|it| match &it.message {
        Some(Message::Devices(report)) => Some(report),
        _ => None,
    })
}

fn finding(adapter: u32, reason: Reason, text: String) -> Finding {
    Finding { adapter, reason: reason.into(), text }
}
