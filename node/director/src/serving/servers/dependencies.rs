//! Observes the profiles that others start after, and passes that on to the servers of those others.
//!
//! Nothing here is committed, so it also works in a quorum grace.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use twinrail_common::clock;
use twinrail_proto::domain::{BindingPhase, Name, Profile};
use twinrail_proto::grpc::internal::v1::ApplicationReport;
use twinrail_proto::grpc::v1::{ApplicationState, Reason};
use twinrail_raft_store::state::State;
use twinrail_raft_store::store::StateView;
use twinrail_status::verdict::Device;

use crate::reports::handle::Reports;

/// It adds to the time that each link of a chain takes to start.
const CHECK_EVERY: Duration = Duration::from_millis(250);

/// Whether the profile runs on a server that this director hears. Without an application, its devices count.
pub fn is_running(reports: &Reports, state: &State, name: &Name) -> bool {
    let Some(profile) = state.profiles().get(name).map(|stored| &stored.value) else { return false };
    let binding = profile.binding.as_ref().filter(|binding| binding.phase == BindingPhase::Active);
    let Some(binding) = binding.filter(|binding| reports.hears(&binding.server)) else { return false };
    if !profile.has_application() {
        return profile.adapters().all(|adapter| reports.agents.device(&binding.server, adapter.id) == Device::Up);
    }
    let report = reports.agents.application(&binding.server, profile.name_there());
    report.is_some_and(|report| report.revision >= binding.since.unwrap_or_default().0 && works(&report))
}

/// The agent tolerates a few failed checks, but the service's clients already fail.
fn works(report: &ApplicationReport) -> bool {
    report.status.as_ref().is_some_and(|status| {
        status.state() == ApplicationState::Running
            && status.warnings.iter().all(|warning| warning.reason() != Reason::CheckFailed)
    })
}

/// The deployed profiles that start after this one.
pub fn dependents<'a>(state: &'a State, name: &'a Name) -> impl Iterator<Item = &'a Profile> {
    let profiles = state.profiles().values().map(|stored| &stored.value);
    profiles.filter(move |profile| profile.binding.is_some() && profile.application.settings.after.contains(name))
}

/// Sends a new assignment to a server whenever a dependency of one of its profiles starts or stops running.
pub(crate) async fn follow_dependencies(reports: Arc<Reports>, state: StateView) {
    let mut ticks = clock::every(CHECK_EVERY);
    let mut scanned = None;
    let mut needed_on = BTreeMap::new();
    loop {
        ticks.tick().await;
        let running: BTreeSet<Name> = {
            let state = state.read();
            if scanned.replace(state.revision()) != Some(state.revision()) {
                needed_on = servers_by_dependency(&state);
            }
            needed_on.keys().filter(|name| is_running(&reports, &state, name)).cloned().collect()
        };
        let before = std::mem::replace(&mut *reports.agents.running_dependencies.lock(), running.clone());
        let outdated = running.symmetric_difference(&before).filter_map(|name| needed_on.get(name));
        let outdated: BTreeSet<Name> = outdated.flatten().cloned().collect();
        if !outdated.is_empty() {
            reports.agents.notify(Some(&outdated));
        }
    }
}

fn servers_by_dependency(state: &State) -> BTreeMap<Name, BTreeSet<Name>> {
    let mut servers: BTreeMap<Name, BTreeSet<Name>> = BTreeMap::new();
    for profile in state.profiles().values().map(|stored| &stored.value) {
        let Some(binding) = &profile.binding else { continue };
        for name in &profile.application.settings.after {
            servers.entry(name.clone()).or_default().insert(binding.server.clone());
        }
    }
    servers
}
