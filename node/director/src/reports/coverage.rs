//! The cover that spares give. It plans the loss of every server, so it is computed only when its inputs change.

use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::Mutex;
use twinrail_control::{Outline, Quorum};
use twinrail_failover::spares::{Agents, Coverage, Wait};
use twinrail_proto::domain::{Name, Revision};
use twinrail_raft_store::state::State;

/// What the coverage depends on, besides the replicated state.
#[derive(PartialEq)]
pub struct Conditions {
    pub agents: Agents,
    pub withheld: BTreeMap<Name, Wait>,
    pub quorum: Quorum,
}

#[derive(Default)]
pub struct CoverageCache(Mutex<Option<Computed>>);

struct Computed {
    revision: Revision,
    conditions: Conditions,
    coverage: Option<Arc<Coverage>>,
}

impl Conditions {
    pub fn coverage_of<'a>(&'a self, outline: &Outline<'a>) -> Option<Coverage> {
        outline.coverage(&self.agents, &self.withheld, &self.quorum)
    }
}

impl CoverageCache {
    pub fn get(&self, state: &State, conditions: Conditions) -> Option<Arc<Coverage>> {
        let (revision, mut cache) = (state.revision(), self.0.lock());
        if let Some(computed) = cache.as_ref().filter(|last| last.revision == revision && last.conditions == conditions)
        {
            return computed.coverage.clone();
        }
        let coverage = conditions.coverage_of(&Outline::of(state)).map(Arc::new);
        *cache = Some(Computed { revision, conditions, coverage: coverage.clone() });
        coverage
    }
}
