//! What the agent reports: to the directors, and to `twinrail server status`.

use std::sync::Arc;

use twinrail_common::config::ServerConfig;
use twinrail_common::status::qos::{is_fault, write_report};
use twinrail_common::status::reason::problem;
use twinrail_proto::grpc::internal::v1::agent_message::Message;
use twinrail_proto::grpc::internal::v1::{AgentMessage, DeviceReport, QosReport, Released, device_report};
use twinrail_proto::grpc::v1::{Problem, Reason};

use super::Runner;
use crate::state::writer::Durable;
use crate::status::{Facts, Status};

/// Released profiles that are repeated to directors; older ones have been completed without.
const MAX_RELEASED: usize = 256;

impl Runner {
    /// Reports releases to the directors, once they are durable.
    pub(super) fn acknowledge(&mut self, released: Durable) {
        if released.is_empty() {
            return;
        }
        let room = MAX_RELEASED.saturating_sub(released.len());
        while self.released.len() > room {
            let oldest = self.released.iter().min_by_key(|(_, revision)| **revision).map(|(name, _)| name.clone());
            oldest.and_then(|it| self.released.remove(&it));
        }
        self.released.extend(released);
        self.say();
    }

    pub(super) fn report_network(&mut self) {
        let problems = self.network_problems();
        self.logged_network.log_network(&problems);
        self.say();
    }

    fn qos_report(&self) -> QosReport {
        write_report(&self.datapath.qos_status())
    }

    fn network_problems(&self) -> Vec<Problem> {
        let qos = self.qos_report().not_enforced.into_iter().filter(is_fault);
        self.rails.iter().chain(&self.low_mtus).cloned().chain(qos).collect()
    }

    fn machine_problems(&self) -> Vec<Problem> {
        let others = [
            (Reason::TimingOverridden, self.timing.overruled()),
            (Reason::StateDirUnwritable, self.unwritten.clone()),
            (Reason::DeviceDaemonHung, self.daemon.problem()),
            (Reason::DeviceDaemonOutdated, self.daemon.outdated()),
            (Reason::SettingsPending, self.daemon.pending_settings()),
            (Reason::RdmaFailed, self.daemon.rdma_failure()),
            (Reason::ClockSkew, self.keys.problem()),
        ];
        let others = others.into_iter().filter_map(|(reason, text)| Some(problem(reason, text?)));
        self.network_problems().into_iter().chain(others).chain(self.applications.problems()).collect()
    }

    fn device_report(&self) -> DeviceReport {
        let vnics = self.reported.iter().map(|(id, failed)| {
            let Problem { reason, text } = failed.as_ref().or(self.disabled.get(id)).cloned().unwrap_or_default();
            let carrier = self.datapaths.of(*id);
            device_report::Device { adapter: id.0, problem: text, reason, carrier, ..Default::default() }
        });
        let problems = self.machine_problems();
        let devices: Vec<_> = vnics.chain(self.daemon.reports()).collect();
        DeviceReport {
            prepared: self.arrivals.reports(&devices),
            devices,
            qos: Some(self.qos_report()),
            problems,
            applications: self.applications.reports(),
            defined: self.applications.shared.defined(),
            watchdog: self.applications.shared.watchdog.lock().clone(),
            own_devices: self.own_devices.clone(),
            lacks_ipv6: !crate::vnic::problems::has_ipv6(),
            memory_bytes: Some(total_memory().saturating_sub(self.reserved_memory.bytes())),
            ca_progress: self.keys.ca_progress().filter(|_| self.daemon.has_followed_orders()),
            rail_mbps: self.rail_speeds.slower(),
            has_shut_down: self.applications.has_shut_down(),
            activity: self.applications.activity().into(),
        }
    }

    pub(super) fn status(&self, config: &ServerConfig) -> Status {
        self.applications.with_addresses(Status::of(&Facts {
            config,
            directors: &self.directors,
            sessions: &self.attacher.sessions.lock(),
            up: &self.up,
            has: &self.learnt.has,
            vhbas: self.assigned_vhbas.as_ref(),
            homes: self.agent.routes().filter_map(|(id, route)| Some((id, route.home.clone()?))).collect(),
            lacks_lease: &|director, profile| {
                profile
                    .parse()
                    .is_ok_and(|profile| self.consents.lacks_lease(director, &profile, twinrail_common::clock::now()))
            },
            without_lan: &self.without_lan,
            report: self.device_report(),
        }))
    }

    pub(super) fn say(&self) {
        let released = self.released.iter().map(|(profile, revision)| {
            Message::Released(Released { profile: profile.to_string(), revision: revision.0 })
        });
        let devices = Message::Devices(self.device_report());
        let messages = released.chain([devices]).map(|message| AgentMessage { message: Some(message) });
        let messages: Vec<AgentMessage> = messages.collect();
        self.said.send_if_modified(|said| {
            let new = **said != messages;
            if new {
                *said = Arc::new(messages);
            }
            new
        });
    }
}

fn total_memory() -> u64 {
    let system = rustix::system::sysinfo();
    system.totalram * u64::from(system.mem_unit)
}
