//! The status of a vHBA at its home.

use std::collections::BTreeSet;
use std::time::Duration;

use twinrail_datapath::Nanos;
use twinrail_failover::takeover::Phase;
use twinrail_proto::domain::Epoch;
use twinrail_storage::commands::target::Counters;
use twinrail_storage::scsi::Lun as ScsiLun;

use super::{Home, Place};

/// Commands pass since the fence of this epoch was over.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Admission {
    pub epoch: Epoch,
    /// What the fence before it took.
    pub phases: Vec<(Phase, Duration)>,
}

/// A vHBA as its home has it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Facts {
    pub epoch: Epoch,
    pub phase: &'static str,
    /// Since when it is in this phase.
    pub phase_since: Nanos,
    pub problem: String,
    pub warnings: Vec<String>,
    pub luns: BTreeSet<ScsiLun>,
    pub counters: Counters,
    pub logins: u64,
    pub sessions_lost: u64,
    pub held: u64,
    /// Commands and task management functions that the SAN has not answered yet.
    pub in_flight: u64,
    pub target: String,
    pub phases: Vec<(Phase, Duration)>,
    pub admitted: bool,
    pub server_connected: bool,
}

impl Home {
    pub fn facts(&self, place: &Place) -> Facts {
        let now = place.clock.now();
        let target = place.targets.look_at(self.adapter);
        let held = target.as_ref().map_or(0, |it| it.held().0 as u64);
        let in_flight = target.as_ref().map_or(0, |target| target.in_flight() as u64);
        let server_connected = target.as_ref().is_some_and(|it| it.link().is_some());
        let counters = target.map_or(self.counted, |target| self.counted + target.counters());
        let status = self.wanted.port.status(self.wanted.wwpn);
        Facts {
            epoch: self.wanted.epoch,
            phase: self.phase.0,
            phase_since: self.phase.1,
            problem: status.problem.unwrap_or_else(|| self.problem.clone()),
            warnings: status.warnings,
            luns: self.luns.clone(),
            counters,
            logins: self.logins,
            sessions_lost: self.sessions_lost,
            held,
            in_flight,
            target: status.description,
            phases: self.phases(now),
            admitted: self.admission.is_some(),
            server_connected,
        }
    }
}
