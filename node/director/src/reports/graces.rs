//! What is served under a [quorum grace](twinrail_failover::grace).

use std::collections::BTreeMap;
use std::time::Duration;

use twinrail_common::clock;
use twinrail_proto::domain::{AdapterId, Name};
use twinrail_raft_store::state::State;

use super::handle::Reports;

impl Reports {
    pub fn has_quorum_lease(&self) -> bool {
        self.control.lease_left().is_some()
    }

    /// See [`Control::graces_left`](twinrail_control::Control::graces_left).
    pub fn graces_left(&self, state: &State) -> BTreeMap<Name, Duration> {
        self.control.read(|control| control.graces_left(state, clock::now()))
    }

    /// See [`Control::usable_graces`](twinrail_control::Control::usable_graces).
    pub fn usable_graces(&self, state: &State) -> BTreeMap<Name, Duration> {
        self.control.read(|control| control.usable_graces(state))
    }

    pub fn stands_in_for(&self, vhba: AdapterId) -> bool {
        self.control.read(|control| control.stand_ins().contains_key(&vhba))
    }

    /// The director through which the server reports that it uses the adapter, if that need not be the home.
    pub fn director_in_use(&self, server: &Name, adapter: AdapterId) -> Option<Name> {
        let director = match self.agents.vhba(server, adapter) {
            Some(report) => report.path.director,
            None => self.agents.carrier(server, adapter)?.successor,
        };
        director.rsplit('/').next()?.parse().ok()
    }

    /// Whether the adapter's traffic passes through this director under a server lease.
    pub fn serves_in_grace(&self, server: &Name, adapter: AdapterId, home: Option<&Name>) -> bool {
        self.control.read(|control| control.has_server_lease(adapter, clock::now()))
            && self.director_in_use(server, adapter).as_ref().or(home) == Some(&self.own)
    }
}
