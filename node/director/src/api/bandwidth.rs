//! Link speeds and suspended guarantees in the API.

use std::collections::BTreeMap;

use twinrail_common::status::reason::problem;
use twinrail_proto::domain::AdapterId;
use twinrail_proto::grpc::v1;
use twinrail_raft_store::state::{Link, State, reservable};

use super::Api;

/// The number of adapters that a link's problem names. The others are only counted.
const MAX_NAMED: usize = 4;

impl Api {
    /// The caller must not hold the state lock.
    pub fn bandwidth(&self, link: &Link) -> v1::LinkBandwidth {
        let (state, narrow) = (self.cluster.local_state(), |mbps| u32::try_from(mbps).unwrap_or(u32::MAX));
        let speed_mbps = self.cluster.core().reports.link_speed(&state, link).unwrap_or(0);
        let (reservable_mbps, guaranteed_mbps) = (narrow(reservable(speed_mbps)), narrow(state.guaranteed_on(link)));
        v1::LinkBandwidth { speed_mbps, reservable_mbps, guaranteed_mbps }
    }
}

pub fn guarantee_problem(state: &State, adapter: AdapterId) -> Option<v1::Problem> {
    explain(state, state.suspended_guarantees().get(&adapter)?, "suspended")
}

/// One problem for each overcommitted link.
pub fn guarantee_problems(state: &State) -> Vec<v1::Problem> {
    let mut links: BTreeMap<&Link, Vec<String>> = BTreeMap::new();
    for (id, link) in state.suspended_guarantees() {
        links.entry(link).or_default().extend(state.adapter(*id).map(|(of, it)| format!("{}/{}", of.name, it.name)));
    }
    let of_link = |(link, mut names): (&Link, Vec<String>)| {
        let others = names.drain(names.len().min(MAX_NAMED)..).count();
        names.extend((others > 0).then(|| format!("and {others} more")));
        explain(state, link, &format!("suspended for {}", names.join(", ")))
    };
    links.into_iter().filter_map(of_link).collect()
}

fn explain(state: &State, link: &Link, subject: &str) -> Option<v1::Problem> {
    let remedy = match link {
        Link::ServerRail(_) => "move a profile to another server",
        Link::DirectorRail(_) | Link::Port { .. } => "run `twinrail cluster rebalance` when another director has room",
    };
    let text = format!("{subject}: {}; lower a guarantee, or {remedy}", state.link_load(link)?);
    Some(problem(v1::Reason::GuaranteeSuspended, text))
}
