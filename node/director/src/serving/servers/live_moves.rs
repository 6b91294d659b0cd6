//! The state of a live move's target. The control core decides the switch.

use std::collections::BTreeSet;

use twinrail_common::status::reason::problem;
use twinrail_proto::domain::{Name, Prepared, Profile};
use twinrail_proto::grpc::v1::{Problem, Reason};

use crate::cluster::calls::cluster::Cluster;
use crate::cluster::core::Core;

impl Cluster {
    /// Why the target of a live move is not ready.
    pub fn preparation_problem(&self, target: &Prepared) -> Option<Problem> {
        let (core, server) = (self.core(), &target.server);
        let cause = match core.agents.prepared(target) {
            _ if !core.agents.attached(server) || !core.hears(server) => {
                problem(Reason::ServerOffline, "it is offline or its agent is not attached")
            }
            Some(report) => report.problem?,
            None => problem(Reason::DeviceNotReported, "it has not created the devices yet"),
        };
        Some(Problem { text: format!("server {server}: {}", cause.text.replace(char::is_control, "?")), ..cause })
    }
}

/// Follows each device report of a server: the assignments of its live moves' targets describe the LUNs that it has.
pub(super) fn notify_targets(core: &Core, source: &Name) {
    let target = |profile: &Profile| Some(profile.prepared()?.server.clone());
    let targets: BTreeSet<Name> = core.state.read().profiles_on(source).filter_map(target).collect();
    if !targets.is_empty() {
        core.agents.notify(Some(&targets));
    }
}
