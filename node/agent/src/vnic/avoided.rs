//! The directors that vNICs avoid without a quorum, because their requests for server leases report a bad uplink.

use std::collections::BTreeMap;

use twinrail_common::clock;
use twinrail_failover::agent::Agent;
use twinrail_failover::grace::Consents;
use twinrail_proto::domain::{AdapterId, Name};

#[derive(Default)]
pub struct Avoided(BTreeMap<AdapterId, Vec<Name>>);

impl Avoided {
    /// Returns whether anything has changed.
    pub fn update(&mut self, agent: &Agent, consents: &Consents) -> bool {
        let before = std::mem::take(&mut self.0);
        for (adapter, route) in agent.routes() {
            let candidates: Vec<&Name> = route.home.iter().chain(agent.successors(adapter)).collect();
            let directors = consents.avoided(adapter, &candidates, clock::now());
            self.0.extend((!directors.is_empty()).then_some((adapter, directors)));
        }
        if before != self.0 {
            tracing::info!(avoided = ?self.0, "the directors with bad uplinks have changed");
        }
        before != self.0
    }

    pub fn by(&self, adapter: AdapterId) -> Vec<Name> {
        self.0.get(&adapter).cloned().unwrap_or_default()
    }
}
